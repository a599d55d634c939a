/**
 * Databases 1 to 15. Each is a single slot, so its keys can be used together as on a single Redis server: that is what
 * programs that call SELECT expect. Database 0 is spread over all slots.
 *
 * Such a slot is numbered SLOT_COUNT above its home slot, whose tablet stores it (key-layout.ts) and by which it is
 * routed. To everything else in the door it is a slot like any other. The homes are part of the stored format.
 *
 * These are the physical databases. Clients know them by the same numbers until SWAPDB is used (database-map.ts).
 */
import { SLOT_COUNT } from '../../../cluster/view.ts';

export const DATABASE_COUNT = 16;
const SPACING = SLOT_COUNT / DATABASE_COUNT;

/** A tablet's slots, or the slot of a database. */
export interface SlotRange {
  readonly first: number;
  readonly last: number;
}

export const isDatabaseSlot = (slot: number): boolean => slot >= SLOT_COUNT;
export const homeSlot = (slot: number): number => slot % SLOT_COUNT;
/** `database` is above 0. */
export const slotOfDatabase = (database: number): number => SLOT_COUNT + database * SPACING;
export const databaseOf = (slot: number): number => (isDatabaseSlot(slot) ? homeSlot(slot) / SPACING : 0);

const DATABASE_SLOTS = Array.from({ length: DATABASE_COUNT - 1 }, (_, index) => slotOfDatabase(index + 1));

/** The slots of the databases that are at home in first..last. */
export function databaseSlotsIn(first: number, last: number): number[] {
  return DATABASE_SLOTS.filter((slot) => first <= homeSlot(slot) && homeSlot(slot) <= last);
}
