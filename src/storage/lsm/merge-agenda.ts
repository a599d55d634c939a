/**
 * Which stripes may want a merge, so that planning costs what has changed and not what the store holds.
 *
 *   unseen    it is new, or something has happened that may make it want one
 *   due       it wanted one when it was last seen
 *   waiting   it will want one when it is quiet
 *
 * Invariant: a stripe that is in none of these wants no merge. Only the store's present stripes are in any.
 */
import { threshold } from '../../base/thresholds.ts';
import { overlapping } from './key-ranges.ts';
import { filesOf, type LayoutChange, type Stripe } from './layout.ts';
import { isMostlyUnused, type MergeFacts, soundDepthOf, urgencyBy } from './merge-policy.ts';

/** So many stripes are looked at in one turn of the event loop, and no merge takes more. */
export const STRIPES_A_TURN = threshold('storage.planned-stripes', 256, 2);

type Strictness = Pick<MergeFacts, 'isShort' | 'runsMax' | 'slackBytes'>;

export class MergeAgenda {
  readonly #state: { readonly stripes: readonly Stripe[] };
  readonly #fileBytes: number;
  readonly #unseen = new Set<Stripe>();
  /** By their number of runs. */
  readonly #due: Set<Stripe>[] = [];
  readonly #waiting = new Set<Stripe>();
  /** How many stripes have each depth. The last count is not 0. */
  readonly #depths: number[] = [];
  #seenWith: Strictness | null = null;

  constructor(state: { readonly stripes: readonly Stripe[] }, fileBytes: number) {
    this.#state = state;
    this.#fileBytes = fileBytes;
    for (const stripe of state.stripes) this.#add(stripe);
  }

  get hasUnseen(): boolean {
    return this.#unseen.size > 0;
  }

  get hasDue(): boolean {
    return this.#due.some(({ size }) => size > 0);
  }

  get hasWaiting(): boolean {
    return this.#waiting.size > 0;
  }

  /** As `depthOf` all stripes, if none is damaged. */
  get depth(): number {
    return this.#depths.length - 1;
  }

  /** After the state has changed so. */
  changed({ splices, growth }: LayoutChange): void {
    for (const { gone, come } of splices) {
      for (const stripe of gone) {
        this.#forget(stripe);
        this.#count(stripe, -1);
      }
      for (const stripe of come) this.#add(stripe);
    }
    while (this.#depths.at(-1) === 0) this.#depths.pop();
    const { stripes } = this.#state;
    const used = filesOf(stripes);
    for (const [file, bytes] of growth) {
      const usedBytes = used.get(file);
      if (bytes >= 0 || usedBytes === undefined || !isMostlyUnused(file, usedBytes, this.#fileBytes)) continue;
      if (isMostlyUnused(file, usedBytes - bytes, this.#fileBytes)) continue;
      for (const extent of file.extents) for (const stripe of overlapping(stripes, extent)) this.lookAgain(stripe);
    }
  }

  /** Of one of the present stripes. */
  lookAgain(stripe: Stripe): void {
    this.#unseen.add(stripe);
  }

  /** Before the stripes are seen with these facts. */
  expect({ isShort, runsMax, slackBytes, quietBefore_ms }: MergeFacts): void {
    const last = this.#seenWith;
    if (last !== null && ((isShort && !last.isShort) || runsMax < last.runsMax || slackBytes < last.slackBytes))
      for (const stripe of this.#state.stripes) if (stripe.runs.length > 0) this.lookAgain(stripe);
    this.#seenWith = { isShort, runsMax, slackBytes };
    for (const stripe of this.#waiting) if (stripe.written_ms <= quietBefore_ms) this.lookAgain(stripe);
  }

  /** Sees some of the unseen stripes, and returns them. */
  seeSome(facts: MergeFacts): Stripe[] {
    const some: Stripe[] = [];
    for (const stripe of this.#unseen) if (some.push(stripe) === STRIPES_A_TURN.value) break;
    const urgencyOf = urgencyBy(facts);
    for (const stripe of some) this.#file(stripe, urgencyOf(stripe));
    return some;
  }

  /** The stripes that are still due, some at a time, those with most runs first. The state may change in between. */
  *due(facts: MergeFacts): Generator<{ readonly stripes: Stripe[]; readonly isLast: boolean }> {
    const urgencyOf = urgencyBy(facts);
    let stripes: Stripe[] = [];
    let seen = 0;
    for (const due of this.#due.toReversed()) {
      for (const stripe of due) {
        const urgency = urgencyOf(stripe);
        if (urgency === 'now') stripes.push(stripe);
        else this.#file(stripe, urgency);
        if (++seen % STRIPES_A_TURN.value > 0) continue;
        yield { stripes, isLast: false };
        stripes = [];
      }
    }
    yield { stripes, isLast: true };
  }

  #file(stripe: Stripe, urgency: 'now' | 'quiet' | 'none'): void {
    this.#forget(stripe);
    if (urgency === 'quiet') this.#waiting.add(stripe);
    if (urgency !== 'now') return;
    while (this.#due.length <= stripe.runs.length) this.#due.push(new Set());
    this.#due[stripe.runs.length]?.add(stripe);
  }

  #add(stripe: Stripe): void {
    this.#unseen.add(stripe);
    this.#count(stripe, 1);
  }

  #forget(stripe: Stripe): void {
    this.#unseen.delete(stripe);
    this.#waiting.delete(stripe);
    this.#due[stripe.runs.length]?.delete(stripe);
  }

  #count(stripe: Stripe, sign: number): void {
    const depth = soundDepthOf(stripe);
    while (this.#depths.length <= depth) this.#depths.push(0);
    this.#depths[depth] = (this.#depths[depth] as number) + sign;
  }
}
