/**
 * What the loss of one node costs at each door: the longest time that a write takes, from its first attempt to its acknowledgement,
 * for a client of another node. The victim leads tablets and, where there is PostgreSQL, has the primary.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Cluster } from '../cluster.ts';
import type { ClusterNode } from '../cluster-node.ts';
import { CqlSession } from './cql-session.ts';
import { untilInPlace } from './last-reads.ts';
import type { Door } from './load.ts';
import { NotDone, OutcomeOpen } from './outcome.ts';
import { PostgresSession } from './postgres-session.ts';
import { RECOVERY_MS_MAX } from './recovery.ts';
import { Session } from './session.ts';
import type { AnySession } from './workload.ts';
import { workloadNamed } from './workloads/all.ts';
import { makeTables } from './workloads/cql-tables.ts';
import { makePostgresTables } from './workloads/postgres-tables.ts';

/** `silent`: stopped by SIGSTOP, so that no connection is closed, as when a machine loses its power or its network. */
const LOSSES = ['killed', 'silent'] as const;
export type Loss = (typeof LOSSES)[number];

/** Written in turn: enough to meet tablets of every node. */
const KEYS = 48;
const TIMEOUT_MS = 10_000;
/** The cluster port sends its clients to the leader, and only their own time-out frees them from a silent one. */
const REDIRECTED_TIMEOUT_MS = 200;
const RETRY_MS = 5;
const COUNTERS = { cluster: 'counter', single: 'counter', cql: 'cqlcounter', postgres: 'pgcounter' } as const;

/** Milliseconds by door. Takes three nodes or more; the victim runs again afterwards. */
export async function measureGaps(cluster: Cluster, loss: Loss, hasPostgres: boolean): Promise<Map<Door, number>> {
  const victim = await chooseVictim(cluster, hasPostgres);
  const sessions = sessionsAt(cluster.nodes.find((node) => node !== victim) as ClusterNode);
  const doors = (Object.keys(sessions) as Door[]).filter((door) => hasPostgres || door !== 'postgres');
  const writeAll = (): Promise<[Door, number][]> =>
    Promise.all(
      doors.map(async (door): Promise<[Door, number]> => [door, await slowestWrite_ms(door, sessions[door])]),
    );
  try {
    await makeTables(sessions.cql);
    if (hasPostgres) await untilDone(() => makePostgresTables(sessions.postgres));
    // Logs in and prepares.
    await writeAll();
    const [gaps] = await Promise.all([writeAll(), loss === 'killed' ? cluster.kill(victim) : cluster.pause(victim)]);
    await (loss === 'killed' ? cluster.start(victim) : cluster.resume(victim));
    return new Map(gaps);
  } finally {
    for (const session of Object.values(sessions)) session.close();
  }
}

/** Waits until the cluster can do without any one node. */
export async function chooseVictim(cluster: Cluster, hasPostgres: boolean): Promise<ClusterNode> {
  await untilInPlace(cluster);
  let victim = 0;
  await cluster.waitFor(
    async () => {
      // A node that has just gone on tells for a while what was so before it stood still.
      const views = await Promise.all(cluster.nodes.map((node) => cluster.status(node)));
      victim = (hasPostgres ? views[0]?.postgres?.primary : views[0]?.tablets[0]?.leader) ?? 0;
      return views.every(({ postgres, tablets }) => {
        const standbys = postgres?.servers.filter(({ role }) => role === 'standby').length ?? 0;
        const isWhole = postgres?.availability === 'serving' && postgres.primary === victim && standbys >= 2;
        return victim !== 0 && (isWhole || !hasPostgres) && tablets.some(({ leader }) => leader === victim);
      });
    },
    { timeout_ms: RECOVERY_MS_MAX, what: 'a whole cluster with a node that leads at every door' },
  );
  return cluster.nodes.find(({ id }) => id === victim) as ClusterNode;
}

export function sessionsAt({ host, ports }: ClusterNode) {
  const prng = { pick: <T>(list: readonly T[]): T => list[0] as T };
  const at = (port: number, timeout_ms = TIMEOUT_MS) => ({ endpoints: () => [{ host, port }], prng, timeout_ms });
  return {
    cluster: new Session(at(ports.redis, REDIRECTED_TIMEOUT_MS)),
    single: new Session(at(ports.redisSingle)),
    cql: new CqlSession(at(ports.cql)),
    postgres: new PostgresSession(at(ports.postgres)),
  } satisfies Record<Door, AnySession>;
}

async function slowestWrite_ms(door: Door, session: AnySession): Promise<number> {
  const workload = workloadNamed(`${COUNTERS[door]}:`);
  let slowest_ms = 0;
  for (let key = 0; key < KEYS; key++) {
    const begin_ms = performance.now();
    await untilDone(() => workload.perform(session, `gap:${key}`, ['increment', 1]));
    slowest_ms = Math.max(slowest_ms, performance.now() - begin_ms);
  }
  return slowest_ms;
}

async function untilDone(write: () => Promise<unknown>): Promise<unknown> {
  const deadline_ms = performance.now() + RECOVERY_MS_MAX;
  for (;;) {
    try {
      return await write();
    } catch (error) {
      if (!(error instanceof NotDone || error instanceof OutcomeOpen) || performance.now() > deadline_ms) throw error;
      await sleep(RETRY_MS);
    }
  }
}
