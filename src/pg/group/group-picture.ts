/**
 * The group as the gateway and people see it on this node. The types are those of doors/postgres/servers.ts, which this layer must not
 * know: node/ puts the two together.
 */

import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import type { NodeId } from '../../cluster/view.ts';
import { losesCommits, refusesWrites } from '../feed/sql-point.ts';
import { lacksRoom } from './disk-guard.ts';
import type { MemberReport } from './group-calls.ts';
import { type GroupRecord, hasNode, membersOf, pledgesAwaited, readersOf } from './group-record.ts';
import { mayHideWarnings } from './setting-rules.ts';
import { upgradeDue } from './upgrade.ts';

export interface ServerPicture {
  readonly node: NodeId;
  readonly name: string;
  readonly role: 'primary' | 'standby' | 'reader' | 'learner' | 'down';
  /** It is a member as a reader, whatever it does at the moment. */
  readonly isReader: boolean;
  /** In the zone of this node. */
  readonly isNear: boolean;
  readonly isAlive: boolean;
  readonly replayedLsn: bigint;
  /** What it waits for, or what is wrong. */
  readonly note: string;
}

export interface GroupPicture {
  readonly availability: 'off' | 'starting' | 'serving' | 'switching' | 'failing-over' | 'unavailable';
  readonly reason: string;
  readonly epoch: number;
  readonly primary: NodeId;
  readonly upcoming: NodeId;
  readonly servers: readonly ServerPicture[];
  /** Writes are refused, because disks are full. */
  readonly isFull: boolean;
  /** Of PostgreSQL; 0 while it is not known. */
  readonly majorVersion: number;
  /** `client_min_messages` is `error` for all servers, or is about to be. */
  readonly hidesWarnings: boolean;
  /** As in `PostgresView`. */
  readonly timeouts?: string;
  readonly hasLostRoles: boolean;
  /** These five are explained in `PostgresView`, and left out in a cluster that was never part of a pair. */
  readonly isStandby?: boolean;
  readonly isFed?: boolean;
  readonly refusesWrites?: boolean;
  readonly losesCommits?: boolean;
  readonly base?: number;
  /** Equal when nothing has changed but how far servers are. */
  readonly essence: string;
  /** Equal when nothing has changed. */
  readonly text: string;
}

const GATEWAY_TIMEOUTS = /^(?:idle_session|statement)_timeout$/i;

export interface PictureInput {
  readonly record: GroupRecord | null;
  readonly isOff: boolean;
  readonly isCatalogCurrent?: boolean;
  readonly standby?: StandbyRecord | undefined;
  readonly isAlive: (node: NodeId) => boolean;
  /** False for a node that was started without the door. */
  readonly hasServer: (node: NodeId) => boolean;
  readonly isNear?: (node: NodeId) => boolean;
  readonly nameOf: (node: NodeId) => string;
  readonly report: (node: NodeId) => MemberReport | null;
  /** False on the node of the primary while it may not write. */
  readonly mayServe: boolean;
  /** See stop-hold.ts. */
  readonly isHeldForStop?: boolean;
}

export function pictureOf(input: PictureInput): GroupPicture {
  const { record, standby } = input;
  const servers = record === null ? [] : membersOf(record).map(({ node }) => serverOf(input, record, node));
  const { availability, reason } = stateOf(input);
  const isWritten = availability === 'serving' || availability === 'switching';
  const epoch = record?.epoch ?? 0;
  const primary = isWritten ? (record?.primary ?? 0) : 0;
  const upcoming = record?.phase === 'opening' ? record.primary : 0;
  const isFull =
    record !== null &&
    record.feed === undefined &&
    lacksRoom(record, (node) => (input.isAlive(node) ? input.report(node)?.isFull === true : undefined));
  const roles = servers.map(({ node, name, role, isAlive }) => `${node} ${name} ${role} ${isAlive}`);
  const hidesWarnings = record !== null && mayHideWarnings(record);
  // A node that is cut off from the catalog hears of a demotion from the primary.
  const isTold = input.isCatalogCurrent === false && !isFull && input.report(primary)?.isReadOnly === true;
  const isLosing = isTold || (record?.feed === undefined && losesCommits(standby));
  const timeouts = Object.entries(record?.settings ?? {})
    .filter(([name]) => GATEWAY_TIMEOUTS.test(name))
    .join();
  const essence = [
    availability,
    reason,
    epoch,
    primary,
    upcoming,
    isFull,
    hidesWarnings,
    timeouts,
    standby?.phase,
    isLosing,
    ...roles,
  ].join('; ');
  const places = servers.map(({ replayedLsn, note }) => `${replayedLsn} ${note}`);
  return {
    availability,
    reason,
    epoch,
    primary,
    upcoming,
    servers,
    isFull,
    majorVersion: record?.version ?? 0,
    hidesWarnings,
    ...(timeouts !== '' && { timeouts }),
    hasLostRoles: record?.hasLostRoles === true,
    ...(standby && {
      isStandby: standby.phase !== 'primary',
      refusesWrites: record?.feed === undefined && refusesWrites(standby),
      isFed: record?.feed !== undefined,
      base: record?.lastBase ?? 0,
    }),
    ...(isLosing && { losesCommits: true }),
    essence,
    text: [essence, ...places].join('; '),
  };
}

