/**
 * A node's ordered key-value store below the overlay, which is made of sorted files (`lsm/`). It is
 * never the point of durability (that is the WAL) and may fall back to an earlier flush after a crash.
 */
import type { ColdReads } from './cold-reads.ts';

/**
 * Key bytes as a string with one char (0-255) per byte: `<` is then byte order, a Map finds it without hashing code of
 * our own, and building it from a socket buffer is one native call (`latin1Slice`). At most `KEY_BYTES_MAX` long.
 */
export type ByteKey = string;

/** Once the limit of LMDB. The stored forms of long keys are derived from it, so it cannot change. */
export const KEY_BYTES_MAX = 1_900;

/** The key becomes source[from, to), or is deleted when `source` is null. */
export interface StoreChange {
  readonly key: ByteKey;
  readonly source: Uint8Array | null;
  readonly from: number;
  readonly to: number;
}

export function storeChange(key: ByteKey, value: Uint8Array | null): StoreChange {
  return { key, source: value, from: 0, to: value === null ? 0 : value.length };
}

/** Returns false to end the scan. `value` belongs to the visitor. The visitor must not write to the store. */
export type Visitor = (key: ByteKey, value: Buffer) => boolean;

/** Finds keys without reading values, damaged ones included. */
export interface KeyFinder {
  /** The first key with lo <= key < hi. It may be one that was deleted and still takes room, or the first that damage hides. */
  firstKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined;
}

/**
 * The ascending ranges that somebody owns of `content`, or null when that is not known. Its seeks ascend, each range lies before the
 * seek that follows it, and those that need no seek lie before the first.
 */
export type RangesIn = (content: KeyFinder) => readonly KeyRange[] | null;

/** Stands at a key of an ascending walk. */
export interface KeySkipper {
  /** Passes up to `most` further keys before `end`, as far as that is cheaper than visiting them, and returns how many. */
  skip(most: number, end?: ByteKey): number;
}

/** More keys than any file has, and still a small integer for V8. */
export const SKIPPED_MAX = 2 ** 30 - 1;

export interface KeyWalker {
  /** As an ascending `scan`, but it reads no values. */
  walkKeys(lo: ByteKey, hi: ByteKey, visit: (key: ByteKey, rest: KeySkipper) => boolean): void;
}

/** Where a block was in its file, which its checksum includes. */
export interface BlockPlace {
  readonly position: number;
  readonly bytes: number;
  /** Of a block that is one value, and so lacks its key. */
  readonly key: ByteKey | null;
}

/** Some blocks of a run. */
export interface RunBlocks {
  /** The keys for which they count, ascending. */
  readonly shown: readonly KeyRange[];
  readonly salt: number;
  readonly blocks: readonly BlockPlace[];
  /** The blocks, one after the other. */
  readonly stored: Buffer;
}

/** The first part of a range. */
export interface Step {
  readonly end: ByteKey;
  /** What its blocks weigh, and their keys and values before compression. */
  readonly bytes: number;
  readonly rawBytes: number;
}

/** The store's blocks as they are on the disk, for slices (`slices/`). Both calls throw what reads throw. */
export interface BlockSource {
  /** A step of at most about `bytes`. Null when the first keys have to be scanned instead. */
  stepOf(range: KeyRange, bytes: number): Step | null;
  /** The blocks of ascending parts of one step, oldest run first and checked. What a deleted range hides is not read. */
  read(ranges: readonly KeyRange[]): RunBlocks[];
}

