/**
 * What all nodes agree on about the group of PostgreSQL servers: one record in the section `postgres` of the catalog. Who may be
 * written to, in which epoch, whose flush counts, and which history is the true one.
 *
 *   forming -> opening -> serving ---> switching
 *                ^           |          |     |
 *                |           v          |     | ended cleanly: where its data ends is known
 *                |       recruiting <---+     |
 *                |           |                |
 *                |           v                |
 *                +------ promoting <----------+     with a new epoch, as every election
 *
 * Only `serving` (and `switching`, for what has begun) lets anybody write.
 *
 * Version log: 1, fixed voters. 2 adds `learners`, `change` and `revision`, all optional, so version 1 is read as it is.
 * 3 adds `readers`, `readersWanted`, `slots`, `lostSlots` and `choices`, likewise. 5 adds `slots` to pledges, `feed` and `lastBase`.
 * `ownSettings` is optional too.
 */
import type { NodeId } from '../../cluster/view.ts';

export const GROUP_SECTION = 'postgres';
export const GROUP_KEY = 'group';

export type GroupId = number;
/** The one that forms by itself, and owns the roles. Its keys, folders, calls and tunnels carry no id. */
export const FIRST_GROUP: GroupId = 1;

/** The name that something has in that group. */
export function inGroup(name: string, id: GroupId): string {
  return id === FIRST_GROUP ? name : `${name}.${id}`;
}

export function groupKey(id: GroupId): string {
  return inGroup(GROUP_KEY, id);
}

export type Phase = 'forming' | 'recruiting' | 'promoting' | 'opening' | 'serving' | 'switching';

export interface Voter {
  readonly node: NodeId;
  readonly name: string;
}

/** One primary's time: on which timeline it wrote, and where that forked off the epoch before it in the list. */
export interface EpochStart {
  readonly epoch: number;
  /** 0 for an epoch that is known only from its choice. */
  readonly timeline: number;
  /** An LSN as a decimal number: JSON has no 64-bit integers. */
  readonly fork: string;
}

/** Where a server stood when it was chosen as primary of `epoch`: at `fork` (decimal LSN), with data of `parent`. */
export interface Choice {
  readonly epoch: number;
  readonly parent: number;
  readonly fork: string;
}

/** A voter's answer to an election: it acknowledges nothing of an older epoch any more, and this is what it has. */
export interface Pledge {
  readonly node: NodeId;
  /** The number of the newest epoch of which it has anything; 0 for a server without data that may answer all the same. */
  readonly dataEpoch: number;
  /** Decimal. */
  readonly lsn: string;
  /** From a clone: the servers are copies of different moments, so only all of them together have the newest commit. */
  readonly needsAll?: boolean;
  /** The last primary, which has not run since its clean shutdown, and so still has its unlogged tables. Release 0.6 ignores it. */
  readonly hasUnlogged?: boolean;
  /** The logical slots of which it has a valid copy; left out when the group has none. */
  readonly slots?: readonly string[] | undefined;
}

/** An operator has given up what the rules protect. Kept for ever. */
export interface Override {
  readonly at_ms: number;
  readonly epoch: number;
  readonly node: NodeId;
  /** The nodes that had answered when the others were given up. */
  readonly pledged: readonly NodeId[];
}

/** The voters that the group is on its way to (membership-rules.ts). It is void in any other epoch. */
export interface VoterChange {
  readonly epoch: number;
  readonly voters: readonly NodeId[];
}

