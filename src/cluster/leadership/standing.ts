/**
 * Who may lead, and who should lead next: the one rule for tablets and for groups of PostgreSQL servers
 * (docs/internals/leadership.md). It only chooses among nodes that could lead safely, so no guarantee of consistency rests on it.
 */

/** What this node knows of a node's fitness to lead. */
export interface Standing {
  /** How long it has been alive without a break; 0 while it is dead. */
  readonly aliveFor_ms: number;
  readonly isFull: boolean;
  /** It cannot serve by its catalog or its clock. */
  readonly isBehind: boolean;
  /** An operator has drained it, or it is about to stop. */
  readonly isDrained: boolean;
  readonly isSick: boolean;
  /** It is being removed from the cluster. */
  readonly isLeaving: boolean;
  /** Of its zone, by `preferenceOf`: higher is better. */
  readonly preference: number;
}

/** The standing of a node against which nothing is known. */
export const GOOD_STANDING: Standing = {
  aliveFor_ms: Number.POSITIVE_INFINITY,
  isFull: false,
  isBehind: false,
  isDrained: false,
  isSick: false,
  isLeaving: false,
  preference: 0,
};

/** A node as the next leader of one group. */
export interface Candidate extends Standing {
  /** It would probably fail to serve this group. */
  readonly isUnable: boolean;
  /** How many logical slots would survive with it, and how many of those have a consumer. Tablets have none. */
  readonly keeps?: { readonly slots: number; readonly activeSlots: number };
}

/** A node that flaps would take leadership back and forth, and one that has just returned may still find that it has lost a replica. */
const STEADY_MS = 2_000;

/** The weightiest comes first, and a higher value is better. */
const MERITS: readonly ((candidate: Candidate) => boolean | number)[] = [
  ({ isUnable }) => !isUnable,
  ({ isFull }) => !isFull,
  ({ isDrained }) => !isDrained,
  ({ isSick }) => !isSick,
  ({ isLeaving }) => !isLeaving,
  ({ keeps }) => keeps?.activeSlots ?? 0,
  ({ keeps }) => keeps?.slots ?? 0,
  ({ preference }) => preference,
];

/** The best comes first, and equals keep their order. */
export function rankSuccessors<T extends Candidate>(candidates: readonly T[]): T[] {
  return candidates.toSorted((a, b) => {
    const merit = MERITS.find((of) => of(a) !== of(b));
    return merit === undefined ? 0 : Number(merit(b)) - Number(merit(a));
  });
}

/** A sick node may, where no other can. */
export function mayLead({ aliveFor_ms, isFull, isBehind, isDrained }: Standing): boolean {
  return aliveFor_ms > 0 && !isFull && !isBehind && !isDrained;
}

export function isSteady(standing: Standing): boolean {
  return mayLead(standing) && standing.aliveFor_ms >= STEADY_MS;
}
