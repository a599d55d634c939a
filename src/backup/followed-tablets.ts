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
function highestId(tablets: readonly TabletSpan[]): TabletId {
  return Math.max(...tablets.map(({ id }) => id));
}

/**
 * Whether splits and merges can have made `now` of `saved`. A cluster whose disks were all put back may never have had those
 * tablets, and may have given their ids to others.
 */
export function canLeadTo(saved: readonly TabletSpan[], now: readonly TabletSpan[]): boolean {
  const isRelated = (a: TabletSpan, b: TabletSpan): boolean =>
    a.id === b.id || (a.slotFirst <= b.slotLast && b.slotFirst <= a.slotLast);
  return saved.every((old) => now.every((each) => each.id > old.id || isSame(old, each) || !isRelated(old, each)));
}

export function isSame(a: TabletSpan, b: TabletSpan): boolean {
  return a.id === b.id && a.slotFirst === b.slotFirst && a.slotLast === b.slotLast;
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
