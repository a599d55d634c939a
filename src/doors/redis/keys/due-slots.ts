/**
 * Where each slot's part of an index of moments (key-layout.ts) begins, so that a leader finds what is due without looking at the
 * other slots, or at entries that it has removed. It belongs to a `Transaction.lineage`, and is learned again with the next one.
 *
 * Invariant: no entry of a slot lies below its floor, and no floor before `soonest_ms`. Either costs one look if it is too low.
 */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import { COLD_READ, type Transaction } from '../../../tablet/operation.ts';
import type { TabletRange } from '../../common/background.ts';
import { type MomentIndex, momentOfKey, momentRangeEnd, momentRangeStart, slotOfKey } from './key-layout.ts';

const UNKNOWN = 0;
const NONE = Number.POSITIVE_INFINITY;

/** By the number of the key space. */
const byLineage = new WeakMap<object, DueSlots[]>();
const spaceOf = (entry: ByteKey): number => entry.charCodeAt(3);

/** After an entry was put into an index of moments. */
export function momentAdded({ lineage }: Transaction, entry: ByteKey): void {
  if (lineage !== undefined) byLineage.get(lineage)?.[spaceOf(entry)]?.lowerFloor(entry);
}

interface Look {
  readonly due: ByteKey[];
  /** The entry that has ended it, and the last slot that it has reached. */
  readonly floor: ByteKey | undefined;
  readonly last: number;
}

export class DueSlots {
  readonly lineage: object;
  readonly #index: MomentIndex;
  readonly #range: TabletRange;
  readonly #floors = new Map<number, ByteKey>();
  /** Those of the floors, from the first slot on. */
  readonly #moments_ms: Float64Array;
  #soonest_ms = UNKNOWN;
  #last = -1;

  constructor({ lineage = {} }: Transaction, index: MomentIndex, range: TabletRange) {
    this.lineage = lineage;
    this.#index = index;
    this.#range = range;
    this.#moments_ms = new Float64Array(range.slotLast - range.slotFirst + 1).fill(UNKNOWN);
    const spaces = byLineage.get(lineage) ?? [];
    spaces[spaceOf(momentRangeStart(index, range.slotFirst))] = this;
    byLineage.set(lineage, spaces);
  }

  get soonest_ms(): number {
    return this.#soonest_ms;
  }

  /**
   * The first due entries of the next slot that may have some; undefined when no slot has. The caller removes each, or gives it
   * back with `lowerFloor`.
   */
  take(transaction: Transaction, limit: number): ByteKey[] | undefined {
    const at = this.#nextDue(transaction.now_ms);
    if (at === undefined) return undefined;
    const { slotFirst } = this.#range;
    const { due, floor, last } = this.#look(transaction, at, limit);
    this.#floors.delete(slotFirst + at);
    this.#moments_ms.fill(NONE, at, last - slotFirst + 1);
    if (floor !== undefined) this.lowerFloor(floor);
    return due;
  }

  /** The first entries that `take` would give in at most as many calls. It asks the disk for all their slots before it throws `COLD_READ`. */
  peek(transaction: Transaction, limit: number): ByteKey[] {
    const { now_ms } = transaction;
    const { length } = this.#moments_ms;
    const entries: ByteKey[] = [];
    if (now_ms < this.#soonest_ms) return entries;
    let isCold = false;
    for (let step = 1, looks = 0; step <= length && looks < limit && entries.length < limit; step += 1) {
      const at = (this.#last + step) % length;
      if ((this.#moments_ms[at] as number) > now_ms) continue;
      looks += 1;
      try {
        const { due, floor, last } = this.#look(transaction, at, limit - entries.length);
        entries.push(...due);
        const lastPassed = floor !== undefined && momentOfKey(floor) <= now_ms ? last - 1 : last;
        step += Math.max(0, lastPassed - this.#range.slotFirst - at);
      } catch (error) {
        if (error !== COLD_READ) throw error;
        isCold = true;
      }
    }
    if (isCold) throw COLD_READ;
    return entries;
  }

  #look(transaction: Transaction, at: number, limit: number): Look {
    const { slotFirst, slotLast } = this.#range;
    const slot = slotFirst + at;
    const from = this.#floors.get(slot) ?? momentRangeStart(this.#index, slot);
    // The first look goes on to the next slot with entries, so those between cost nothing.
    let last = this.#moments_ms[at] === UNKNOWN ? slotLast : slot;
    let floor: ByteKey | undefined;
    const due: ByteKey[] = [];
    transaction.scan(from, momentRangeEnd(this.#index, last), false, (entry) => {
      if (slotOfKey(entry) === slot && due.length < limit && momentOfKey(entry) <= transaction.now_ms)
        return due.push(entry) > 0;
      floor = entry;
      last = slotOfKey(entry);
      return false;
    });
    return { due, floor, last };
  }

  lowerFloor(entry: ByteKey): void {
    const slot = slotOfKey(entry);
    const at = slot - this.#range.slotFirst;
    const moment_ms = momentOfKey(entry);
    const floor_ms = this.#moments_ms[at] as number;
    if (moment_ms > floor_ms || (moment_ms === floor_ms && entry >= (this.#floors.get(slot) ?? ''))) return;
    this.#moments_ms[at] = moment_ms;
    this.#soonest_ms = Math.min(this.#soonest_ms, moment_ms);
    this.#floors.set(slot, entry);
  }

  /** Slots take turns, so that a crowded one delays no other. */
  #nextDue(now_ms: number): number | undefined {
    if (now_ms < this.#soonest_ms) return undefined;
    const moments_ms = this.#moments_ms;
    let soonest_ms = NONE;
    for (let left = moments_ms.length, at = this.#last; left > 0; left -= 1) {
      at = at + 1 === moments_ms.length ? 0 : at + 1;
      soonest_ms = Math.min(soonest_ms, moments_ms[at] as number);
      if (soonest_ms > now_ms) continue;
      this.#last = at;
      return at;
    }
    this.#soonest_ms = soonest_ms;
    return undefined;
  }
}