export interface GroupRecord {
  readonly epoch: number;
  readonly phase: Phase;
  /** The primary of this epoch; 0 while nobody is chosen. */
  readonly primary: NodeId;
  /** Whose lease may still run while a successor is looked for; 0 for nobody. */
  readonly deposed: NodeId;
  /** The former primary's server is known to be gone: nobody has to wait for its lease. */
  readonly released: boolean;
  /** Who should become primary if it has everything; 0 for whoever has most. */
  readonly target: NodeId;
  /**
   * While `primary` is promoted after the one before was shut down cleanly: where the last record of that one begins (decimal LSN). Who has
   * replayed beyond it has everything that there is, so nobody has to be asked for pledges. Empty when pledges have decided.
   * A move founds its group likewise, with a place within the last record that it hands over.
   */
  readonly lastRecord: string;
  /** In order of their ids, the primary included. */
  readonly voters: readonly Voter[];
  /** How many voters beside the primary have to have a transaction before it is acknowledged. */
  readonly k: number;
  /** Servers that follow the primary to become voters. No commit, lease or election counts them. */
  readonly learners?: readonly Voter[];
  /** Servers that follow the primary to be read. Nothing counts them either, and they get only what a quorum has. */
  readonly readers?: readonly Voter[];
  /** How many readers an operator has asked for. */
  readonly readersWanted?: number;
  readonly change?: VoterChange | null;
  /** Goes up with every request that changes the members. */
  readonly revision?: number;
  /** The epochs that today's data comes from, oldest first. */
  readonly chain: readonly EpochStart[];
  /** Those since the group last served (choices.ts). */
  readonly choices?: readonly Choice[];
  /** Whether anybody could ever write: before that nothing can be lost. */
  readonly hasServed: boolean;
  readonly systemIdentifier: string;
  /** The promises of this election. */
  readonly pledges: readonly Pledge[];
  /** Settings of PostgreSQL that users have made, the same on all servers; and the mark of postgres-rules/defaults.ts. */
  readonly settings: Readonly<Record<string, string>>;
  readonly overrides: readonly Override[];
  /** The major version of PostgreSQL; older software does not record it. */
  readonly version?: number;
  /** The last major upgrade that was asked for (upgrade.ts), and why it failed if it did. */
  readonly upgrade?: { readonly epoch: number; readonly version: number; readonly problem: string };
  /** The last restore that was asked for (restore.ts), and the node that has its data. */
  readonly restore?: { readonly epoch: number; readonly node: NodeId; readonly restorePoint: string };
  /** The system identifier of today's data, once an upgrade or a restore was asked for. */
  readonly dataIdentifier?: string;
  /** The logical slots that the primary of that epoch had (slot-rules.ts). */
  readonly slots?: { readonly epoch: number; readonly names: readonly string[] };
  /** Those that a later primary did not have. */
  readonly lostSlots?: readonly { readonly name: string; readonly at_ms: number }[];
  /** Gateways have been told that `client_min_messages` is going to be `error` (setting-rules.ts); by which call. */
  readonly willHideWarnings?: string;
  /** The first group was lost, and with it the roles that this one's are copies of. */
  readonly hasLostRoles?: true;
  /**
   * In a standby cluster (feed/feed-rules.ts): all servers replay a backup, and `primary` only leads in being read. `since` is the
   * epoch that began with their base backup, and `settings` are those of the other cluster.
   */
  readonly feed?: { readonly since: number; readonly settings: Readonly<Record<string, string>> };
  /** In lower case: the settings that were set while this cluster was a standby. No primary's replace them, also after a change of roles. */
  readonly ownSettings?: readonly string[];
  /** The last base that it was fed (`GroupPoint.base`). It outlasts the promotion. */
  readonly lastBase?: number;
  /** Never stored: another group's record, as the servers of a move act on it (databases/move-rules.ts). */
  readonly isForeign?: true;
}

/** The most voters that a group has, except during a change. */
export const VOTERS_MAX = 3;
/** Each takes one of the primary's 16 WAL senders, which copies, backups and logical consumers need, too. */
export const READERS_MAX = 6;
/** What is further back is no longer told apart: a server from then is cloned anew. */
export const CHAIN_MAX = 64;

/** Voters beside the primary that have to have flushed a transaction: with the primary they are a majority, or half of an even number. */
export function acknowledgersOf(voterCount: number): number {
  return Math.floor(voterCount / 2);
}

/**
 * How many answers find every acknowledged transaction. It is on the primary and k others, k + 1 of N servers: so many sets
 * of N - k have one of these in them.
 */
export function pledgesNeeded(record: Pick<GroupRecord, 'voters' | 'k'>): number {
  return record.voters.length - record.k;
}

