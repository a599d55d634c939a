/** Logical slots in the group's record. Only their names are kept there, so that a slot can be missed after a failover. */
import type { NodeId } from '../../../cluster/view.ts';
import type { Slot } from '../../server/local-server.ts';
import type { MemberReport } from '../group-calls.ts';
import type { GroupRecord } from '../group-record.ts';

/** From the primary: all that it has. */
export interface SlotsRequest {
  readonly type: 'slots';
  readonly epoch: number;
  readonly names: readonly string[];
}

export interface SlotPicture extends Slot {
  /** The voters that could go on with it as primary. */
  readonly copies: readonly NodeId[];
}

/** A loss is shown for so long, also if the consumer has made its slot anew: it has missed what lay between. */
export const LOST_SLOT_MS = 24 * 3_600_000;
const LOST_SLOTS_MAX = 100;

/** A slot that goes within an epoch was dropped. The same object when nothing changes. */
export function withSlots(record: GroupRecord, names: readonly string[], now_ms: number): GroupRecord {
  const { epoch, slots = { epoch, names: [] }, lostSlots = [] } = record;
  const gone = slots.names.filter((name) => !names.includes(name));
  const isSame = gone.length === 0 && names.length === slots.names.length;
  if (isSame && (slots.epoch === epoch || names.length === 0)) return record;
  const lost = slots.epoch === epoch ? [] : gone.map((name) => ({ name, at_ms: now_ms }));
  const earlier = lostSlots.filter(
    ({ name, at_ms }) => now_ms - at_ms < LOST_SLOT_MS && !lost.some((each) => each.name === name),
  );
  return { ...record, slots: { epoch, names }, lostSlots: [...earlier, ...lost].slice(-LOST_SLOTS_MAX) };
}

export function hasCopy(standby: MemberReport | null, name: string): boolean {
  return standby?.slots?.some((copy) => copy.name === name && !copy.isInvalid) === true;
}

export function slotsOf(
  { primary, voters }: GroupRecord,
  report: (node: NodeId) => MemberReport | null,
): SlotPicture[] {
  const standbys = voters.map(({ node }) => node).filter((node) => node !== primary);
  return (report(primary)?.slots ?? []).map((slot) => ({
    ...slot,
    copies: standbys.filter((node) => hasCopy(report(node), slot.name)),
  }));
}
