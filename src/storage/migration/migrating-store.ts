/**
 * A store during its migration: the sorted files, and below them the old file, which is only read (docs/internals/migration.md).
 *
 * Invariants:
 *  1. What the sorted files have of a key counts. Otherwise the old file does, from the cursor on and unless the key is marked.
 *  2. A deletion and its mark are one write. Nobody else writes marks, and they are removed only once the cursor is at the end.
 *  3. Each write stores the progress. The cursor in memory may be ahead of the stored one where there was nothing to copy: no unmarked
 *     deletion lies between them.
 *  4. Copying changes no answer. Copies count only once they have been checked in the old file and read back, and the cursor passes
 *     them in the same write.
 *  5. A damaged value that the cursor has passed stays an error until its key is written or deleted.
 */
import { assert } from '../../base/assert.ts';
import { threshold } from '../../base/thresholds.ts';
import { DamagedError, StoreFullError } from '../errors.ts';
import { setOf } from '../lsm/key-ranges.ts';
import type { LsmStore } from '../lsm/lsm-store.ts';
import {
  type ByteKey,
  type KeyRange,
  type MayRest,
  type OrderedStore,
  rangeOfKey,
  type ScrubbedPart,
  type StoreChange,
  storeChange,
  type Visitor,
} from '../ordered-store.ts';
import { collectChanges } from '../overlay/collect-changes.ts';
import { gapsOf } from '../overlay/range-set.ts';
import { TableChanges } from '../overlay/table-changes.ts';
import { isMark, MARKS, markEntries, marksFor, unlessDamaged } from './marks.ts';
import { OldKeys } from './old-keys.ts';
import type { OldStore } from './old-store.ts';
import { END, type Progress, progressRecord, readProgress } from './progress.ts';

/** About 5 ms of the serving thread. An entry costs about as much as so many bytes of its value. */
const TURN_BYTES = threshold('storage.migration-turn-bytes', 2 * 1024 * 1024, 1_024);
const ENTRY_COST_BYTES = 1_024;
/** Bounds the memory of a step, and the time for which flushes wait. */
const STEP_KEYS = threshold('storage.migration-step-keys', 40_000, 8);
/** On a full disk, so many deletions are tried at a time. */
const DELETIONS_A_STEP = 4_096;
/** About 2 ms of the serving thread. */
const LOOKUPS_A_TURN = 200;
/** What is left to copy counts as nothing, beside an old file that is so many times larger, and within the store's reserve. */
const LAST_PART = 100;
const LAST_BYTES_MAX = 8 * 1024 * 1024;
/** With so many, the old file is given up as a whole, as it is when it is opened. */
const DAMAGED_KEYS_MAX = 1_000;
/** The migration's own keys, which nobody else sees or deletes. */
const OWN = [setOf([MARKS, rangeOfKey(END)])];

type Trailer = readonly (readonly [ByteKey, Uint8Array | null])[];

/** What a write changes in memory. */
interface Effect {
  readonly progress: Progress;
  readonly deleted: readonly KeyRange[];
}

export class MigratingStore implements OrderedStore {
  readonly damaged: readonly KeyRange[];
  readonly isUnchecked: boolean;
  readonly deletesRanges = true;
  readonly sorted: LsmStore;
  readonly #keys: OldKeys;
  readonly #nextTurn: () => Promise<void>;
  /** Of the write under way. Reads see that write before it resolves, and so have to look whether it is there. */
  #pending: Effect | null = null;

