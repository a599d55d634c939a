/** From the option table's values to a node's options, and the config file that may hold them. */
import { existsSync } from 'node:fs';
import type { FirstAccess } from '../admin/admin-source.ts';
import { type Logger, silentLogger } from '../base/log.ts';
import { type OptionSources, type ResolvedOptions, resolveOptions } from '../base/option-values.ts';
import type { CommandName } from '../base/options/option-spec.ts';
import { OPTIONS, type OptionValues } from '../base/options.ts';
import { allPorts, type NodePorts, portsBy } from '../base/ports.ts';
import { readConfigFile } from './config-file.ts';
import { NO_USERS } from './first-access.ts';
import type { Announce, NodeOptions } from './node-api.ts';
import { fittedToMemory, memoryLimit_bytes } from './system/machine-limits.ts';

/** Flags, then the environment, then the config file that one of these names. */
export async function loadOptions(
  command: CommandName,
  flags: OptionSources['flags'],
  environment: OptionSources['environment'],
): Promise<ResolvedOptions> {
  const first = resolveOptions(command, { flags, environment, exists: existsSync });
  const path = first.values.config;
  if (path === undefined) return first;
  const file = { path, values: await readConfigFile(path) };
  return resolveOptions(command, { flags, environment, file, exists: existsSync });
}

/** A node's options from checked values. `data` must be set. */
export function nodeOptionsFrom(
  values: OptionValues,
  dataFolder: string,
  logger: Logger,
  access: FirstAccess = NO_USERS,
): NodeOptions {
  return {
    dataFolder,
    name: values.name,
    host: values.listen,
    announce: announceFrom(values),
    zone: values.zone,
    sentinelNames: values['sentinel-names'],
    join: values.join,
    ports: portsFrom(values),
    logger,
    slowCql_ms: values['slow-cql-ms'],
    slowSql_ms: values['slow-sql-ms'],
    logPostgres: values['log-postgres'] === 'on',
    auditLog: values['audit-log'],
    autoInit: values['auto-init'],
    access,
    postgres: values.postgres,
    postgresBin: values['postgres-bin'],
    postgresUser: values['postgres-user'],
    tlsFolder: values['tls-dir'],
    peerSecret: values['peer-secret'],
    peerTls: values['peer-tls'] as NodeOptions['peerTls'],
    plainClients: values['client-tls'] === 'optional',
    proxyNetworks: values['proxy-networks'],
    adminTrust: values['admin-trust'] === 'auto' ? undefined : (values['admin-trust'] as NodeOptions['adminTrust']),
    adminNames: values['admin-names'],
    faultInjection: values.faults,
    tablets: values.tablets,
    replicationFactor: values['replication-factor'],
    heartbeatInterval_ms: values['heartbeat-interval-ms'],
    supportDuration_ms: values['support-duration-ms'],
    tick_ms: values['tick-ms'],
    electionTicks: values['election-ticks'],
    flushInterval_ms: values['flush-interval-ms'],
    walSegment_bytes: values['wal-segment-bytes'],
    requestTimeout_ms: values['request-timeout-ms'],
    keepalive_ms: values['keepalive-ms'],
    drainTimeout_ms: values['drain-timeout-ms'],
    snapshot_bytes_per_second: values['snapshot-bytes-per-second'],
    healAfter_ms: values['heal-after-ms'],
    split_bytes: values['split-bytes'],
    mergeAfter_ms: values['merge-after-ms'],
    holdClusterVersion: values['hold-cluster-version'],
    balanceAfter_ms: values['balance-after-ms'],
    clients_max: values['max-clients'],
    bulkLength_bytes_max: values['proto-max-bulk-len'],
    inflight_bytes_max: values['max-inflight-bytes'],
    clientBuffer_bytes_max: values['max-client-buffer-bytes'],
    readCache_bytes: values['read-cache-bytes'],
  };
}

function announceFrom(values: OptionValues): Announce | undefined {
  const announced = allPorts.map(([name, { option }]) => [name, values[`announce-${option}`]]);
  const ports = Object.fromEntries(announced.filter(([, port]) => port !== 0));
  return values.announce === undefined && Object.keys(ports).length === 0
    ? undefined
    : { host: values.announce, ports };
}

/** Where a node listens; 0 for doors that are closed. */
export function portsFrom(values: OptionValues): NodePorts {
  const ports = portsBy((spec) => ('closedBy' in spec && values[spec.closedBy] === 'off' ? 0 : values[spec.option]));
  return values['sentinel-port'] === 0 ? ports : { ...ports, sentinel: values['sentinel-port'] };
}

/** What a program that embeds a node must say; the rest comes from the option table. */
export type NodeOptionsInput = Pick<NodeOptions, 'dataFolder'> & Partial<NodeOptions>;

/** Fills in the defaults of the option table; a node without `join` forms its cluster by itself. */
export function completeNodeOptions(input: NodeOptionsInput): NodeOptions {
  const defaults = Object.fromEntries(Object.entries(OPTIONS).map(([name, spec]) => [name, spec.default]));
  const base = nodeOptionsFrom(defaults as unknown as OptionValues, input.dataFolder, silentLogger);
  const alone = (input.join ?? base.join).length === 0;
  return {
    ...fittedToMemory(base, memoryLimit_bytes(), new Set()),
    autoInit: alone,
    requestWindow_bytes_min: input.inflight_bytes_max ?? 0,
    isReadCacheFixed: input.readCache_bytes !== undefined,
    ...input,
  };
}
