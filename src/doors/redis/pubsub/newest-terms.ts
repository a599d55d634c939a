/**
 * The newest term that messages about each span of slots have come from. Tablets that have a slot in common follow each other in time,
 * through splits and merges, and so do their terms.
 */
import { SLOT_COUNT, type SlotSpan } from '../../../cluster/view.ts';

/** A tablet's slots, or those of its databases, as one number above 0. */
export function spanCode({ slotFirst, slotLast }: SlotSpan): number {
  return 1 + (slotFirst % SLOT_COUNT) * SLOT_COUNT + (slotLast % SLOT_COUNT);
}

export class NewestTerms {
  /** `isLatest`: nothing of a later term has come from any of its slots. */
  readonly #bySpan = new Map<number, { readonly term: number; isLatest: boolean }>();

  /** False when a later term has been heard from. Span 0 is none. */
  admit(span: number, term: number): boolean {
    const known = this.#bySpan.get(span);
    if (span === 0 || (known?.isLatest === true && known.term === term)) return true;
    const overlapping = [...this.#bySpan].flatMap(([other, heard]) => (overlap(span, other) ? [heard] : []));
    if (overlapping.some((heard) => heard.term > term)) return false;
    for (const heard of overlapping) heard.isLatest = false;
    this.#bySpan.set(span, { term, isLatest: true });
    return true;
  }
}

export function overlap(a: number, b: number): boolean {
  const first = (code: number): number => Math.floor((code - 1) / SLOT_COUNT);
  const last = (code: number): number => (code - 1) % SLOT_COUNT;
  return first(a) <= last(b) && first(b) <= last(a);
}
