/** Whether the PostgreSQL servers of this node could stand in for another one, for the probes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseLsn } from '../postgres-rules/lsn.ts';
import type { AdminSource } from './admin-source.ts';
import { type PostgresGroupStatus, postgresGroupsOf } from './cluster-status.ts';

type Source = Pick<AdminSource, 'status'>;

/** Under load a standby is always behind. It has caught up if after this time it has what the primary had before. */
const REPLAY_MS = 1_000;

const haveCaughtUp = new WeakSet<Source>();

/** Empty when each server of this node is a primary, a reader, or a standby that has caught up. */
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
  return problems.filter(({ group }) => group.availability !== 'unavailable').map(({ text }) => text);
}

async function findProblems(source: Source): Promise<{ group: PostgresGroupStatus; text: string }[]> {
  const status = source.status();
  const before = postgresGroupsOf(status);
  const isBehind = before.some((group) => problemOf(group, group, status.self) === 'is behind its primary');
  if (isBehind) await sleep(REPLAY_MS);
  return (isBehind ? postgresGroupsOf(source.status()) : before).flatMap((group) => {
    const problem = problemOf(group, before.find(({ id }) => id === group.id) ?? group, status.self);
    const name = `PostgreSQL${group.id === 1 ? '' : ` of group ${group.id}`} on this node`;
    return problem === null ? [] : [{ group, text: `${name} ${problem}` }];
  });
}

function problemOf(now: PostgresGroupStatus, before: PostgresGroupStatus, self: number) {
  const own = now.servers.find(({ node, reader }) => node === self && reader !== true);
  if (own === undefined || own.role === 'primary' || now.availability === 'off') return null;
  const primary = before.servers.find(({ role }) => role === 'primary');
  if (own.role !== 'standby' || primary === undefined) return 'does not follow a primary';
  return (parseLsn(own.replayed) ?? 0n) < (parseLsn(primary.replayed) ?? 0n) ? 'is behind its primary' : null;
}
