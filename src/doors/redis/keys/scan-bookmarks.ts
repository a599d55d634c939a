/**
 * The keys at which scans of large slots go on, by the number that their cursors carry (execution/scan.ts). They are only names, so
 * they stay true whatever happens to the data. One table serves a door.
 *
 *   number = term * 2^24 + how many the slot has had in that term
 *
 * Invariant: no number of a slot is given out twice, by any node, since a slot has one leader in a term and its terms only rise. So a
 * cursor finds its own bookmark or none.
 */

import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import { DoorCache } from '../../common/door-cache.ts';
import { POSITION_BITS } from './scan-hash.ts';

/** Two for each scan that is under way, and what others have left. */
const BOOKMARKS_MAX = threshold('redis.scanBookmarks', 2_048, 1);
const BOOKMARK_BYTES = 80;
const NUMBERS_PER_TERM = 2 ** 24;
const TERMS = 2 ** POSITION_BITS / NUMBERS_PER_TERM;
/** Parts grow towards this size as a term's numbers are used, so that those last for 8 billion keys. */
const LAST_PART_KEYS = 1_024;

export interface Bookmark {
  readonly from: ByteKey;
  /** The number of the scan's bookmark before this one. */
  readonly previous: number | undefined;
}

export class ScanBookmarks {
  readonly #marks = new DoorCache<number, Bookmark>({ entries_max: BOOKMARKS_MAX.value });
  /** By slot. */
  readonly #given = new Map<number, { readonly term: number; readonly count: number }>();

  /** The scan has got this far, so its bookmark before goes. This one stays, since the step may be repeated. */
  use(slot: number, number: number): ByteKey | undefined {
    const mark = this.#marks.get(nameOf(slot, number));
    if (mark?.previous !== undefined) this.#marks.delete(nameOf(slot, mark.previous));
    return mark?.from;
  }

  /** A replica that reads without leading has the term 0. */
  hasNumber(slot: number, term: number): boolean {
    return term > 0 && term < TERMS && this.#count(slot, term) < NUMBERS_PER_TERM;
  }

  partKeys_min(slot: number, term: number): number {
    return Math.floor((LAST_PART_KEYS * this.#count(slot, term)) / NUMBERS_PER_TERM);
  }

  /** Returns its number. */
  add(slot: number, term: number, mark: Bookmark): number {
    assert(this.hasNumber(slot, term), 'a bookmark has a number of its own');
    const count = this.#count(slot, term);
    const number = term * NUMBERS_PER_TERM + count;
    this.#given.set(slot, { term, count: count + 1 });
    this.#marks.set(nameOf(slot, number), mark, BOOKMARK_BYTES + mark.from.length);
    return number;
  }

  #count(slot: number, term: number): number {
    const given = this.#given.get(slot);
    return given?.term === term ? given.count : 0;
  }
}

function nameOf(slot: number, number: number): number {
  return slot * 2 ** POSITION_BITS + number;
}
