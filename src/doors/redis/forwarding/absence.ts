/** Whether a run for which a leader has no receipt was never committed: only if that leader has kept all receipts since it was sent. */
import type { Clock } from '../../../base/clock.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { Reading, Readings } from './peer-clocks.ts';

/** The monotonic clocks of two nodes differ by at most 10 %. */
const CLOCK_RATE_MIN = 0.9;
/** Against rounding, where two events have the same time. */
const MARGIN_MS = 1;

/** When a run was sent, by the sender's monotonic clock, and by something that does not stop with it. */
export type Departure = { readonly sentAt_ms: number } & (
  | { readonly heard: Readings }
  /** At cluster version 6, whose leaders may not tell their clock. */
  | { readonly sentAtWall_ms: number }
);

export interface Completeness {
  /** By the leader's monotonic clock. */
  readonly completeFor_ms: number;
  /** That clock when it answered, if it was asked for. */
  readonly reading: Reading | undefined;
}

/** The sender, when the answer arrives. */
export interface Arrival {
  readonly node: NodeId;
  readonly now_ms: number;
  readonly wall_ms: number;
}

/** The time of day with all its jumps. The cluster's time hides them, and with them a sleep of which the system does not tell. */
export function machineWall_ms(clock: Clock): number {
  return clock.wall_ms() + (clock.machineAhead_ms ?? 0);
}

export function isProvenAbsent(run: Departure, { completeFor_ms, reading }: Completeness, arrival: Arrival): boolean {
  if ('sentAtWall_ms' in run) {
    // A wall clock that jumps can only take the proof away.
    const age_ms = Math.max(arrival.now_ms - run.sentAt_ms, arrival.wall_ms - run.sentAtWall_ms);
    return completeFor_ms * CLOCK_RATE_MIN >= age_ms;
  }
  if (reading === undefined) return false;
  // Only readings of the leader's own clock are compared, and only for their order.
  const completeSince_ms = reading.at_ms - completeFor_ms + MARGIN_MS;
  if (reading.node === arrival.node) return completeSince_ms <= run.sentAt_ms;
  const before = run.heard.get(reading.node);
  return before?.life === reading.life && completeSince_ms <= before.at_ms;
}
