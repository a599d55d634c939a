/** What still counts of the old file: its unmarked keys from the cursor on, and below it those whose values were damaged. */
import { DamagedError, StoreDamagedError } from '../errors.ts';
import { RECORDS_FIRST } from '../lsm/layout.ts';
import { damagedFrom } from '../lsm/sorted-file.ts';
import { type ByteKey, common, type KeyRange, type OrderedStore, rangeOfKey, type Visitor } from '../ordered-store.ts';
import { gapsOf, RangeSet } from '../overlay/range-set.ts';
import { decodeRanges, KEY_MARKS, markedBy, markOf, RANGE_KEYS_MIN, RANGE_MARKS, unlessDamaged } from './marks.ts';
import type { OldStore } from './old-store.ts';
import { END, type Progress } from './progress.ts';

export class OldKeys {
  progress: Progress;
  /** Null once the cursor is at the end. */
  file: OldStore | null;
  readonly #sorted: OrderedStore;
  /** The marked ranges, and rows of marked keys that reads have passed: a queue's head stays cheap. The old file never changes. */
  readonly #deleted = new RangeSet();

  /** Throws `DamagedError` when it is not known which ranges or which records of replicas are deleted. */
  constructor(sorted: OrderedStore, file: OldStore | null, progress: Progress) {
    this.progress = progress;
    this.file = file;
    this.#sorted = sorted;
    try {
      sorted.scan(RANGE_MARKS.lo, RANGE_MARKS.hi, false, (_, value) => {
        this.delete(decodeRanges(value));
        return true;
      });
      sorted.scan(KEY_MARKS.lo + RECORDS_FIRST, KEY_MARKS.hi, false, () => true);
    } catch (error) {
      throw error instanceof DamagedError ? new DamagedError('the marks of its migration are damaged') : error;
    }
  }

  /** Their marks are durable. */
  delete(ranges: readonly KeyRange[]): void {
    for (const { lo, hi } of ranges) if (hi > this.progress.cursor) this.#deleted.add(lo, hi);
  }

  /** The parts of a range in which the old file may count. */
  partsOf({ lo, hi }: KeyRange, reverse = false): Iterable<KeyRange> {
    const { cursor } = this.progress;
    return hi <= cursor || lo >= END
      ? []
      : gapsOf([this.#deleted], lo > cursor ? lo : cursor, hi < END ? hi : END, reverse);
  }

  /** For a key of the old file. */
  counts(key: ByteKey): boolean {
    return key >= this.progress.cursor && !this.#deleted.has(key) && !this.#isMarked(key);
  }

  /** Whether a range is just what the old file has there. */
  isUntouched({ lo, hi }: KeyRange): boolean {
    if (lo < this.progress.cursor || this.#deleted.overlaps(lo, hi)) return false;
    return this.#sorted.firstKey(KEY_MARKS.lo + lo, KEY_MARKS.lo + hi) === undefined;
  }

  damagedIn({ lo, hi }: KeyRange): readonly ByteKey[] {
    const { damaged } = this.progress;
    return damaged.length === 0 ? damaged : damaged.filter((key) => lo <= key && key < hi);
  }

  /** The keys that cannot be read when these marks cannot. */
  hiddenBy(damage: KeyRange): KeyRange[] {
    const marks = common(damage, KEY_MARKS);
    return marks === null ? [] : [...this.partsOf(markedBy(marks))].filter((part) => this.firstKey(part) !== undefined);
  }

  get(key: ByteKey): Buffer | undefined {
    if (this.progress.damaged.includes(key)) throw damagedValue(key);
    try {
      if (!this.counts(key)) return undefined;
    } catch (error) {
      // Whether a key is marked does not matter when the old file lacks it.
      if (error instanceof StoreDamagedError && this.file?.firstKey(key, `${key}\0`) === undefined) return undefined;
      throw error;
    }
    return this.file?.get(key);
  }

  /** False when the visitor has ended it. */
  scan(range: KeyRange, reverse: boolean, visit: Visitor): boolean {
    const damaged = this.damagedIn(range).at(reverse ? -1 : 0);
    if (damaged !== undefined && !reverse) throw damagedValue(damaged);
    for (const part of this.partsOf(range, reverse)) if (!this.#scanPart(part, reverse, visit)) return false;
    if (damaged !== undefined) throw damagedValue(damaged);
    return true;
  }

  firstKey(range: KeyRange): ByteKey | undefined {
    const [damaged] = this.damagedIn(range);
    if (damaged !== undefined) return damaged;
    for (const { lo, hi } of this.partsOf(range)) {
      let key = this.file?.firstKey(lo, hi);
      let passed = 0;
      for (; key !== undefined && this.#isKnownAsMarked(key); passed += 1) key = this.file?.firstKey(`${key}\0`, hi);
      if (passed >= RANGE_KEYS_MIN.value) this.#deleted.add(lo, key ?? hi);
      if (key !== undefined) return key;
    }
    return undefined;
  }

  #scanPart(part: KeyRange, reverse: boolean, visit: Visitor): boolean {
    let last: ByteKey | null = null;
    let passed = 0;
    let goesOn = true;
    const left = (): KeyRange => {
      if (last === null) return part;
      return reverse ? { lo: part.lo, hi: last } : { lo: `${last}\0`, hi: part.hi };
    };
    const before = (key: ByteKey): KeyRange => (reverse ? { ...left(), lo: `${key}\0` } : { ...left(), hi: key });
    try {
      this.file?.scan(part.lo, part.hi, reverse, (key, value) => {
        if (this.#isMarked(key)) return ++passed > 0;
        if (passed >= RANGE_KEYS_MIN.value) this.delete([before(key)]);
        passed = 0;
        last = key;
        goesOn = visit(key, value);
        return goesOn;
      });
    } catch (error) {
      // The old file refuses a damaged value before its mark can be looked at.
      const key = error instanceof StoreDamagedError ? damagedFrom(error) : null;
      if (key === null || common(left(), rangeOfKey(key)) === null || !this.#isKnownAsMarked(key)) throw error;
      this.delete([rangeOfKey(key)]);
      return this.scan(left(), reverse, visit);
    }
    if (passed >= RANGE_KEYS_MIN.value) this.delete([left()]);
    return goesOn;
  }

  #isMarked(key: ByteKey): boolean {
    const mark = markOf(key);
    return mark !== null && this.#sorted.get(mark) !== undefined;
  }

  #isKnownAsMarked(key: ByteKey): boolean {
    return unlessDamaged(() => this.#isMarked(key), false);
  }
}

function damagedValue(key: ByteKey): StoreDamagedError {
  const hex = Buffer.from(key, 'latin1').toString('hex');
  return new StoreDamagedError('that was migrated', hex, `${hex}00`, 'a value had a wrong checksum');
}
