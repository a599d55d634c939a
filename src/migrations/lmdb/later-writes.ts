/**
 * Release 0.5 served while it migrated, and never changed the LMDB file meanwhile. It put new values into the sorted files, and there
 * also a mark for each key of the LMDB file that it deleted:
 *
 *   fffffffc | key               nothing                             the key is deleted
 *   fffffffd | number of write   JSON: a list of { lo, hi }          the keys of these ranges are deleted
 */
import { DamagedError, StoreDamagedError } from '../../storage/errors.ts';
import { type ByteKey, KEY_BYTES_MAX, type KeyRange, type OrderedStore } from '../../storage/ordered-store.ts';
import { RangeSet } from '../../storage/overlay/range-set.ts';

const KEY_MARKS = '\xff\xff\xff\xfc';
const RANGE_MARKS = '\xff\xff\xff\xfd';
export const MARKS: KeyRange = { lo: KEY_MARKS, hi: '\xff\xff\xff\xfe' };

/** `unknown`: the key's mark is damaged, so its old value may have been deleted. */
export type Fate = 'current' | 'replaced' | 'unknown';

export class LaterWrites {
  readonly #sorted: OrderedStore;
  readonly #deleted = new RangeSet();

  /** Throws a bare `DamagedError` when it is not known which ranges are deleted. */
  constructor(sorted: OrderedStore) {
    this.#sorted = sorted;
    try {
      sorted.scan(RANGE_MARKS, MARKS.hi, false, (_, value) => {
        for (const { lo, hi } of JSON.parse(String(value)) as KeyRange[]) this.#deleted.add(lo, hi);
        return true;
      });
    } catch (error) {
      throw error instanceof DamagedError ? new DamagedError('the marks of its migration are damaged') : error;
    }
  }

  /** Of a key of the LMDB file. Where the sorted files are damaged, a copy on top would make an older value current. */
  fateOf(key: ByteKey): Fate {
    if (this.#deleted.has(key) || this.#has(key) !== false) return 'replaced';
    const mark = KEY_MARKS + key;
    const isMarked = mark.length <= KEY_BYTES_MAX && this.#has(mark);
    if (isMarked === null) return 'unknown';
    return isMarked ? 'replaced' : 'current';
  }

  /** Null where the sorted files are damaged. */
  #has(key: ByteKey): boolean | null {
    try {
      return this.#sorted.get(key) !== undefined;
    } catch (error) {
      if (error instanceof StoreDamagedError) return null;
      throw error;
    }
  }
}
