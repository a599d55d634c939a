/**
 * All seals of a target, without those that decide nothing: about one of each hour stays. The rules of `--keep` keep the same chains
 * by an outline as by all seals, and the same chains are found to have wrong times.
 */
import { byPlace } from './order.ts';
import { JUMP } from './retention.ts';
import type { SealRef } from './types.ts';

/** A jump is judged by the gap before it, so two seals stay on each side of whatever is uneven. */
const NEIGHBOURS = [-1, 0, 1, 2];

export class Outline {
  readonly #limit_ms: number;
  readonly #thinned: SealRef[][] = [];
  /** The next chain may still have seals between these. */
  #pending: readonly SealRef[] = [];

  /** `limit_ms`: the last time that is credible. */
  constructor(limit_ms: number) {
    this.#limit_ms = limit_ms;
  }

  /** One chain, oldest first. Chains come in the order of their oldest seals. */
  add(seals: readonly SealRef[]): void {
    const [first] = seals;
    if (first === undefined) return;
    const settled = this.#pending.findLastIndex((seal) => byPlace(seal, first) < 0) + 1;
    this.#thinned.push(thinned(this.#pending.slice(0, settled), this.#limit_ms));
    this.#pending = [...this.#pending.slice(settled), ...seals].sort(byPlace);
  }

  /** Oldest first. */
  seals(): SealRef[] {
    return [...this.#thinned.flat(), ...thinned(this.#pending, this.#limit_ms)].sort(byPlace);
  }
}

function thinned(seals: readonly SealRef[], limit_ms: number): SealRef[] {
  let kept_ms = 0;
  return seals.filter((seal, at) => {
    const stays =
      NEIGHBOURS.some((offset) => !isEven(seals[at + offset - 1], seals[at + offset], limit_ms)) ||
      // No gap may arise that could be taken for a jump.
      (seals[at + 1]?.time_ms ?? 0) - kept_ms > JUMP.ms_min;
    if (stays) kept_ms = seal.time_ms;
    return stays;
  });
}

function isEven(a: SealRef | undefined, b: SealRef | undefined, limit_ms: number): boolean {
  if (a === undefined || b === undefined || a.chain !== b.chain || b.number === 1) return false;
  const gap_ms = b.time_ms - a.time_ms;
  return gap_ms >= 0 && gap_ms <= JUMP.ms_min && a.time_ms <= limit_ms === b.time_ms <= limit_ms;
}
