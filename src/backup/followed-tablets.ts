/** The tablets that a backup follows. They cover all slots, but may have been split or merged long since. Pure functions. */
import type { TabletSpan } from '../cluster/backup/stream.ts';
import type { TabletId } from '../cluster/view.ts';

/**
 * The tablets to go on with: `followed`, but `newest` wherever one of those is lost. That takes along all that share slots with
 * its replacements. All lists are in order of slots.
 */
export function replaceLost(
  followed: readonly TabletSpan[],
  newest: readonly TabletSpan[],
  isLost: (tablet: TabletId) => boolean,
): TabletSpan[] {
  const newestEnds = new Set(newest.map(({ slotLast }) => slotLast));
  const result: TabletSpan[] = [];
  let from = 0;
  for (const { slotLast: to } of followed.filter(({ slotLast }) => newestEnds.has(slotLast))) {
    const isWithin = ({ slotFirst }: TabletSpan): boolean => from <= slotFirst && slotFirst <= to;
    const own = followed.filter(isWithin);
    const other = newest.filter(isWithin);
    result.push(...(own.some(({ id }) => isLost(id)) && highestId(other) >= highestId(own) ? other : own));
    from = to + 1;
  }
  return result;
}

/** Ids ascend, so of two lists for the same slots the later one has the higher. */
export function highestId(tablets: readonly TabletSpan[]): TabletId {
  return Math.max(...tablets.map(({ id }) => id));
}

/** Undoes `sectionsOf`. */
export function joinSections(sections: readonly TabletSpan[]): TabletSpan[] {
  const tablets = new Map<TabletId, TabletSpan>();
  for (const section of sections) {
    const { id, slotFirst, slotLast } = section;
    const before = tablets.get(id);
    tablets.set(id, before ? { ...before, slotLast, sections: [...(before.sections ?? []), slotFirst] } : section);
  }
  return [...tablets.values()];
}
