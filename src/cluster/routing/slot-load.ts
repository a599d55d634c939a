/** How many operations each slot has had lately on this node: in the current window and the two before. */
import { LOAD_WINDOW_MS, SLOT_COUNT, type Slot, type SlotSpan } from '../view.ts';

/** A slot's requests count up to so many times those of the window before. Chance alone seldom makes them grow more. */
const GROWTH_MAX = 2;

export class SlotLoad {
  #current = new Uint32Array(SLOT_COUNT);
  #previous = new Uint32Array(SLOT_COUNT);
  #earlier = new Uint32Array(SLOT_COUNT);
  #currentSince_ms: number | undefined;

  count(slot: Slot): void {
    (this.#current[slot] as number)++;
  }

  /** Operations a second in these slots, both inclusive. */
  rate(first: Slot, last: Slot, now_ms: number): number {
    let requests = 0;
    for (let slot = first; slot <= last; slot++)
      requests += (this.#current[slot] as number) + (this.#previous[slot] as number);
    return (requests * 1_000) / (LOAD_WINDOW_MS + now_ms - (this.#currentSince_ms ?? now_ms));
  }

  nextWindow(now_ms: number): void {
    this.#currentSince_ms = now_ms;
    [this.#current, this.#previous, this.#earlier] = [this.#earlier.fill(0), this.#current, this.#previous];
  }

  /**
   * Requests a second in the last whole window, and the slot that divides them most evenly. Only load that stays counts: a scan of all
   * keys makes one range of slots busy after the other, and no split or move would catch up with it.
   */
  of({ slotFirst, slotLast }: SlotSpan): { rate: number; medianSlot: Slot } {
    const counts = this.#previous
      .subarray(slotFirst, slotLast + 1)
      .map((count, at) => Math.min(count, GROWTH_MAX * (this.#earlier[slotFirst + at] as number)));
    const total = counts.reduce((sum, count) => sum + count, 0);
    let at = 0;
    for (let before = 0; before + (counts[at] ?? total) / 2 < total / 2; at++) before += counts[at] as number;
    return { rate: Math.round((total * 1_000) / LOAD_WINDOW_MS), medianSlot: slotFirst + at };
  }

  summary(): { requests: number; topSlot: Slot; topRequests: number } {
    const summary = { requests: 0, topSlot: 0, topRequests: 0 };
    for (const [slot, current] of this.#current.entries()) {
      const requests = current + (this.#previous[slot] as number);
      summary.requests += requests;
      if (requests > summary.topRequests) Object.assign(summary, { topSlot: slot, topRequests: requests });
    }
    return summary;
  }
}
