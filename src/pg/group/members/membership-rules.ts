/**
 * How the members in the group's record change. Elections know nothing of it, because one invariant holds throughout:
 * every acknowledged transaction, and the primary's lease, rests on k + 1 of the record's voters.
 *
 * More voters or a lower k cannot break that, so a change begins with the union of the old and the new voters and the
 * lower k. Fewer voters or a higher k can, so only the primary completes a change, after it has made the invariant true
 * of the new voters. A new epoch abandons an open change and leaves the union, from which the next change starts.
 */
import type { NodeId } from '../../../cluster/view.ts';
import {
  acknowledgersOf,
  afterChange,
  type GroupRecord,
  hasNode,
  learnersOf,
  membersOf,
  openChange,
  VOTERS_MAX,
  type Voter,
} from '../group-record.ts';

/** The record that a request was decided on. A request that comes late or twice changes nothing. */
export interface Seen {
  readonly epoch: number;
  readonly revision: number;
}

/** None has `epoch` at its top level: a metadata leader that predates these requests then ignores them as stale. */
export type MembershipRequest =
  | {
      readonly type: 'set-learners';
      readonly seen: Seen;
      readonly learners: readonly Voter[];
      readonly readers?: readonly Voter[];
    }
  /** Replaces a change that is open. */
  | { readonly type: 'begin-change'; readonly seen: Seen; readonly voters: readonly NodeId[] }
  /** From the primary: its commits and its lease depend on the new voters, and enough of them have its barrier. */
  | { readonly type: 'complete-change'; readonly seen: Seen };

export function seenOf({ epoch, revision = 0 }: GroupRecord): Seen {
  return { epoch, revision };
}

/** Also while the group opens: a group of two that has lost a server opens only with other members. */
export function mayChangeMembers({ hasServed, phase }: GroupRecord): boolean {
  return hasServed && (phase === 'serving' || phase === 'opening');
}

/** The record after the request; the same object when it changes nothing. */
export function changeMembers(record: GroupRecord, request: MembershipRequest): GroupRecord {
  const { epoch, revision } = seenOf(record);
  if (request.seen.epoch !== epoch || request.seen.revision !== revision || !mayChangeMembers(record)) return record;
  const after = applied(record, request);
  return after === record ? record : { ...after, revision: revision + 1 };
}

function applied(record: GroupRecord, request: MembershipRequest): GroupRecord {
  switch (request.type) {
    case 'set-learners':
      return withFollowers(record, request.learners, request.readers);
    case 'begin-change':
      return beginChange(record, request.voters);
    case 'complete-change':
      return openChange(record) === null ? record : afterChange(record);
  }
}

function withFollowers(record: GroupRecord, wanted: readonly Voter[], readers = record.readers): GroupRecord {
  const learners = wanted.filter(({ node }) => !hasNode(record.voters, node));
  const taken = [...record.voters, ...learners];
  return { ...record, learners, ...(readers && { readers: readers.filter(({ node }) => !hasNode(taken, node)) }) };
}

function beginChange(record: GroupRecord, wanted: readonly NodeId[]): GroupRecord {
  const members = membersOf(record);
  const areMembers = members.filter(({ node }) => wanted.includes(node)).length === wanted.length;
  if (!areMembers || !wanted.includes(record.primary) || wanted.length > VOTERS_MAX) return record;
  const joint: GroupRecord = {
    ...record,
    voters: members.filter(({ node }) => wanted.includes(node) || hasNode(record.voters, node)),
    learners: learnersOf(record).filter(({ node }) => !wanted.includes(node)),
    ...(record.readers && { readers: record.readers.filter(({ node }) => !wanted.includes(node)) }),
    k: Math.min(record.k, acknowledgersOf(wanted.length)),
    change: { epoch: record.epoch, voters: wanted },
  };
  // The primary alone has everything. With k = 0 in the union, an election would need all that leave, dead ones too.
  return wanted.length === 1 ? afterChange(joint) : joint;
}
