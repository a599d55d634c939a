/**
 * When a living primary is moved without an operator, to whom, and which node asks for that, as a pure function
 * (docs/internals/leadership.md). Every node decides from its own facts, and planned/primary-mover.ts acts.
 */
import { mayLead, type Standing } from '../../cluster/leadership/standing.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { Successor } from './successor.ts';

export type Reason = 'full' | 'sick' | 'leaving' | 'misplaced';

export interface PrimaryFacts {
  readonly self: NodeId;
  readonly leadsMetadata: boolean;
  readonly primary: Standing & { readonly node: NodeId };
  /** Those that follow it, the best first. `isSettled`: the balancer has found the node fit for a while. */
  readonly standbys: readonly (Successor & { readonly isCaughtUp: boolean; readonly isSettled: boolean })[];
  /** Some voter that stays may lead, whether or not it follows at this moment. */
  readonly hasHeir: boolean;
  /** A commit waits for so many standbys. */
  readonly k: number;
  /** A database is being moved, or a backup restored. */
  readonly isBusy: boolean;
}

export interface PrimaryMove {
  readonly reason: Reason;
  readonly to: NodeId;
}

/** The move that this node is to ask for; null when none is needed or possible, or another node asks. */
export function primaryMove({
  self,
  leadsMetadata,
  primary,
  standbys,
  hasHeir,
  k,
  isBusy,
}: PrimaryFacts): PrimaryMove | null {
  const roomy = standbys.filter(({ isFull }) => !isFull);
  const well = standbys.filter((each) => mayLead(each) && !each.isSick && !each.isUnable);
  // The others have to be able to commit without the full one.
  if (primary.isFull && roomy[0] !== undefined && roomy.length > k)
    return primary.node === self ? { reason: 'full', to: roomy[0].node } : null;
  // The sick node may not get a word through, so its successor asks.
  if (primary.isSick && well[0] !== undefined) return well[0].node === self ? { reason: 'sick', to: self } : null;
  if (primary.isLeaving) {
    const staying = roomy.find(
      ({ isLeaving, isCaughtUp, isDrained }) => !isLeaving && isCaughtUp && !(isDrained && hasHeir),
    );
    return staying !== undefined && leadsMetadata ? { reason: 'leaving', to: staying.node } : null;
  }
  const preferred = well.find(
    ({ preference, isSettled, isLeaving }) => preference > primary.preference && isSettled && !isLeaving,
  );
  return !isBusy && preferred?.node === self ? { reason: 'misplaced', to: self } : null;
}

/** A move must have been wanted for `steady_ms`. A rest follows each attempt, and doubles with each further one. */
const PACES: Record<Reason, { readonly steady_ms: number; readonly rest_ms: number; readonly rest_ms_max: number }> = {
  full: { steady_ms: 0, rest_ms: 250, rest_ms_max: 2_000 },
  // By then the metadata group has left the node, too.
  sick: { steady_ms: 500, rest_ms: 5_000, rest_ms_max: 5_000 },
  leaving: { steady_ms: 0, rest_ms: 1_000, rest_ms_max: 1_000 },
  // A switchover holds clients for a moment, so a server that keeps failing is not made primary at once each time.
  misplaced: { steady_ms: 4_500, rest_ms: 30_000, rest_ms_max: 30 * 60_000 },
};
/** When no attempt was due for so long after the rest, the last one has lasted, and the rests begin anew. */
const CALM_MS = 2 * 60_000;

export interface Attempt {
  readonly at_ms: number;
  readonly rest_ms: number;
}

/** The attempt to make now, after the `last` one for that reason; null while it is too early. */
export function dueAttempt(
  reason: Reason,
  wantedSince_ms: number,
  last: Attempt | undefined,
  now_ms: number,
): Attempt | null {
  const { steady_ms, rest_ms, rest_ms_max } = PACES[reason];
  const rested_ms = last === undefined ? Number.POSITIVE_INFINITY : now_ms - last.at_ms - last.rest_ms;
  if (now_ms - wantedSince_ms < steady_ms || rested_ms < 0) return null;
  const isRepeated = last !== undefined && rested_ms <= CALM_MS;
  return { at_ms: now_ms, rest_ms: isRepeated ? Math.min(rest_ms_max, 2 * last.rest_ms) : rest_ms };
}
