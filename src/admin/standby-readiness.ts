/** Whether the PostgreSQL servers of this node could stand in for another one, for the probes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseLsn } from '../postgres-rules/lsn.ts';
import type { AdminSource } from './admin-source.ts';
import { type PostgresGroupStatus, postgresGroupsOf } from './cluster-status.ts';

type Source = Pick<AdminSource, 'status' | 'groupsToJoin'>;

/** Under load a standby is always behind. It has caught up if after this time it has what the primary had before. */
const REPLAY_MS = 1_000;

/** A group takes a node in within seconds if it can. One that it cannot take, as for lack of room, has no standby to wait for. */
const JOIN_MS = 60_000;
const NOT_JOINED = 'has not joined its group yet';

const joiningSince_ms = new WeakMap<Source, number>();
const haveCaughtUp = new WeakSet<Source>();

/** Empty when each server of this node is a primary, a reader, or a standby that has caught up, and no group waits for one. */
export async function standbyProblems(source: Source): Promise<string[]> {
  return (await findProblems(source)).map(({ text }) => text);
}

/** As `standbyProblems`, but once is enough: a failover, or lag under load, must not take nodes from a load balancer. */
export async function standbyProblemsAtStart(source: Source): Promise<string[]> {
  if (haveCaughtUp.has(source)) return [];
  const isFormed = source.status().postgres !== undefined;
  const problems = await findProblems(source);
  if (isFormed && problems.length === 0) haveCaughtUp.add(source);
  // An outage of SQL must not keep clients from the other doors.
  return problems.filter(({ isOutage }) => !isOutage).map(({ text }) => text);
}

async function findProblems(source: Source): Promise<{ isOutage: boolean; text: string }[]> {
  const status = source.status();
  const before = postgresGroupsOf(status);
  const isBehind = before.some((group) => problemOf(group, group, status.self) === 'is behind its primary');
  if (isBehind) await sleep(REPLAY_MS);
  const now = isBehind ? postgresGroupsOf(source.status()) : before;
  const problems = new Map<number, string>(groupsToJoin(source).map((id) => [id, NOT_JOINED]));
  for (const group of now) {
    const problem = problemOf(group, before.find(({ id }) => id === group.id) ?? group, status.self);
    if (problem !== null) problems.set(group.id, problem);
  }
  return [...problems].map(([id, problem]) => ({
    isOutage: problem !== NOT_JOINED && now.some((group) => group.id === id && group.availability === 'unavailable'),
    text: `PostgreSQL${id === 1 ? '' : ` of group ${id}`} on this node ${problem}`,
  }));
}

function groupsToJoin(source: Source): readonly number[] {
  const groups = source.groupsToJoin();
  const since_ms = joiningSince_ms.get(source) ?? performance.now();
  if (groups.length > 0 && source.status().postgres !== undefined) joiningSince_ms.set(source, since_ms);
  else joiningSince_ms.delete(source);
  return performance.now() - since_ms < JOIN_MS ? groups : [];
}

function problemOf(now: PostgresGroupStatus, before: PostgresGroupStatus, self: number) {
  const own = now.servers.find(({ node, reader }) => node === self && reader !== true);
  if (own === undefined || own.role === 'primary' || now.availability === 'off') return null;
  const primary = before.servers.find(({ role }) => role === 'primary');
  if (own.role !== 'standby' || primary === undefined) return 'does not follow a primary';
  return (parseLsn(own.replayed) ?? 0n) < (parseLsn(primary.replayed) ?? 0n) ? 'is behind its primary' : null;
}
