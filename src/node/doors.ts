/** The doors of a node. A new door is a folder in `doors/`, its ports in `base/ports.ts`, and an entry in this list. */

import type { Clock } from '../base/clock.ts';
import type { Prng } from '../base/prng.ts';
import { ACCESS_SECTION } from '../cluster/access/access-records.ts';
import { BACKUP_SECTION } from '../cluster/backup/records.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { ClientMemory } from '../doors/common/client-memory.ts';
import type { ConnectionBudget } from '../doors/common/connection-budget.ts';
import type { Door } from '../doors/common/door.ts';
import type { HandedPorts } from '../doors/common/handed-ports.ts';
import { makeCqlDoor } from '../doors/cql/make-door.ts';
import { ROW_LOADER } from '../doors/cql/restore/row-items.ts';
import { SCHEMA_RESTORER } from '../doors/cql/restore/schema-restorer.ts';
import { CQL_SECTION } from '../doors/cql/schema/records.ts';
import { PostgresDoor } from '../doors/postgres/door.ts';
import { RedisDoor } from '../doors/redis/door.ts';
import type { PostgresGroups } from '../pg/databases/postgres-groups.ts';
import type { NodeOptions } from './node-api.ts';
import { type ProxyOptions, proxyGate } from './proxy-gate.ts';
import { addressOfName } from './system/shared-lookup.ts';
import type { CertificateFiles } from './tls/certificate-files.ts';
import { doorServerFactory, socketUpgrade } from './tls/door-server.ts';

/** What the node gives to its doors. */
export interface DoorParts {
  readonly options: NodeOptions;
  readonly cluster: Cluster;
  readonly groups: PostgresGroups;
  readonly clock: Clock;
  readonly budget: ConnectionBudget;
  readonly memory: ClientMemory;
  readonly prng: Prng;
  readonly certificates: CertificateFiles | null;
  readonly proxies: ProxyOptions;
  readonly handed: HandedPorts | undefined;
  readonly knowsUsers: () => boolean;
  /** Prepares this node's PostgreSQL server; false when it has none. */
  readonly findPostgres: () => Promise<boolean>;
}

/** `gateway` is one of `doors`; the PostgreSQL group needs it for switchovers, and the admin port for its pools. */
export function makeDoors(parts: DoorParts): {
  readonly doors: readonly Door[];
  readonly redis: RedisDoor;
  readonly gateway: PostgresDoor;
} {
  const gateway = postgresDoor(parts);
  const redis = redisDoor(parts);
  const { loaders, restorers } = parts.cluster.backup;
  loaders.set('redis', redis.loader).set('cql', ROW_LOADER);
  restorers.set(CQL_SECTION, SCHEMA_RESTORER);
  return { doors: [redis, cqlDoor(parts), gateway], redis, gateway };
}

function redisDoor({
  options,
  budget,
  memory,
  cluster,
  clock,
  certificates,
  prng,
  handed,
  proxies,
}: DoorParts): RedisDoor {
  const { logger } = options;
  const { sentinel } = options.ports;
  return new RedisDoor({
    router: cluster,
    rpc: cluster.rpc,
    access: cluster.access,
    catalog: cluster.catalog,
    catchUp: async () => (await cluster.catalog.catchUp(BACKUP_SECTION)) && cluster.catalog.catchUp(ACCESS_SECTION),
    clock,
    logger,
    createServer: doorServerFactory(
      certificates,
      !options.plainClients,
      Buffer.from('-ERR this port takes TLS only\r\n'),
      proxyGate(proxies, 'redis'),
    ),
    budget,
    memory,
    host: options.host,
    keepalive_ms: options.keepalive_ms,
    handed,
    clusterPort: options.ports.redis,
    singlePort: options.ports.redisSingle,
    sentinel: sentinel === undefined ? undefined : { port: sentinel, names: options.sentinelNames ?? ['mymaster'] },
    deadline_ms: options.requestTimeout_ms,
    configuration: {
      'proto-max-bulk-len': String(options.bulkLength_bytes_max),
      maxclients: String(options.clients_max),
      'tcp-keepalive': String(Math.floor(options.keepalive_ms / 1_000)),
    },
    seed: prng.uint32(),
  });
}

function cqlDoor({ options, budget, memory, cluster, clock, certificates, handed, proxies }: DoorParts): Door {
  const { logger } = options;
  return makeCqlDoor({
    router: cluster,
    catalog: cluster.catalog,
    access: cluster.access,
    clock,
    logger,
    createServer: doorServerFactory(certificates, !options.plainClients, null, proxyGate(proxies, 'cql')),
    budget,
    memory,
    host: options.host,
    keepalive_ms: options.keepalive_ms,
    handed,
    port: options.ports.cql,
    resolve: (name) => addressOfName(name, options.host),
    slowQuery_ms: options.slowCql_ms,
    clients_max: options.clients_max,
    deadline_ms: options.requestTimeout_ms,
  });
}

function postgresDoor({
  options,
  budget,
  memory,
  cluster,
  clock,
  certificates,
  groups,
  knowsUsers,
  findPostgres,
  proxies,
}: DoorParts): PostgresDoor {
  const { logger } = options;
  return new PostgresDoor({
    servers: groups.first,
    directory: groups,
    router: cluster,
    access: cluster.access,
    clock,
    logger,
    budget,
    memory,
    host: options.host,
    keepalive_ms: options.keepalive_ms,
    port: options.ports.postgres,
    readPort: options.ports.postgresRead,
    slowQuery_ms: options.slowSql_ms,
    clients_max: options.clients_max,
    createServer: doorServerFactory(null, false, null, proxyGate(proxies, 'postgres')),
    secure: certificates === null ? null : socketUpgrade(certificates, 'postgresql'),
    tlsRequired: certificates !== null && !options.plainClients,
    knowsUsers,
    isRestoring: () => cluster.backup.isRestoring,
    findServer: findPostgres,
  });
}
