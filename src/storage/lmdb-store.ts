/**
 * The node's ordered store on LMDB (lmdb-js). LMDB has no checksums: values carry a CRC-32 of key and value in front, which is
 * checked at every read, and the file's pages are checked when it is opened, or later in parts (lmdb-store-check.ts).
 *
 * It is not the point of durability: with `overlappingSync` and `safeRestore` it opens, after any crash, at a transaction
 * that was flushed whole, possibly an earlier one than the last that was visible. The WAL replays from there.
 *
 * Rules that come from measurements: small transactions (transaction-size.ts; after a transaction of 20,000 every later one of
 * a single put cost 83 ms of CPU), and never `transactionSync` (it blocks the event loop on an fsync).
 *
 * Measured (2 cores, ext4, Node 20, 18-byte keys, 100-byte values, 100,000-300,000 keys, random): get 1.9 us (0.5 us when
 * absent), scan 1.4 us an entry and 3.5 us to begin, range delete 2 us a key. A put costs 1.4-2.5 us of the main thread; with
 * LMDB's thread 8-10 us of CPU in all in flushes of 1,000 to 10,000, 27-36 us in flushes of 64.
 */

import { chmodSync, closeSync, mkdirSync, openSync, readSync, statSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { type Database, open, type RootDatabase, type RootDatabaseOptions } from 'lmdb';
import { arrivalChecksumOf } from '../base/arrival-checksums.ts';
import { AssertionError, assert } from '../base/assert.ts';
import { copyBytes } from '../base/copy-bytes.ts';
import { combineCrc32 } from '../base/crc32-combine.ts';
import { collectChanges } from './collect-changes.ts';
import { DamagedError, StoreDamagedError, StoreFullError, StoreOpenError, StoreWriteError } from './errors.ts';
import { freeSpace, isPretendedFull } from './free-space.ts';
import { type Reading, readInBackground } from './lmdb-pages.ts';
import { checkPart, checkStoreFile, DAMAGED_KEYS_MAX, type StoreCheck } from './lmdb-store-check.ts';
import { bytesToLeave, RESERVE_BYTES, StoreRoom } from './lmdb-store-room.ts';
import { estimateRanges } from './lmdb-store-size.ts';
import {
  type ByteKey,
  KEY_BYTES_MAX,
  type KeyRange,
  type OrderedStore,
  type ScrubbedPart,
  STORE_TRANSACTION_BYTES,
  type StoreChange,
  storeChange,
  type Visitor,
  type WhenFull,
} from './ordered-store.ts';
import { TransactionSize } from './transaction-size.ts';
import { checksumOf, checksumOfKey } from './value-checksum.ts';

export interface LmdbStoreOptions {
  /** A folder that holds nothing else. */
  readonly path: string;
  /** Address space, not memory nor disk: the data file grows as needed up to this. */
  readonly mapBytes?: number;
  /** Resolves when the event loop has come round: large values are packed in parts. Default: does not wait. */
  readonly nextTurn?: () => Promise<void>;
  /** A monotonic clock, to tell a slow disk. Default: every disk counts as fast. */
  readonly now_ms?: () => number;
  /** A larger file is not checked when it is opened. Default: every one is. */
  readonly checkedBytesMax?: number;
  /** Called whenever a read, a write or a check has met what may be damage. */
  readonly suspectDamage?: () => void;
}

/** Reserved addresses, not memory. How much a store may ever hold. */
const MAP_BYTES = 1024 ** 4;
/** Kernels for small ARM machines give a process 256 or 512 GiB of addresses, and a limit may give less. */
const MAP_BYTES_MIN = 64 * 1024 ** 3;
const ENOMEM = 12;
const EIO = 5;
/** No key is below it. */
const LOWEST_KEY: ByteKey = '\0';
const CRC_BYTES = 4;
/** A transaction with more than this is put together in slices of it. New memory is slow: 1 to 2 ms for each. */
const SLICE_BYTES = 2 * 1024 * 1024;
export const FILE_NAME = 'data.mdb';
/** A change copies the pages from the root to its leaf, and may split two of them; the list of free pages takes some, too. */
const PAGES_SPLIT = 2;
const PAGES_BESIDE = 64;

/** Where LMDB's meta pages (data format 2) keep what is checked before the file is opened. */
const META_FLAGS_AT = 18;
const META_FLAG = 0x08;
const META_MAGIC_AT = 24;
const META_MAGIC = 0xbeefc0de;
const META_PAGE_BYTES_AT = 48;
const META_LAST_PAGE_AT = 144;
const META_PAGE_BYTES_MAX = 65_536;

/** Keys go in and come out as latin1 strings: one native call each, no Buffer per key. */
const keyEncoder = {
  writeKey(key: ByteKey, target: Buffer, start: number): number {
    return start + target.latin1Write(key, start, key.length);
  },
  readKey(source: Buffer, start: number, end: number): ByteKey {
    return source.latin1Slice(start, end);
  },
};

/** A buffer of which lmdb-js puts the part from `start` to `end`. */
type ValueBlock = Buffer & { start?: number; end?: number };

/**
 * What lmdb-js looks for on a database, and has no option for: a decoder that says that it copies is given the one buffer into which
 * all values are read, where a scan would otherwise make a new one for each. Ours leaves the copying to `#unpacked`.
 */
const SHARED_VALUES = { decoder: { decode: (bytes: Buffer) => bytes }, decoderCopies: true } as const;

/** A part of what `getStats` gives. */
interface TreeStats {
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

interface StoreStats extends TreeStats {
  /** The tree that lists free pages. */
  readonly free: TreeStats;
  readonly pageSize: number;
  readonly lastPageNumber: number;
  readonly treeDepth: number;
  readonly entryCount: number;
}

const META_PAGES = 2;

function freePageBytes(stats: StoreStats): number {
  const pagesOf = (tree: TreeStats): number => tree.treeBranchPageCount + tree.treeLeafPageCount + tree.overflowPages;
  return (stats.lastPageNumber + 1 - META_PAGES - pagesOf(stats) - pagesOf(stats.free)) * stats.pageSize;
}

/** Options that lmdb-js has and its type file leaves out. */
interface UntypedOptions {
  readonly safeRestore: boolean;
  readonly noReadAhead: boolean;
  readonly maxFreeSpaceToLoad: number;
  readonly maxFreeSpaceToRetain: number;
}

/** With the largest map that the process gets. */
function openMapped(path: string, settings: RootDatabaseOptions): RootDatabase<Buffer, ByteKey> {
  for (let mapSize = settings.mapSize ?? MAP_BYTES; ; mapSize /= 2) {
    try {
      return open<Buffer, ByteKey>(path, { ...settings, mapSize });
    } catch (error) {
      if ((error as { code?: unknown }).code !== ENOMEM || mapSize <= MAP_BYTES_MIN) throw error;
    }
  }
}

export class LmdbStore implements OrderedStore {
  #path: string;
  readonly #database: RootDatabase<Buffer, ByteKey> & Database<Buffer, ByteKey>;
  readonly #nextTurn: () => Promise<void>;
  readonly damagedKeys: readonly ByteKey[];
  readonly isUnchecked: boolean;
  #room: StoreRoom;
  readonly #suspectDamage: () => void;
  /** Readings of the file's pages that are under way. */
  readonly #readings = new Set<Promise<unknown>>();
  readonly #now_ms: () => number;
  readonly #size = new TransactionSize();
  #spaceError: StoreFullError | null = null;
  /** False: a write that finds no room rejects. */
  waitsForRoom = true;
  #tryAgain: () => void = () => undefined;
  #writing = false;
  #closed = false;

  private constructor(
    { path, nextTurn = () => Promise.resolve(), now_ms = () => 0, suspectDamage = () => undefined }: LmdbStoreOptions,
    database: RootDatabase<Buffer, ByteKey>,
    check: Pick<StoreCheck, 'damagedKeys'> | null,
  ) {
    this.#path = path;
    this.#database = database;
    this.#nextTurn = nextTurn;
    this.#now_ms = now_ms;
    this.#room = new StoreRoom(`${path}/${FILE_NAME}`);
    this.#suspectDamage = suspectDamage;
    this.damagedKeys = check?.damagedKeys ?? [];
    this.isUnchecked = check === null;
  }

  /** Throws `StoreOpenError`; its cause is a `DamagedError` when the file is not what was written. */
  static open(options: LmdbStoreOptions): LmdbStore {
    const settings: RootDatabaseOptions & UntypedOptions = {
      keyEncoder,
      encoding: 'binary',
      mapSize: options.mapBytes ?? MAP_BYTES,
      overlappingSync: true,
      safeRestore: true,
      // A large value needs adjacent free pages, and the search for them ends here. Under overwrites of 90 MB with values up to
      // 520 KB the file levels off at 165 MB; with 2,000 it grows without end, and with 50,000 small commits cost a third more.
      maxFreeSpaceToLoad: 16_000,
      maxFreeSpaceToRetain: 32_000,
      // Data of other keys in unused parts of a page is no secret from those who may read the file.
      noMemInit: true,
      // Neighbours in the file are not neighbours in the tree. Beyond memory, reading them along evicts the pages in use.
      noReadAhead: true,
      noSubdir: false,
      // Transactions are what `batch` says, never what one turn of the event loop happens to hold.
      eventTurnBatching: false,
      maxReaders: 64,
      maxDbs: 1,
      cache: false,
    };
    try {
      mkdirSync(options.path, { recursive: true, mode: 0o700 });
      const file = `${options.path}/${FILE_NAME}`;
      const bytes = checkFile(file);
      const isNew = bytes === 0;
      const database = openMapped(options.path, settings);
      // LMDB makes them readable for everybody.
      if (isNew) for (const name of [FILE_NAME, 'lock.mdb']) chmodSync(`${options.path}/${name}`, 0o600);
      Object.assign(database, SHARED_VALUES);
      if (isNew) return new LmdbStore(options, database, { damagedKeys: [] });
      const { checkedBytesMax = Number.POSITIVE_INFINITY } = options;
      if (bytes > checkedBytesMax) return new LmdbStore(options, database, null);
      try {
        const check = checkStoreFile(file);
        if (check.damagedKeys.length >= DAMAGED_KEYS_MAX) throw new DamagedError('more than 1,000 values are damaged');
        return new LmdbStore(options, database, check);
      } catch (error) {
        void database.close();
        throw error;
      }
    } catch (error) {
      const isDamage = isLmdbDamage(error) || isUnreadable(error);
      throw new StoreOpenError(`${options.path}/${FILE_NAME}`, isDamage ? asDamage(error) : error);
    }
  }

  get(key: ByteKey): Buffer | undefined {
    assert(!this.#closed, 'a closed store is not read');
    // lmdb-js gives one shared buffer that the next read overwrites.
    let shared: Uint8Array | undefined;
    try {
      shared = this.#database.getBinaryFast(key);
    } catch (error) {
      throw this.#readFailed(key, error);
    }
    if (shared === undefined) return undefined;
    // From 16 MiB on it is a view of the mapped file, and a bare Uint8Array.
    const packed = Buffer.isBuffer(shared) ? shared : Buffer.from(shared.buffer, shared.byteOffset, shared.length);
    return this.#unpacked(key, packed, shared.length);
  }

  /**
   * One cursor on one read transaction: consistent, and pinning the pages that are freed meanwhile, so callers that want
   * much ask in parts, with turns of the event loop between them. The visitor may read the store.
   */
  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    assert(!this.#closed, 'a closed store is not read');
    // LMDB has no empty key, and lmdb-js takes none as a bound.
    const low = lo === '' ? LOWEST_KEY : lo;
    if (hi <= low) return;
    const range = reverse
      ? this.#database.getRange({ start: hi, end: low, inclusiveEnd: true, reverse: true })
      : this.#database.getRange({ start: low, end: hi });
    try {
      for (const { key, value } of range) {
        // Descending, lmdb-js begins at hi itself when that exists.
        if (key === hi) continue;
        if (!visit(key, this.#unpacked(key, value, value.length))) return;
      }
    } catch (error) {
      throw this.#readFailed(low, error);
    }
  }

  firstKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined {
    return this.keyAt(lo, hi, 0);
  }

  count(lo: ByteKey, hi: ByteKey): number {
    assert(!this.#closed, 'a closed store is not read');
    const low = lo === '' ? LOWEST_KEY : lo;
    if (hi <= low) return 0;
    try {
      return this.#database.getKeysCount({ start: low, end: hi });
    } catch (error) {
      throw this.#readFailed(low, error);
    }
  }

  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    assert(!this.#closed, 'a closed store is not read');
    const low = lo === '' ? LOWEST_KEY : lo;
    if (hi <= low) return undefined;
    try {
      for (const key of this.#database.getKeys({ start: low, end: hi, offset: index, limit: 1 })) return key;
    } catch (error) {
      throw this.#readFailed(low, error);
    }
    return undefined;
  }

  /** LMDB has found that a page is not what it must be; or another error, as it came. */
  #readFailed(key: ByteKey, error: unknown): unknown {
    return isLmdbDamage(error) ? this.#damaged(key, messageOf(error), { cause: error }) : error;
  }

  #unpacked(key: ByteKey, packed: Buffer, length: number): Buffer {
    if (length < CRC_BYTES) throw this.#damaged(key, 'a value is too short');
    const value = Buffer.allocUnsafe(length - CRC_BYTES);
    // Not `copyBytes`: lmdb-js gives its buffer a `length` of its own, and that shape would slow down all other copies.
    value.set(new Uint8Array(packed.buffer, packed.byteOffset + CRC_BYTES, value.length));
    if (checksumOf(key, value, 0, value.length) !== packed.readInt32LE(0))
      throw this.#damaged(key, 'a value has a wrong checksum');
    return value;
  }

  #damaged(key: ByteKey, detail: string, options?: ErrorOptions): StoreDamagedError {
    this.#suspectDamage();
    const hex = Buffer.from(key, 'latin1').toString('hex');
    return new StoreDamagedError(this.#path, hex, `${hex}00`, detail, options);
  }

  async write(
    ranges: readonly KeyRange[],
    entries: Iterable<StoreChange>,
    trailer: readonly (readonly [ByteKey, Uint8Array | null])[],
    whenFull?: WhenFull,
  ): Promise<void> {
    assert(!this.#closed && !this.#writing, 'one write at a time, on an open store');
    this.#writing = true;
    try {
      const changes_max = await this.#size.changes(() => this.freeBytes());
      for (const range of ranges) await this.#removeRange(range, changes_max, whenFull);
      const last = trailer.map(([key, value]) => storeChange(key, value));
      if (whenFull?.inSteps) {
        const all = await collectChanges(entries, this.#nextTurn);
        const [removals, puts] = [
          all.filter(({ source }) => source === null),
          all.filter(({ source }) => source !== null),
        ];
        await this.#writeEntries(removals, [], changes_max, whenFull);
        await this.#writeEntries(puts, [], changes_max, whenFull);
        await this.#writeEntries([], last, changes_max, whenFull);
      } else await this.#writeEntries(entries, last, changes_max, whenFull);
      // LMDB makes transactions durable in their order, so the last one speaks for all.
      await this.#database.flushed;
    } catch (error) {
      if (error instanceof AssertionError || error instanceof StoreFullError) throw error;
      this.#suspectDamage();
      throw new StoreWriteError(this.#path, await causeOf(error));
    } finally {
      this.#writing = false;
    }
  }

  async #writeEntries(
    entries: Iterable<StoreChange>,
    trailer: readonly StoreChange[],
    changes_max: number,
    whenFull: WhenFull | undefined,
  ): Promise<void> {
    const maySplit = whenFull?.inSteps === true;
    let part: StoreChange[] = [];
    let bytes = 0;
    for (const change of entries) {
      if (part.length >= changes_max || bytes >= STORE_TRANSACTION_BYTES) {
        await this.#commit(part, [], maySplit, whenFull);
        part = [];
        bytes = 0;
      }
      part.push(change);
      bytes += change.to - change.from;
    }
    await this.#commit(part, trailer, maySplit, whenFull);
  }

  async #removeRange(range: KeyRange, changes_max: number, whenFull: WhenFull | undefined): Promise<void> {
    let from = range.lo === '' ? LOWEST_KEY : range.lo;
    while (from < range.hi) {
      const keys = [...this.#database.getKeys({ start: from, end: range.hi, limit: changes_max })];
      const last = keys[keys.length - 1];
      if (last === undefined) return;
      await this.#commit(
        keys.map((key) => storeChange(key, null)),
        [],
        true,
        whenFull,
      );
      if (keys.length < changes_max) return;
      from = `${last}\0`;
    }
  }

  /** One transaction, as soon as there is room; or, with `maySplit`, as many as the room demands. The trailer may use the reserve. */
  async #commit(
    changes: readonly StoreChange[],
    trailer: readonly StoreChange[],
    maySplit: boolean,
    whenFull: WhenFull | undefined,
  ): Promise<void> {
    const all = trailer.length === 0 ? changes : [...changes, ...trailer];
    if (all.length === 0) return;
    const size = packedBytes(all);
    for (;;) {
      const error = await this.#takeRoom(all.length, size, changes);
      if (error === null) break;
      if (maySplit && changes.length > 1) {
        const half = changes.length >>> 1;
        await this.#commit(changes.slice(0, half), [], true, whenFull);
        return await this.#commit(changes.slice(half), trailer, true, whenFull);
      }
      if (!this.waitsForRoom || whenFull?.givesWay()) throw error;
      this.#spaceError = error;
      await new Promise<void>((resolve) => {
        this.#tryAgain = resolve;
      });
    }
    this.#spaceError = null;
    await this.#transaction(all, size);
  }

  /** One transaction; lmdb-js resolves it when it is visible and synced. */
  async #transaction(changes: readonly StoreChange[], size: number): Promise<void> {
    // One block for all values of a transaction: lmdb-js keeps the memory in place until its thread has copied it.
    const block = Buffer.allocUnsafeSlow(size);
    // Another object for the same memory: writing to one that has properties of its own is slow.
    const handed: ValueBlock = block.subarray();
    const isLarge = size > SLICE_BYTES;
    if (isLarge) await this.#packInSlices(block, changes);
    let end = 0;
    const begin_ms = this.#now_ms();
    // `batch` is what makes it one transaction, and gives the only promise there is: with single puts lmdb-js makes
    // promises of its own that nobody can catch when a commit fails.
    await this.#database.batch(() => {
      for (const { key, source, from, to } of changes) {
        if (source === null) {
          void this.#database.remove(key);
          continue;
        }
        const start = end;
        end = isLarge ? start + CRC_BYTES + to - from : pack(block, start, key, source, from, to);
        // What lmdb-js takes of a buffer with these two properties: a view for each value would cost as much as the put.
        handed.start = start;
        handed.end = end;
        void this.#database.put(key, handed);
      }
    });
    if (!isLarge) this.#size.committed(changes.length, this.#now_ms() - begin_ms);
  }

  /** Null when the disk has room for whatever `count` changes may add to the file, and for what `changes` have to leave. */
  async #takeRoom(count: number, bytes: number, changes: readonly StoreChange[]): Promise<StoreFullError | null> {
    const stats = this.#stats();
    const { pageSize, lastPageNumber, treeDepth } = stats;
    const pages = count * (treeDepth + PAGES_SPLIT) + PAGES_BESIDE;
    const needed = pages * pageSize + bytes + bytesToLeave(changes, freePageBytes(stats));
    const reason = await this.#room.reserve((lastPageNumber + 1) * pageSize, needed);
    return reason === null ? null : new StoreFullError(`${this.#path}/${FILE_NAME}`, needed, reason);
  }

  get spaceError(): Error | null {
    return this.#spaceError;
  }

  tryAgain(): void {
    this.#tryAgain();
  }

  waitNoMore(): void {
    this.waitsForRoom = false;
    this.#tryAgain();
  }

  async freeBytes(): Promise<number> {
    return (await freeSpace(this.#path)).bytes;
  }

  reusableBytes(): number {
    if (this.#closed || isPretendedFull(this.#path)) return 0;
    // Some pages are always free: those that the last transactions have copied.
    return Math.max(0, freePageBytes(this.#stats()) - RESERVE_BYTES / 2);
  }

  #stats(): StoreStats {
    return this.#database.getStats() as unknown as StoreStats;
  }

  /** As `pack` for each change; the event loop turns after every slice. */
  async #packInSlices(block: Buffer, changes: readonly StoreChange[]): Promise<void> {
    let end = 0;
    let left = SLICE_BYTES;
    for (const { key, source, from, to } of changes) {
      if (source === null) continue;
      const start = end;
      const begin = checksumOfKey(key);
      const known = arrivalChecksumOf(source.subarray(from, to));
      let crc = known === undefined ? begin : combineCrc32(begin, known, to - from);
      end += CRC_BYTES;
      for (let at = from; at < to; ) {
        const slice = source.subarray(at, Math.min(to, at + left));
        block.set(slice, end);
        if (known === undefined) crc = crc32(slice, crc);
        end += slice.length;
        at += slice.length;
        left -= slice.length;
        if (left > 0) continue;
        await this.#nextTurn();
        left = SLICE_BYTES;
      }
      block.writeUInt32LE(crc, start);
    }
  }

  async scrub(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    try {
      return await this.#readPages(checkPart(from, bytes));
    } catch (error) {
      if (!(error instanceof DamagedError) && !isUnreadable(error)) throw error;
      this.#suspectDamage();
      throw asDamage(error);
    }
  }

  estimateBytes(ranges: readonly KeyRange[]): Promise<number> {
    // Damage is for reads and the scrub to deal with.
    return this.#readPages(estimateRanges(ranges)).catch(() => this.sizeBytes());
  }

  async #readPages<T>(job: Reading<T>): Promise<T> {
    if (this.#closed) throw new Error('the store is closed');
    const transaction = this.#database.useReadTransaction();
    const reading = readInBackground(`${this.#path}/${FILE_NAME}`, job).finally(() => transaction.done());
    this.#readings.add(reading);
    return await reading.finally(() => this.#readings.delete(reading));
  }

  /** The part of the file that holds data. */
  get usedBytes(): number {
    const stats = this.#stats();
    return (stats.lastPageNumber + 1) * stats.pageSize - freePageBytes(stats);
  }

  /** As the tree's record says, whatever its pages hold. */
  get entryCount(): number {
    return this.#stats().entryCount;
  }

  /** The open file has been renamed into this folder. */
  movedTo(path: string): void {
    this.#path = path;
    this.#room = new StoreRoom(`${path}/${FILE_NAME}`);
  }

  sizeBytes(): number {
    try {
      // Blocks, not length: the file is sparse.
      return statSync(`${this.#path}/${FILE_NAME}`).blocks * 512;
    } catch {
      return 0;
    }
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await Promise.allSettled(this.#readings);
    await this.#database.close();
  }
}

function packedBytes(changes: readonly StoreChange[]): number {
  let size = 0;
  for (const { key, source, from, to } of changes) {
    assert(key.length > 0 && key.length <= KEY_BYTES_MAX, 'a key has 1 to KEY_BYTES_MAX bytes');
    if (source !== null) size += CRC_BYTES + to - from;
  }
  return size;
}

/** Writes checksum and value to block[start, ...) and returns where they end. */
function pack(block: Buffer, start: number, key: ByteKey, source: Uint8Array, from: number, to: number): number {
  block.writeInt32LE(checksumOf(key, source, from, to), start);
  return copyBytes(source, from, to, block, start + CRC_BYTES);
}

/** LMDB's own words for a file that is not what it wrote. */
function isLmdbDamage(error: unknown): boolean {
  return /MDB_(CORRUPTED|PAGE_NOTFOUND|INVALID|BAD_TXN|PANIC)/.test(messageOf(error));
}

/** A bad sector gives an error, not wrong bytes. Node.js names it, lmdb-js gives its number. */
function isUnreadable(error: unknown): boolean {
  const { code } = error as { code?: unknown };
  return code === 'EIO' || code === EIO;
}

function asDamage(error: unknown): DamagedError {
  return error instanceof DamagedError ? error : new DamagedError(messageOf(error), { cause: error });
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** lmdb-js puts the reason of a failed commit into a promise of its own, which must be caught too. */
async function causeOf(error: unknown): Promise<unknown> {
  const commitError = (error as { commitError?: Promise<never> }).commitError;
  if (commitError === undefined) return error;
  try {
    return await commitError;
  } catch (reason) {
    return reason;
  }
}

/**
 * lmdb-js ends the process with a segmentation fault when the two meta pages are not what LMDB expects, or the file is
 * shorter than they say. That much can be looked at before. Returns the bytes that LMDB has used of it, 0 when there is nothing in it yet.
 */
function checkFile(path: string): number {
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  // None, or one whose creation was cut off: LMDB makes it anew.
  if (size === 0) return 0;
  const file = openSync(path, 'r');
  const head = Buffer.alloc(2 * META_PAGE_BYTES_MAX);
  try {
    readSync(file, head, 0, head.length, 0);
  } finally {
    closeSync(file);
  }
  const pageBytes = head.readUInt32LE(META_PAGE_BYTES_AT);
  if (pageBytes < 256 || pageBytes > META_PAGE_BYTES_MAX) throw new DamagedError('it is no LMDB file');
  let pages = Number.POSITIVE_INFINITY;
  for (const at of [0, pageBytes]) {
    const isMeta = (head.readUInt16LE(at + META_FLAGS_AT) & META_FLAG) !== 0;
    if (!isMeta || head.readUInt32LE(at + META_MAGIC_AT) !== META_MAGIC)
      throw new DamagedError('a meta page is damaged');
    pages = Math.min(pages, Number(head.readBigUInt64LE(at + META_LAST_PAGE_AT)) + 1);
  }
  if (pages * pageBytes > size) throw new DamagedError('the file is too short');
  return pages * pageBytes;
}
