/** What `status` says about the groups of PostgreSQL servers. */
import type {
  ClusterStatus,
  PostgresMoveStatus,
  PostgresServerStatus,
  PostgresStatus,
} from '../../admin/cluster-status.ts';
import { lastMove, readDatabases } from '../../pg/databases/directory.ts';
import type { PostgresGroups } from '../../pg/databases/postgres-groups.ts';
import type { MemberReport } from '../../pg/group/group-calls.ts';
import type { PostgresGroup } from '../../pg/group/postgres-group.ts';
import { LOST_SLOT_MS } from '../../pg/group/slots/slot-rules.ts';
import { MOVE_WAITS } from '../../pg/planned/old-transactions.ts';
import { withoutMark } from '../../postgres-rules/defaults.ts';
import { formatLsn } from '../../postgres-rules/lsn.ts';

export function postgresStatus(
  groups: PostgresGroups,
): Pick<ClusterStatus, 'postgres' | 'postgresGroups' | 'postgresMove'> {
  const postgres = groupStatus(groups.first);
  if (postgres === null) return {};
  const { all } = groups;
  const postgresMove = moveStatus(groups);
  const databases = [...readDatabases(groups.records)];
  const postgresGroups = all.flatMap((group) => {
    const status = groupStatus(group);
    const names = databases.filter(([, entry]) => entry.group === group.id).map(([name]) => name);
    return status === null ? [] : [{ id: group.id, databases: names, ...status }];
  });
  return { postgres, ...(all.length > 1 && { postgresGroups }), ...(postgresMove && { postgresMove }) };
}

function moveStatus(groups: PostgresGroups): PostgresMoveStatus | null {
  const move = lastMove(groups.records);
  if (move === null) return null;
  const { database, from, to, phase, problem, bytes, voters } = move;
  const copies = voters.map(({ node, name }) => {
    const report = groups.find(to)?.reportOf(node);
    const isCopied = phase !== 'copying' || report?.role === 'standby';
    const copied_bytes = isCopied ? bytes : Math.min(bytes, report?.copied_bytes ?? 0);
    return { node, name, copied_bytes, note: report?.note ?? 'not heard of' };
  });
  const source = phase === 'copying' ? groups.find(from) : undefined;
  const remarks = source?.reportOf(source.view().primary)?.note.split('; ');
  const waiting = remarks?.find((remark) => remark.startsWith(MOVE_WAITS));
  return { database, from, to, phase, problem, bytes, copies, ...(waiting !== undefined && { waiting }) };
}

function remarksIn(report: MemberReport | null): Pick<PostgresServerStatus, 'copiesInARow' | 'pending'> {
  const { copiesInARow = 0, pending } = report ?? {};
  return { ...(copiesInARow > 1 && { copiesInARow }), ...(pending && { pending }) };
}

/** Null before it is formed. */
export function groupStatus(group: PostgresGroup): PostgresStatus | null {
  const { record } = group;
  if (record === null) return null;
  const { availability, reason, epoch, primary, servers } = group.view();
  let end = 0n;
  for (const { replayedLsn } of servers) if (replayedLsn > end) end = replayedLsn;
  // The gateway goes on with reads; whoever asks for the status wants to know whether the database works.
  const { stall } = group;
  return {
    availability: stall === '' ? availability : 'unavailable',
    reason: stall === '' ? reason : stall,
    epoch,
    primary,
    servers: servers.map(({ node, name, role, isReader, isAlive, replayedLsn, note }) => ({
      node,
      name,
      role,
      ...(isReader && { reader: true }),
      alive: isAlive,
      replayed: formatLsn(replayedLsn),
      lag_bytes: Number(end - replayedLsn),
      note,
      ...remarksIn(group.reportOf(node)),
    })),
    // With k = 0 the others are still on their way in.
    voters: record.voters
      .map(({ node }) => node)
      .filter((node) => record.k > 0 || record.primary === 0 || node === record.primary),
    readersWanted: record.readersWanted ?? 0,
    slots: group.slots.map(({ isActive, isInvalid, ...slot }) => ({ ...slot, active: isActive, invalid: isInvalid })),
    lostSlots: (record.lostSlots ?? []).filter(({ at_ms }) => Date.now() - at_ms < LOST_SLOT_MS),
    settings: withoutMark(record.settings),
    overrides: record.overrides,
    version: record.version,
    upgrade: record.upgrade,
  };
}