/** For the election that is going on. A voter with data that does not ask for all has seen the clone serve. */
export function pledgesAwaited(record: GroupRecord): number {
  const isClone = record.pledges.some(({ needsAll }) => needsAll);
  const hasServed = record.pledges.some(({ needsAll, dataEpoch }) => !needsAll && dataEpoch > 0);
  return isClone && !hasServed ? record.voters.length : pledgesNeeded(record);
}

/**
 * By what name a standby counts for the primary of an epoch. The epoch is in it: who follows again after it was left behind must
 * not count by a position that it has on another history. By id, since ids are never the same and never too long for PostgreSQL.
 */
export function voterName(node: NodeId, epoch: number): string {
  return `n${node}.e${epoch}`;
}

/** The name of a standby that does not count (yet). */
export function learnerName(node: NodeId): string {
  return `n${node}.learner`;
}

/** What a standby calls itself at another group's primary, which must not count it. */
export function guestName(name: string): string {
  return `guest.${name}`;
}

export function followerName({ isForeign }: GroupRecord, name: string): string {
  return isForeign ? guestName(name) : name;
}

/** The names that the primary waits for. */
export function synchronousNames(record: GroupRecord): string[] {
  return record.voters.filter(({ node }) => node !== record.primary).map(({ node }) => voterName(node, record.epoch));
}

/** Where the last WAL record of a cleanly stopped primary begins, while its successor is promoted; else null. */
export function lastRecordOf({ phase, lastRecord }: GroupRecord): bigint | null {
  return phase === 'promoting' && lastRecord ? BigInt(lastRecord) : null;
}

export function currentStart(record: GroupRecord): EpochStart | null {
  const last = record.chain.at(-1);
  return last !== undefined && last.epoch === record.epoch ? last : null;
}

/** Where the history of an epoch was left for the next one of the chain; null when it still goes on, 'strange' when it is no part of it. */
export function endOfEpoch(chain: readonly EpochStart[], epoch: number): bigint | null | 'strange' {
  const index = chain.findIndex((start) => start.epoch === epoch);
  if (index === -1) return 'strange';
  const next = chain[index + 1];
  return next === undefined ? null : BigInt(next.fork);
}

export function hasNode(members: readonly Voter[], node: NodeId): boolean {
  return members.some((member) => member.node === node);
}

export function learnersOf(record: GroupRecord): readonly Voter[] {
  return record.learners ?? [];
}

export function readersOf(record: GroupRecord): readonly Voter[] {
  return record.readers ?? [];
}

/** Voters, learners and readers, in order of their ids. */
export function membersOf(record: GroupRecord): Voter[] {
  return [...record.voters, ...learnersOf(record), ...readersOf(record)].sort((a, b) => a.node - b.node);
}

export function openChange({ change, epoch }: GroupRecord): VoterChange | null {
  return change?.epoch === epoch ? change : null;
}

/** The record as it will be when the open change is complete; the record itself when none is open. */
export function afterChange(record: GroupRecord): GroupRecord {
  const change = openChange(record);
  if (change === null) return record;
  const voters = record.voters.filter(({ node }) => change.voters.includes(node));
  return { ...record, voters, k: acknowledgersOf(voters.length), change: null };
}

/**
 * The record whose voters the primary's lease has to rest on. Once the primary has written the barrier of a change, that
 * change may be complete without the primary having heard of it.
 */
export function recordForLease(record: GroupRecord, barrier: { readonly revision: number } | null): GroupRecord {
  return barrier !== null && barrier.revision === record.revision ? afterChange(record) : record;
}

export function readGroup(records: Pick<ReadonlyMap<string, unknown>, 'get'>, id = FIRST_GROUP): GroupRecord | null {
  return (records.get(groupKey(id)) as GroupRecord | undefined) ?? null;
}

/** Its primary has clients. */
export function isOpen({ phase }: GroupRecord): boolean {
  return phase === 'serving' || phase === 'switching';
}

export function isOnlyVoter(record: GroupRecord | null, node: NodeId): boolean {
  return record?.voters.length === 1 && record.voters[0]?.node === node;
}
