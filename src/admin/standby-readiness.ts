/** Whether the PostgreSQL servers of this node could stand in for another one, for the probes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseLsn } from '../postgres-rules/lsn.ts';
import type { AdminSource } from './admin-source.ts';
import { type PostgresGroupStatus, postgresGroupsOf } from './cluster-status.ts';

type Source = Pick<AdminSource, 'status' | 'groupsToJoin'>;

/** Under load a standby is always behind. It has caught up if after this time it has what the primary had before. */
const REPLAY_MS = 1_000;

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
  const problems = new Map<number, string>(source.groupsToJoin().map((id) => [id, 'has not joined its group yet']));
  for (const group of now) {
    const problem = problemOf(group, before.find(({ id }) => id === group.id) ?? group, status.self);
    if (problem !== null) problems.set(group.id, problem);
  }
  return [...problems].map(([id, problem]) => ({
    isOutage: now.some((group) => group.id === id && group.availability === 'unavailable'),
    text: `PostgreSQL${id === 1 ? '' : ` of group ${id}`} on this node ${problem}`,
  }));
}

function problemOf(now: PostgresGroupStatus, before: PostgresGroupStatus, self: number) {
  const own = now.servers.find(({ node, reader }) => node === self && reader !== true);
  if (own === undefined || own.role === 'primary' || now.availability === 'off') return null;
  const primary = before.servers.find(({ role }) => role === 'primary');
  if (own.role !== 'standby' || primary === undefined) return 'does not follow a primary';
  return (parseLsn(own.replayed) ?? 0n) < (parseLsn(primary.replayed) ?? 0n) ? 'is behind its primary' : null;
}