/** Whether the server of `self` serves while that of another living node is not up yet. */
export function awaitsStandby({ availability, servers }: GroupPicture, self: NodeId): boolean {
  const others = servers.filter(({ isReader }) => !isReader);
  const counts = others.some(({ node, role }) => node === self && role !== 'down');
  return availability === 'serving' && counts && others.some(({ role, isAlive }) => isAlive && role === 'down');
}

function serverOf(
  { isAlive, isNear, hasServer, nameOf, report }: PictureInput,
  record: GroupRecord,
  node: NodeId,
): ServerPicture {
  const said = isAlive(node) && hasServer(node) ? report(node) : null;
  const role =
    said === null || said.isStalled === true || hasOtherBase(record, said) ? 'down' : roleNow(record, node, said.role);
  const isReader = hasNode(readersOf(record), node);
  const isReadable = isReader && said?.role === 'standby' && report(record.primary)?.readers?.includes(node) === true;
  return {
    node,
    name: nameOf(node),
    role: role === 'learner' && isReadable ? 'reader' : role,
    isReader,
    isNear: isNear?.(node) ?? true,
    isAlive: isAlive(node),
    replayedLsn: BigInt(said?.replayed ?? 0),
    note: isAlive(node) && !hasServer(node) ? 'the node runs without PostgreSQL' : noteOf(said),
  };
}

function hasOtherBase({ feed, lastBase }: GroupRecord, { fed }: MemberReport): boolean {
  return feed !== undefined && fed?.base !== lastBase;
}

function noteOf(said: MemberReport | null): string {
  if (said === null) return 'not heard of';
  if (said.isStalled === true) return 'stalled: its processes or its disk stand still';
  return said.isFull === true ? `disk full; ${said.note}` : said.note;
}

/** What the record knows is newer than what a server has said: that may be of a time before this node stood still. */
function roleNow(
  { primary, phase, voters, k, feed }: GroupRecord,
  node: NodeId,
  said: MemberReport['role'],
): ServerPicture['role'] {
  // With k = 0 a second voter is still on its way in: it need not have what was acknowledged.
  if (node !== primary && said === 'standby' && (k === 0 || !hasNode(voters, node))) return 'learner';
  if (node !== primary && feed !== undefined && said === 'primary') return 'standby';
  if (node !== primary) return said === 'primary' ? 'down' : said;
  const hasOpened = phase === 'serving' || phase === 'switching';
  return hasOpened && said === 'standby' ? 'primary' : said;
}

function stateOf(input: PictureInput): Pick<GroupPicture, 'availability' | 'reason'> {
  const { record, isOff, isAlive, hasServer, report, mayServe } = input;
  if (isOff) return { availability: 'off', reason: 'the node runs without the PostgreSQL door; see --postgres' };
  if (record === null) return { availability: 'starting', reason: 'the group of PostgreSQL servers is not formed yet' };
  const { phase, primary, hasServed } = record;
  if (record.feed !== undefined) {
    const { role, note } = serverOf(input, record, primary);
    if (role === 'primary') return { availability: 'serving', reason: '' };
    return { availability: 'failing-over', reason: `the server of node ${primary} cannot be read: ${note}` };
  }
  if (phase === 'serving' || phase === 'switching') {
    if (!isAlive(primary))
      return { availability: 'failing-over', reason: `node ${primary}, the primary, does not answer` };
    if (!hasServer(primary))
      return { availability: 'failing-over', reason: `node ${primary}, the primary, runs without PostgreSQL` };
    if (!mayServe)
      return { availability: 'failing-over', reason: 'this node, the primary, has too few others behind it' };
    if (input.isHeldForStop)
      return { availability: 'switching', reason: 'servers that every commit needs are being stopped' };
    return phase === 'serving'
      ? { availability: 'serving', reason: '' }
      : { availability: 'switching', reason: 'another server is about to become primary' };
  }
  if (!hasServed) return { availability: 'starting', reason: `the group is ${phase}` };
  if (phase !== 'recruiting' && upgradeDue(record) !== 0) {
    return { availability: 'failing-over', reason: `the group is being upgraded to PostgreSQL ${upgradeDue(record)}` };
  }
  if (phase !== 'recruiting') return { availability: 'failing-over', reason: `node ${primary} becomes primary` };
  const needed = pledgesAwaited(record);
  const { pledges } = record;
  const alive = record.voters.filter(
    ({ node }) => isAlive(node) && hasServer(node) && report(node)?.isStalled !== true,
  ).length;
  return alive < needed
    ? {
        availability: 'unavailable',
        reason: `${alive} of ${record.voters.length} servers are alive and ${needed} are needed to be sure that nothing is lost: start another one`,
      }
    : { availability: 'failing-over', reason: `${pledges.length} of ${needed} answers of servers are there` };
}