  /** Throws `DamagedError` when the old file is not the one that `progress` is about. */
  constructor(sorted: LsmStore, file: OldStore | null, progress: Progress, nextTurn: () => Promise<void>) {
    if (progress.cursor !== END && file?.entryCount !== progress.total)
      throw new DamagedError(
        `the file that it was being migrated from ${file === null ? 'is missing' : 'has changed'}`,
      );
    this.sorted = sorted;
    this.#keys = new OldKeys(sorted, file, progress);
    this.#nextTurn = nextTurn;
    this.isUnchecked = sorted.isUnchecked;
    const inOld = file?.damaged.filter(({ lo }) => this.#isOnlyOld(lo)) ?? [];
    // A node that has no peers does not start with known damage, so what an earlier life has found is left to the scrub.
    this.damaged = this.isUnchecked ? inOld : [...this.#damageOf(sorted.damaged, { lo: '', hi: END }), ...inOld];
  }

  get progress(): Progress {
    return this.#old.progress;
  }

  /** Null once it has been given up. */
  get file(): OldStore | null {
    return this.#keys.file;
  }

  get #old(): OldKeys {
    const pending = this.#pending;
    if (pending !== null && readProgress(this.sorted)?.writes === pending.progress.writes) {
      this.#keys.progress = pending.progress;
      this.#keys.delete(pending.deleted);
      this.#pending = null;
    }
    return this.#keys;
  }

  get(key: ByteKey): Buffer | undefined {
    return this.sorted.get(key) ?? this.#old.get(key);
  }

  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    const old = this.#old;
    let left = { lo, hi };
    let goesOn = true;
    for (const part of gapsOf(OWN, lo, hi, reverse)) {
      this.sorted.scan(part.lo, part.hi, reverse, (key, value) => {
        const [below, above] = [
          { lo: left.lo, hi: key },
          { lo: `${key}\0`, hi: left.hi },
        ];
        left = reverse ? below : above;
        goesOn = old.scan(reverse ? above : below, reverse, visit) && visit(key, value);
        return goesOn;
      });
      if (!goesOn) return;
    }
    old.scan(left, reverse, visit);
  }

  firstKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined {
    let first: ByteKey | undefined;
    for (const part of gapsOf(OWN, lo, hi)) first ??= this.sorted.firstKey(part.lo, part.hi);
    return this.#old.firstKey({ lo, hi: first ?? hi }) ?? first;
  }

  count(lo: ByteKey, hi: ByteKey): number {
    let count = 0;
    for (const piece of this.#piecesOf(lo, hi)) count += this.#countIn(piece);
    return count;
  }

  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    let left = index;
    for (const piece of this.#piecesOf(lo, hi)) {
      const found = this.#keyIn(piece, left);
      if (found !== undefined) return found;
      left -= this.#countIn(piece);
    }
    return undefined;
  }

