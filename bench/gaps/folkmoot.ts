/** Three nodes with default options. The victim leads a third of the tablets and has the primary of PostgreSQL. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DOOR_NAMES } from '#built/cli/verify/run';
import { ClusterClient } from '#built/clients/redis/cluster-client';
import { RespConnection } from '#built/clients/redis/resp-connection';
import type { NodeAddress } from '#built/node/launch/addresses';
import { type Cluster, createCluster } from '#built/testing/cluster';
import type { ClusterNode } from '#built/testing/cluster-node';
import { chooseVictim, sessionsAt } from '#built/testing/torture/failover-gaps';
import { REGISTERS as CQL_TABLE, makeTables } from '#built/testing/torture/workloads/cql-tables';
import { makePostgresTables, REGISTERS as SQL_TABLE } from '#built/testing/torture/workloads/postgres-tables';
import type { Subject, Writer } from './subject.ts';

const CLUSTER_CLIENT_TIMEOUT_MS = 200;

export async function startFolkmoot(
  addresses: readonly NodeAddress[] | undefined,
  hasPostgres: boolean,
): Promise<Subject & { readonly cluster: Cluster }> {
  const options = { postgres: hasPostgres ? 'on' : 'off', auth: 'off' };
  const cluster = await createCluster({ options, startTimeout_ms: 120_000, ...(addresses && { addresses }) });
  const victim = await chooseVictim(cluster, hasPostgres);
  const [healthy, peer] = cluster.nodes.filter((node) => node !== victim) as [ClusterNode, ClusterNode];
  const { cql, postgres } = sessionsAt(healthy);
  await makeTables(cql).finally(() => cql.close());
  if (hasPostgres) await makePostgresTables(postgres).finally(() => postgres.close());
  const doors = doorsAt(healthy);
  if (!hasPostgres) doors.delete(DOOR_NAMES.postgres);
  let paused: number[] = [];
  const pausePostgres = (): void => {
    paused = postgresProcesses(victim);
    for (const pid of paused) signal(pid, 'SIGSTOP');
  };
  return {
    cluster,
    doors,
    victimHost: victim.host,
    peerHost: peer.host,
    victimLeads: async () => (await cluster.status(healthy)).tablets.some(({ leader }) => leader === victim.id),
    kill: () => cluster.kill(victim),
    pause: () => cluster.pause(victim),
    slowDisk: (delay_ms) => cluster.slowDisk(victim, delay_ms),
    ...(hasPostgres && { pausePostgres }),
    close: () => {
      for (const pid of paused) signal(pid, 'SIGCONT');
      return cluster.close();
    },
  };
}

function doorsAt(node: ClusterNode): Map<string, () => Writer> {
  const single = (): Writer => {
    const session = sessionsAt(node).single;
    return { write: (key, value) => session.command(key, 'SET', key, value), close: () => session.close() };
  };
  const cql = (): Writer => {
    const session = sessionsAt(node).cql;
    const insert = `INSERT INTO ${CQL_TABLE} (k, v) VALUES (?, ?)`;
    return { write: (key, value) => session.execute(insert, key, value), close: () => session.close() };
  };
  const postgres = (): Writer => {
    const session = sessionsAt(node).postgres;
    const write = (key: string, value: string) =>
      session.execute(
        `INSERT INTO ${SQL_TABLE} VALUES ('${key}', '${value}') ON CONFLICT (k) DO UPDATE SET v = excluded.v`,
      );
    return { write, close: () => session.close() };
  };
  return new Map([
    [DOOR_NAMES.cluster, () => clusterWriter(node)],
    [DOOR_NAMES.single, single],
    [DOOR_NAMES.cql, cql],
    [DOOR_NAMES.postgres, postgres],
  ]);
}

/** After a timeout it reads the slot map anew, as drivers do. */
function clusterWriter({ host, ports }: ClusterNode): Writer {
  const open = (): ClusterClient =>
    new ClusterClient(
      [{ host, port: ports.redis }],
      (to) => new RespConnection(to.host, to.port, { timeout_ms: CLUSTER_CLIENT_TIMEOUT_MS }),
    );
  let client = open();
  const write = async (key: string, value: string): Promise<void> => {
    const reply = await client.execute(key, 'SET', key, value).catch(() => 'no reply');
    if (reply === 'OK') return;
    client.close();
    client = open();
    throw new Error(`SET was not acknowledged: ${String(reply)}`);
  };
  return { write, close: () => client.close() };
}

function postgresProcesses({ dataFolder }: ClusterNode): number[] {
  const server = Number.parseInt(readFileSync(join(dataFolder, 'postgres/data/postmaster.pid'), 'utf8'), 10);
  const children = readFileSync(`/proc/${server}/task/${server}/children`, 'utf8').split(' ').filter(Boolean);
  return [server, ...children.map(Number)];
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
