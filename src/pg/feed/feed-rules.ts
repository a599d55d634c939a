/**
 * How the groups of a standby cluster follow its record, as pure functions for the metadata leader (docs/internals/standby-sql.md).
 *
 *  1. A group takes a base only from a step that is staged. The base begins an epoch that shares no history with any before.
 *  2. The lead passes only to a voter that has replayed the last finished step, so no read goes back behind that.
 *  3. Voters leave only when k + 1 of those that stay have all that is released.
 *  4. The feed ends only when k + 1 voters have replayed the point. Every election hears one of them, and nobody has more.
 */
import { isDeepStrictEqual } from 'node:util';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import type { NodeId } from '../../cluster/view.ts';
import {
  ABANDONED_KEY,
  DATABASE_PREFIX,
  type ListedRecords,
  MOVE_KEY,
  openMove,
  readAbandoned,
  readDatabases,
  readGroups,
} from '../databases/directory.ts';
import type { MemberReport } from '../group/group-calls.ts';
import {
  afterChange,
  FIRST_GROUP,
  type GroupId,
  type GroupRecord,
  groupKey,
  openChange,
} from '../group/group-record.ts';
import { changeMembers, seenOf } from '../group/members/membership-rules.ts';
import { ownSettingsOf, withOwnSettings } from '../group/setting-rules.ts';
import { type GroupPoint, releasedBy, type SqlPoint, sqlOf } from './sql-point.ts';

/** Null for a node that is dead. */
export type Reports = (node: NodeId) => MemberReport | null;
/** Null deletes the record. */
export type Rewrite = readonly [key: string, record: unknown];
type Settings = GroupRecord['settings'];

/** These settings do not follow: here a read that holds up the replay holds up all doors. */
export const REPLAY_DELAY = /^max_standby_\w+_delay$/i;

/** What has to change in the section, whose next version is `stamp`. */
export function feedChanges(
  records: ListedRecords,
  stamp: number,
  standby: StandbyRecord,
  reportsOf: (group: GroupId) => Reports,
): Rewrite[] {
  const released = releasedBy(standby);
  if (released[FIRST_GROUP] === undefined) return [];
  const changes = directoryChanges(records, stamp, released);
  // Before a step is staged, a group without a part may be the one that it stages into.
  const mayDrop = standby.step?.isStaged === true || standby.phase === 'promoting';
  const move = openMove(records);
  const dropped = new Set(move === null || move.to in released ? [] : [move.to]);
  if (move !== null) changes.push([MOVE_KEY, null]);
  for (const [id, record] of readGroups(records)) {
    const point = released[id];
    if (point === undefined && mayDrop) dropped.add(id);
    const after = point && nextRecord(record, point, sqlOf(standby.point)[id], standby, reportsOf(id));
    if (after !== undefined && after !== record) changes.push([groupKey(id), after]);
  }
  for (const id of dropped) changes.push([groupKey(id), null]);
  if (dropped.size > 0) changes.push([ABANDONED_KEY, [...readAbandoned(records), ...dropped]]);
  return changes;
}

/** Whether that server has the point's base, and has replayed up to its mark. */
export function hasReplayed(report: MemberReport | null, { base, mark }: GroupPoint): boolean {
  return report?.fed?.base === base && BigInt(report.replayed) >= BigInt(mark);
}

/** Whether they are enough for a commit, before and after an open change of voters. */
export function isQuorum(record: GroupRecord, counts: (node: NodeId) => boolean): boolean {
  return [record, afterChange(record)].every(({ voters, k }) => voters.filter(({ node }) => counts(node)).length > k);
}

/** Whether a server keeps what it has staged of that base. A step may stage before the node has heard of it. */
export function isBaseNeeded(base: number, record: GroupRecord | null, standby: StandbyRecord | undefined): boolean {
  if (standby === undefined) return false;
  return (
    base > standby.steps || base === standby.step?.number || (record?.feed !== undefined && base === record.lastBase)
  );
}