  /** A stream or a queue is in the sorted files up to the cursor and from its first new entry on, and between them in the old file. */
  *#piecesOf(lo: ByteKey, hi: ByteKey): Generator<KeyRange> {
    const { cursor } = this.progress;
    if (lo >= hi) return;
    if (hi > MARKS.lo || hi <= cursor) return yield { lo, hi };
    if (lo < cursor) yield { lo, hi: cursor };
    const from = lo < cursor ? cursor : lo;
    const firstNew = this.sorted.firstKey(from, hi);
    yield* this.#old.partsOf({ lo: from, hi: firstNew ?? hi });
    if (firstNew !== undefined) yield { lo: firstNew, hi };
  }

  #countIn({ lo, hi }: KeyRange): number {
    const only = this.#onlyStoreOf({ lo, hi });
    if (only !== null) return only.count(lo, hi);
    let count = 0;
    this.scan(lo, hi, false, () => ++count > 0);
    return count;
  }

  #keyIn({ lo, hi }: KeyRange, index: number): ByteKey | undefined {
    const only = this.#onlyStoreOf({ lo, hi });
    if (only !== null) return only.keyAt(lo, hi, index);
    let found: ByteKey | undefined;
    let left = index;
    this.scan(lo, hi, false, (key) => {
      if (left-- === 0) found = key;
      return found === undefined;
    });
    return found;
  }

  /** Each of the two counts faster than a scan of both. */
  #onlyStoreOf(range: KeyRange): OrderedStore | null {
    const old = this.#old;
    if (range.hi > MARKS.lo) return null;
    if (old.firstKey(range) === undefined) return this.sorted;
    return this.sorted.firstKey(range.lo, range.hi) === undefined && old.isUntouched(range) ? old.file : null;
  }

  async write(
    ranges: readonly KeyRange[],
    entries: Iterable<StoreChange>,
    trailer: Trailer,
    inSteps = false,
    mayRest?: MayRest,
  ): Promise<void> {
    const changes = await collectChanges(entries, this.#nextTurn);
    const all = changes.concat(trailer.map(([key, value]) => storeChange(key, value)));
    const visible = ranges.flatMap(({ lo, hi }) => [...gapsOf(OWN, lo, hi)]);
    try {
      await this.#change(visible, entries instanceof TableChanges ? entries : changes, trailer, all, mayRest);
    } catch (error) {
      if (inSteps && error instanceof StoreFullError) await this.#deleteOnly(visible, changes);
      throw error;
    }
  }

  /** The caller tries again and again, so what is gone already is left out. */
  async #deleteOnly(ranges: readonly KeyRange[], changes: readonly StoreChange[]): Promise<void> {
    const hasKeys = ({ lo, hi }: KeyRange): boolean => this.firstKey(lo, hi) !== undefined;
    const deleted = ranges.filter(hasKeys);
    if (deleted.length > 0) await this.#change(deleted, [], [], []);
    let some: StoreChange[] = [];
    for (const [at, change] of changes.entries()) {
      if (at % LOOKUPS_A_TURN === 0) await this.#nextTurn();
      if (change.source === null && hasKeys(rangeOfKey(change.key))) some.push(change);
      if (some.length === 0 || (some.length < DELETIONS_A_STEP && at < changes.length - 1)) continue;
      await this.#change([], some, [], some);
      some = [];
    }
  }

  /** `all` are the changes of `entries` and `trailer`. */
  async #change(
    ranges: readonly KeyRange[],
    entries: Iterable<StoreChange>,
    trailer: Trailer,
    all: readonly StoreChange[],
    mayRest?: MayRest,
  ): Promise<void> {
    const old = this.#old;
    const { file, progress } = old;
    const deleted = ranges.flatMap((range) => [...old.partsOf(range)]);
    for (const [at, { key, source }] of all.entries()) {
      assert(!isMark(key) && key !== END, 'only the migration writes its marks and its progress');
      if (source === null) deleted.push(...old.partsOf(rangeOfKey(key)));
      if (at % DELETIONS_A_STEP === DELETIONS_A_STEP - 1) await this.#nextTurn();
    }
    deleted.sort((a, b) => (a.lo < b.lo ? -1 : 1));
    const marks = file === null ? { keys: [], ranges: [] } : await marksFor(deleted, file, this.#nextTurn);
    assert(marks.keys.length + marks.ranges.length === 0 || progress.cursor !== END, 'no mark is made after the end');
    const damaged = stillDamaged(progress.damaged, ranges, all);
    const effect = { progress: { ...progress, damaged, writes: progress.writes + 1 }, deleted: marks.ranges };
    const last = [...trailer, ...markEntries(marks, effect.progress.writes), progressRecord(effect.progress)];
    if (marks.ranges.length > 0 || damaged.length < progress.damaged.length) this.#pending = effect;
    try {
      await this.sorted.write(ranges, entries, last, false, mayRest);
    } finally {
      this.#pending = null;
    }
    old.progress = effect.progress;
    old.delete(effect.deleted);
  }

  /**
   * Moves the cursor on within a part of the old file that has been checked, if that leaves `spared_bytes` of the disk. Not during a
   * write. Rejects with a bare `DamagedError` when the old file cannot be believed.
   */
  async copy(checked: ScrubbedPart, spared_bytes: number): Promise<void> {
    const old = this.#old;
    const { file, progress } = old;
    assert(file !== null && progress.cursor !== END, 'there is something left to copy');
    const end = checked.next ?? END;
    // LMDB's `keyAt` passes all of its entries before it looks at the end, and so may read pages that nobody has checked.
    const inPart = file.count(progress.cursor, end);
    const hi = inPart > STEP_KEYS.value ? file.keyAt(progress.cursor, end, STEP_KEYS.value) : end;
    const range = { lo: progress.cursor, hi: hi ?? end };
    const passed = progress.passed + Math.min(inPart, STEP_KEYS.value);
    const found = checked.damaged
      .map(({ lo }) => lo)
      .filter((key) => range.lo <= key && key < range.hi && this.#isOnlyOld(key));
    const damaged = [...progress.damaged, ...found];
    if (Math.max(damaged.length, checked.damaged.length) >= DAMAGED_KEYS_MAX)
      throw new DamagedError('more than 1,000 values are damaged');
    // A check in parts cannot tell that a page is an older version of itself.
    if (range.hi === END && file.isUnchecked && passed !== progress.total)
      throw new DamagedError(`it holds ${passed} entries instead of ${progress.total}`);
    const sound = [...gapsOf([setOf(checked.damaged)], range.lo, range.hi)];
    const copies: StoreChange[] = [];
    await this.#walkOld(sound, (key, value) => {
      if (this.sorted.get(key) === undefined) copies.push(storeChange(key, value));
    });
    const moved = { ...progress, cursor: range.hi, passed, damaged };
    if (copies.length > 0) await this.#storeCopies(copies, moved, spared_bytes);
    old.progress = moved;
  }

  /**
   * They are read back, because a fault in writing would hit all replicas alike. The end gives the whole old file back, so a migration
   * that can reach it spares nothing, and its last bit may use the store's reserve.
   */
  async #storeCopies(copies: readonly StoreChange[], moved: Progress, spared_bytes: number): Promise<void> {
    const file = this.file as OldStore;
    const record = progressRecord(moved);
    const bytes = copies.reduce((sum, { key, to }) => sum + key.length + to, spared_bytes);
    const free_bytes = await this.freeBytes();
    if (bytes <= free_bytes) return this.sorted.writeChecked(copies, [record], this.#nextTurn);
    const left_bytes = await file.estimateBytes([...this.#old.partsOf({ lo: '', hi: END })]);
    if (left_bytes > Math.max(free_bytes, Math.min(file.sizeBytes() / LAST_PART, LAST_BYTES_MAX)))
      throw new StoreFullError('that is being migrated', bytes);
    const trailer = copies.map(({ key, source }) => [key, source] as const);
    return this.sorted.writeChecked([], [...trailer, record], this.#nextTurn);
  }

  async #walkOld(ranges: readonly KeyRange[], visit: (key: ByteKey, value: Buffer) => void): Promise<void> {
    for (let { lo, hi } of ranges) {
      for (let isDone = false; !isDone; await this.#nextTurn()) {
        let cost = 0;
        isDone = this.#old.scan({ lo, hi }, false, (key, value) => {
          visit(key, value);
          cost += ENTRY_COST_BYTES + value.length;
          if (cost < TURN_BYTES.value) return true;
          lo = `${key}\0`;
          return false;
        });
      }
    }
  }

  /** Stores that all is copied, and closes the old file, which may then be removed. Not during a write. */
  async giveUpFile(): Promise<void> {
    const { file, progress } = this.#old;
    assert(progress.cursor === END, 'the old file is needed until all of it is copied');
    await this.sorted.write([MARKS], [], [progressRecord(progress)]);
    this.#keys.file = null;
    await file?.close();
  }

  /** For a key of the old file. What cannot be read may not hide it. */
  #isOnlyOld(key: ByteKey): boolean {
    return unlessDamaged(() => this.#old.counts(key) && this.sorted.get(key) === undefined, true);
  }

  /** Of the sorted files. The old file is checked as it is copied. */
  async scrub(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    const part = await this.sorted.scrub(from, bytes);
    return { ...part, damaged: this.#damageOf(part.damaged, { lo: from, hi: part.next ?? END }) };
  }

  watchDamage(listener: (range: KeyRange) => void): void {
    this.sorted.watchDamage(listener);
  }

  /** In terms of the keys that others see, and with the damaged values that the cursor has passed `within` a range. */
  #damageOf(inSorted: readonly KeyRange[], within: KeyRange): KeyRange[] {
    const old = this.#old;
    const ranges = inSorted.flatMap((range) => [...gapsOf(OWN, range.lo, range.hi), ...old.hiddenBy(range)]);
    return [...ranges, ...old.damagedIn(within).map(rangeOfKey)];
  }

  /** A key that has been overwritten counts twice until the cursor has passed it. */
  async estimateBytes(ranges: readonly KeyRange[]): Promise<number> {
    const old = this.#old;
    const inOld = ranges.flatMap((range) => {
      const [[first], [last]] = [old.partsOf(range), old.partsOf(range, true)];
      return first === undefined || last === undefined ? [] : [{ lo: first.lo, hi: last.hi }];
    });
    const oldBytes = inOld.length === 0 ? 0 : await old.file?.estimateBytes(inOld);
    return (oldBytes ?? 0) + (await this.sorted.estimateBytes(ranges));
  }

  freeBytes(): Promise<number> {
    return this.sorted.freeBytes();
  }

  wantRoom(isWanted: boolean): void {
    this.sorted.wantRoom(isWanted);
  }

  setWriteLag(lag_ms: number): void {
    this.sorted.setWriteLag(lag_ms);
  }

  sizeBytes(): number {
    return this.sorted.sizeBytes() + (this.file?.sizeBytes() ?? 0);
  }

  async close(): Promise<void> {
    await this.sorted.close();
    await this.file?.close();
  }
}

function stillDamaged(
  damaged: readonly ByteKey[],
  ranges: readonly KeyRange[],
  changes: readonly StoreChange[],
): readonly ByteKey[] {
  if (damaged.length === 0) return damaged;
  const deleted = setOf(ranges);
  const left = new Set(damaged.filter((key) => !deleted.has(key)));
  for (const { key } of changes) left.delete(key);
  return [...left];
}
