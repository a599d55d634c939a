/**
 * Whether a server may delete what it has before it has a copy of the primary's, because its disk has no room for both. What it has may be
 * the only other copy of acknowledged transactions; and both standbys may be in that situation at the same time, after a load that was too much
 * for them. So the one that has more, of equals the one with the lower id, waits until the other one has everything again.
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { Held, MemberReport } from '../group-calls.ts';
import type { GroupRecord } from '../group-record.ts';

/** Whether another server than the primary has all that `self` has, and keeps it. `report`: null for one that is not heard of. */
export function isHeldElsewhere(
  { epoch, voters, primary }: GroupRecord,
  self: NodeId,
  held: Held,
  report: (node: NodeId) => MemberReport | null,
): boolean {
  if (held.epoch !== epoch) return false;
  const own = BigInt(held.lsn);
  return voters.some(({ node }) => {
    const said = node === primary || node === self ? null : report(node);
    if (said === null) return false;
    if (said.role === 'standby') return BigInt(said.replayed) >= own;
    if (said.held?.epoch !== epoch) return false;
    const theirs = BigInt(said.held.lsn);
    return theirs > own || (theirs === own && node < self);
  });
}

/**
 * Why an operator cannot have what `self` has replaced by a copy at the moment; empty when that can be done. A group that opens has decided on
 * the copy itself: there it can only be waited for room, for ever when no other standby comes back.
 */
export function whyNotReplaced(record: GroupRecord | null, self: NodeId, held: Held | null): string {
  const waitsForRoom = record?.phase === 'opening' && held?.epoch === record.epoch;
  if (record?.phase !== 'serving' && !waitsForRoom) return 'the group does not serve at the moment';
  return record?.primary === self ? 'it is the primary: make another node that first' : '';
}