/** Whether every voter needs a new copy, which then only the target can give. */
export function isLost({ voters, lastBase }: GroupRecord, reportOf: Reports): boolean {
  return lastBase !== undefined && voters.every(({ node }) => reportOf(node)?.lostBase === lastBase);
}

export function isReadable(report: MemberReport | null): boolean {
  return report?.role === 'primary' || report?.role === 'standby';
}

function nextRecord(
  record: GroupRecord,
  point: GroupPoint,
  finished: GroupPoint | undefined,
  { phase, step }: StandbyRecord,
  reportOf: Reports,
): GroupRecord {
  const { feed, epoch } = record;
  if ((record.lastBase ?? 0) < point.base) return withBase(record, point);
  if (feed === undefined) return record;
  if (!isDeepStrictEqual(feed.settings, point.settings)) return withSettings(record, feed.since, point.settings);
  const isDurable = isQuorum(record, (node) => hasReplayed(reportOf(node), point));
  if (isDurable && phase === 'promoting' && !step?.isStaged) return promoted(record);
  if (isDurable && openChange(record) !== null)
    return changeMembers(record, { type: 'complete-change', seen: seenOf(record) });
  const mayLead = (node: NodeId): boolean => isReadable(reportOf(node)) && reportOf(node)?.fed?.base === point.base;
  if (mayLead(record.primary)) return record;
  const floor = finished?.base === point.base ? finished : point;
  const lead = record.voters.find(({ node }) => mayLead(node) && hasReplayed(reportOf(node), floor));
  return lead === undefined ? record : { ...record, epoch: epoch + 1, phase: 'serving', primary: lead.node };
}

function withBase(
  { slots: _slots, hasLostRoles: _lost, upgrade: _upgrade, restore: _restore, ...record }: GroupRecord,
  point: GroupPoint,
): GroupRecord {
  const epoch = record.epoch + 1;
  return {
    ...withSettings(record, epoch, point.settings),
    epoch,
    phase: 'serving',
    primary: record.primary || (record.voters[0]?.node ?? 0),
    deposed: 0,
    released: true,
    target: 0,
    lastRecord: '',
    chain: [{ epoch, timeline: point.timeline, fork: '0' }],
    choices: [],
    pledges: [],
    hasServed: true,
    systemIdentifier: record.systemIdentifier || point.systemIdentifier,
    dataIdentifier: point.systemIdentifier,
    version: point.version,
    lastBase: point.base,
  };
}

/** What was set on this cluster as a standby stays, since its machines may be smaller. What it had as a primary is outdated. */
function withSettings(record: GroupRecord, since: number, followed: Settings): GroupRecord {
  const own = ownSettingsOf(record);
  const stays = (name: string): boolean => own.includes(name.toLowerCase()) || REPLAY_DELAY.test(name);
  const settings = Object.fromEntries([
    ...Object.entries(followed).filter(([name]) => !stays(name)),
    ...Object.entries(record.settings).filter(([name]) => stays(name)),
  ]);
  return withOwnSettings({ ...record, settings, feed: { since, settings: followed } }, own);
}

/** An ordinary election follows. No server has written, so no lease is waited for. */
function promoted(fed: GroupRecord): GroupRecord {
  const { feed: _feed, ...record } = withOwnSettings(fed, ownSettingsOf(fed));
  return { ...record, epoch: record.epoch + 1, phase: 'recruiting', primary: 0 };
}

function directoryChanges(records: ListedRecords, stamp: number, released: SqlPoint): Rewrite[] {
  const listed = readDatabases(records);
  const wanted = new Map(
    Object.entries(released).flatMap(([id, { databases }]) => databases.map((name) => [name, Number(id)] as const)),
  );
  return [...new Set([...listed.keys(), ...wanted.keys()])].flatMap((name): Rewrite[] => {
    const group = wanted.get(name);
    return group === listed.get(name)?.group
      ? []
      : [[DATABASE_PREFIX + name, group === undefined ? null : { group, stamp }]];
  });
}
