/** How many operations each slot has had lately on this node: in the current window and the one before. */
import { LOAD_WINDOW_MS, SLOT_COUNT, type Slot, type SlotSpan } from '../view.ts';

export class SlotLoad {
  #current = new Uint32Array(SLOT_COUNT);
  #previous = new Uint32Array(SLOT_COUNT);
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
    [this.#current, this.#previous] = [this.#previous.fill(0), this.#current];
  }

  /** Requests a second in the last whole window, and the slot that divides them most evenly. */
  of({ slotFirst, slotLast }: SlotSpan): { rate: number; medianSlot: Slot } {
    const counts = this.#previous.subarray(slotFirst, slotLast + 1);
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
