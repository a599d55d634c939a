/**
 * Which section (cluster/view.ts) has a slot: looked up for every operation, made anew when tablets or their sections change. To this door a
 * section is what a tablet is to others: no command spans two.
 */
import { slotsOf } from '../../../cluster/placement/spread.ts';
import {
  type ClusterView,
  hasSameTablets,
  type Router,
  SLOT_COUNT,
  type SlotSpan,
  sectionsOf,
  type TabletId,
} from '../../../cluster/view.ts';

export interface Section extends SlotSpan {
  /** Of its tablet. */
  readonly id: TabletId;
  /** The first slot of the tablet that had its slots when the cluster was formed. That never changes. */
  readonly root: number;
  /** It has all the slots of that one. */
  readonly isUndivided: boolean;
}

export class TabletSlots {
  readonly #router: Router;
  readonly #indexes = new Int16Array(SLOT_COUNT).fill(-1);
  #sections: readonly Section[] = [];
  #view: ClusterView | undefined;

  constructor(router: Router) {
    this.#router = router;
  }

  /** In order of slots; empty before the cluster is formed. */
  get sections(): readonly Section[] {
    const view = this.#router.view();
    const before = this.#view;
    if (before === view) return this.#sections;
    this.#view = view;
    // Leaders change more often than slots do.
    if (before === undefined || !hasSameSections(before, view)) this.#make(view);
    return this.#sections;
  }

  /** Undefined while the view has no tablet for the slot. */
  sectionOf(slot: number): Section | undefined {
    return this.sections[this.#indexes[slot] as number];
  }

  /** The first slot of the section that has this one. */
  firstSlot(slot: number): number {
    return this.sectionOf(slot)?.slotFirst ?? slot;
  }

  rootOf(slot: number): number {
    return this.sectionOf(slot)?.root ?? slot;
  }

  #make({ tablets, formedTablets = 0 }: ClusterView): void {
    const roots =
      formedTablets === 0 ? tablets : Array.from({ length: formedTablets }, (_, i) => slotsOf(i, formedTablets));
    let at = 0;
    this.#sections = tablets.flatMap(sectionsOf).map(({ id, slotFirst, slotLast }) => {
      while ((roots[at] as SlotSpan).slotLast < slotFirst) at += 1;
      const root = roots[at] as SlotSpan;
      const isUndivided = root.slotFirst === slotFirst && root.slotLast === slotLast;
      return { id, slotFirst, slotLast, root: root.slotFirst, isUndivided };
    });
    this.#indexes.fill(-1);
    for (const [index, { slotFirst, slotLast }] of this.#sections.entries())
      this.#indexes.fill(index, slotFirst, slotLast + 1);
  }
}

/** A standby takes the sections and the roots of its primary while its tablets stay. */
function hasSameSections(a: ClusterView, b: ClusterView): boolean {
  if (a.formedTablets !== b.formedTablets || !hasSameTablets(a, b)) return false;
  return a.tablets.every(({ sections }, at) => sections?.join() === b.tablets[at]?.sections?.join());
}