export interface OrderedStore extends KeyFinder {
  /** What was found damaged when the store was opened. Reading a key of it throws `DamagedError`. */
  readonly damaged: readonly KeyRange[];
  /** It was too large to be checked as it was opened, or reads failed then. */
  readonly isUnchecked: boolean;
  readonly keyWalker: KeyWalker;
  readonly coldReads: ColdReads;
  readonly blocks: BlockSource;
  /** The value, owned by the caller, or undefined. Throws `DamagedError`: what is there is not what was written. All reads may throw `StoreReadError`. */
  get(key: ByteKey): Buffer | undefined;
  /** Visits the entries with lo <= key < hi, ascending, or descending from hi when `reverse`. Throws `DamagedError`. */
  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void;
  /**
   * Removes `ranges`, then writes `entries` and `trailer`, all or nothing. Resolves when that is durable. Calls do not overlap.
   *
   * It never waits for room, and rejects with `StoreFullError`. With `inSteps` it first stores as many of the deletions as fit.
   */
  write(
    ranges: readonly KeyRange[],
    entries: Iterable<StoreChange>,
    trailer: readonly (readonly [ByteKey, Uint8Array | null])[],
    inSteps?: boolean,
    mayRest?: MayRest,
  ): Promise<void>;
  /**
   * As `write`: the ranges of these slices, which ascend, become just what the slices say. Rejects with `DamagedError`, and has then
   * changed nothing, when one of their blocks is wrong.
   */
  ingest(slices: readonly Buffer[], trailer: readonly (readonly [ByteKey, Uint8Array | null])[]): Promise<void>;
  /** What puts may take of the disk. */
  freeBytes(): Promise<number>;
  /** While the node is full, all that is deleted is to give its space back, whatever that costs. */
  wantRoom(isWanted: boolean): void;
  /** Changes of up to this age still wait for their write, so keys that had none for that long may be busy all the same. */
  setWriteLag(lag_ms: number): void;
  /** About what `compact` would give back. */
  garbageBytes(): number;
  /** Checks about `bytes` of the store from key `from` on; '' begins. */
  scrub(from: ByteKey, bytes: number): Promise<ScrubbedPart>;
  /** `listener` hears of ranges that the store's own background work could not read. Only `scrub` says whether they are damaged. */
  watchDamage(listener: (range: KeyRange) => void): void;
  /** Gives free room in the store back to the disk, while it is in use. Resolves when that is done. */
  compact(): Promise<void>;
  /** About the bytes of the keys and values in `ranges`, from a sample of bounded size. It works in short stretches, and never rejects. */
  estimateBytes(ranges: Iterable<KeyRange>): Promise<number>;
  /** What `rangesIn` makes of the store, found in short stretches. There may be ranges besides whose keys are all deleted. */
  findRanges(rangesIn: RangesIn): Promise<readonly KeyRange[] | null>;
  /** Bytes on disk, for metrics. */
  sizeBytes(): number;
  /** Of a store of sorted files: their bytes, without the reserve for a full disk, and the merges since it was opened. */
  readonly dataBytes?: number;
  readonly merges?: number;
  close(): Promise<void>;
}

export interface ScrubbedPart {
  /** Where the next part begins; null after the last one. */
  readonly next: ByteKey | null;
  readonly bytes: number;
  /** Where a checksum is wrong. */
  readonly damaged: readonly KeyRange[];
  /** Where a read has failed, which may pass. */
  readonly unread?: readonly KeyRange[];
}

/** Asked between the parts of a large `write`, with the changes written so far: whether it may pause for the sake of clients. */
export type MayRest = (written: number) => boolean;

export interface KeyRange {
  /** Inclusive. */
  readonly lo: ByteKey;
  /** Exclusive. */
  readonly hi: ByteKey;
}

export function rangeOfKey(key: ByteKey): KeyRange {
  return { lo: key, hi: `${key}\0` };
}

/** Null when they have no key in common. */
export function common(a: KeyRange, b: KeyRange): KeyRange | null {
  const { lo } = a.lo > b.lo ? a : b;
  const { hi } = a.hi < b.hi ? a : b;
  return lo < hi ? { lo, hi } : null;
}

/** A key that lies both in one of `some` and in one of `others`. */
export function commonKey(some: readonly KeyRange[], others: readonly KeyRange[]): ByteKey | undefined {
  for (const range of some) {
    for (const other of others) {
      const both = common(range, other);
      if (both !== null) return both.lo;
    }
  }
  return undefined;
}
