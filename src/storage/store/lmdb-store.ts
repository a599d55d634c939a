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
 * absent), scan 1.4 us an entry and 3.5 us to begin, range delete 2 us a key. A put costs 1.4-2.5 us of its caller; with
 * LMDB's thread 8-10 us of CPU in all in flushes of 1,000 to 10,000, 27-36 us in flushes of 64.
 */

import { chmodSync, closeSync, mkdirSync, openSync, readdirSync, readSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { AssertionError, assert } from '../../base/assert.ts';
import { DamagedError, StoreDamagedError, StoreFullError, StoreOpenError, StoreWriteError } from '../errors.ts';
import { isFileFault } from '../failed-reads.ts';
import { freeSpace, isPretendedFull } from '../free-space.ts';
import type { MayRest } from '../ordered-store.ts';
import {
  type ByteKey,
  type KeyRange,
  type OrderedStore,
  rangeOfKey,
  type ScrubbedPart,
  type StoreChange,
  storeChange,
  type Visitor,
} from '../ordered-store.ts';
import type { StoreThreadCode } from '../thread/thread-code.ts';
import { FILE_NAME, LOCK_NAME } from './file-names.ts';
import {
  CRC_BYTES,
  freePageBytes,
  inodesAt,
  type LmdbDatabase,
  LOWEST_KEY,
  openDatabase,
  statsOf,
} from './lmdb-database.ts';
import { emptyFreeLists } from './lmdb-free-lists.ts';
import { type Reading, readInBackground, readInTurns } from './lmdb-pages.ts';
import { checkPart, checkStoreFile, DAMAGED_KEYS_MAX, type StoreCheck } from './lmdb-store-check.ts';
import { RESERVE_BYTES, StoreRoom } from './lmdb-store-room.ts';
import { estimateRanges } from './lmdb-store-size.ts';
import { StoreThread } from './lmdb-thread.ts';
import { LmdbWrite } from './lmdb-write.ts';
import { TransactionSize } from './transaction-size.ts';
import { checksumOf } from './value-checksum.ts';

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
  /** The kernel reads ahead in a smaller file. Default: in none. */
  readonly readAheadBytesMax?: number;
  /** Called whenever a read, a write or a check has met what may be damage. */
  readonly suspectDamage?: () => void;
  /** With it, the check at opening empties wrong lists of free pages. Only for a file that no other process can be writing. */
  readonly emptiedFreeLists?: (count: number) => void;
  /** Without it, everything is written by the caller's thread. */
  readonly threadCode?: StoreThreadCode;
}

/** ENOMEM, ENFILE and EMFILE, which lmdb-js gives as numbers. */
const OUT_OF_RESOURCES: readonly unknown[] = [12, 23, 24];
/** Where LMDB's meta pages (data format 2) keep what is checked before the file is opened. */
const META_FLAGS_AT = 18;
const META_FLAG = 0x08;
const META_MAGIC_AT = 24;
const META_MAGIC = 0xbeefc0de;
const META_PAGE_BYTES_AT = 48;
const META_LAST_PAGE_AT = 144;
const META_PAGE_BYTES_MAX = 65_536;

/**
 * What lmdb-js looks for on a database, and has no option for: a decoder that says that it copies is given the one buffer into which
 * all values are read, where a scan would otherwise make a new one for each. Ours leaves the copying to `#unpacked`.
 */
const SHARED_VALUES = { decoder: { decode: (bytes: Buffer) => bytes }, decoderCopies: true } as const;

function openWithSharedValues(path: string, readsAhead: boolean, mapBytes: number | undefined): LmdbDatabase {
  return Object.assign(openDatabase(path, readsAhead, mapBytes), SHARED_VALUES);
}

export class LmdbStore implements OrderedStore {
  #path: string;
  readonly #options: LmdbStoreOptions;
  readonly #inodes: string;
  #database: LmdbDatabase;
  #readsAhead: boolean;
  readonly #nextTurn: () => Promise<void>;
  readonly damaged: readonly KeyRange[];
  readonly isUnchecked: boolean;
  #room: StoreRoom;
  #thread: StoreThread | undefined;
  readonly #suspectDamage: () => void;
  /** Readings of the file's pages that are under way. */
  readonly #readings = new Set<Promise<unknown>>();
  readonly #now_ms: () => number;
  readonly #size = new TransactionSize();
  #writing = false;
  #closed = false;

  private constructor(
    options: LmdbStoreOptions,
    database: LmdbDatabase,
    readsAhead: boolean,
    check: Pick<StoreCheck, 'damagedKeys'> | null,
  ) {
    const {
      path,
      nextTurn = () => Promise.resolve(),
      now_ms = () => 0,
      suspectDamage = () => undefined,
      threadCode,
    } = options;
    this.#path = path;
    this.#options = options;
    this.#inodes = inodesAt(path);
    this.#database = database;
    this.#readsAhead = readsAhead;
    this.#nextTurn = nextTurn;
    this.#now_ms = now_ms;
    this.#room = new StoreRoom(`${path}/${FILE_NAME}`);
    this.#thread = threadCode && new StoreThread(threadCode, path, database);
    this.#suspectDamage = suspectDamage;
    this.damaged = check?.damagedKeys.map(rangeOfKey) ?? [];
    this.isUnchecked = check === null;
  }

  /** Throws `StoreOpenError`; its cause is a `DamagedError` when the file is not what was written. */
  static open(options: LmdbStoreOptions): LmdbStore {
    try {
      mkdirSync(options.path, { recursive: true, mode: 0o700 });
      const file = `${options.path}/${FILE_NAME}`;
      const bytes = checkFile(file);
      const isNew = bytes === 0;
      const readsAhead = bytes < (options.readAheadBytesMax ?? 0);
      const database = openWithSharedValues(options.path, readsAhead, options.mapBytes);
      // LMDB makes them readable for everybody.
      if (isNew) for (const name of [FILE_NAME, LOCK_NAME]) chmodSync(`${options.path}/${name}`, 0o600);
      if (isNew) return new LmdbStore(options, database, readsAhead, { damagedKeys: [] });
      const { checkedBytesMax = Number.POSITIVE_INFINITY } = options;
      if (bytes > checkedBytesMax) return new LmdbStore(options, database, readsAhead, null);
      try {
        const check = checkStoreFile(file);
        if (check.damagedKeys.length >= DAMAGED_KEYS_MAX) throw new DamagedError('more than 1,000 values are damaged');
        if (options.emptiedFreeLists !== undefined && check.wrongFreeLists.length > 0) {
          emptyFreeLists(file, check.wrongFreeLists);
          options.emptiedFreeLists(check.wrongFreeLists.length);
        }
        return new LmdbStore(options, database, readsAhead, check);
      } catch (error) {
        void database.close();
        throw error;
      }
    } catch (error) {
      throw new StoreOpenError(`${options.path}/${FILE_NAME}`, isLmdbDamage(error) ? asDamage(error) : error);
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
    inSteps = false,
    mayRest?: MayRest,
  ): Promise<void> {
    assert(!this.#closed && !this.#writing, 'one write at a time, on an open store');
    this.#writing = true;
    try {
      const changes_max = await this.#size.changes(() => this.freeBytes());
      const last = trailer.map(([key, value]) => storeChange(key, value));
      // The thread stops where it finds no room. What it has written does no harm when it is written again.
      const thread = inSteps || isPretendedFull(this.#path) ? undefined : this.#thread;
      if (await thread?.write({ path: this.#path, ranges, trailer: last, changes_max }, entries, mayRest)) return;
      await new LmdbWrite(this.#database, {
        room: this.#room,
        changes_max,
        inSteps,
        nextTurn: this.#nextTurn,
        now_ms: this.#now_ms,
        timed: (changes, took_ms) => this.#size.committed(changes, took_ms),
      }).run(ranges, entries, last);
    } catch (error) {
      if (error instanceof AssertionError || error instanceof StoreFullError) throw error;
      this.#suspectDamage();
      throw new StoreWriteError(this.#path, error);
    } finally {
      this.#writing = false;
    }
  }

  get readsAhead(): boolean {
    return this.#readsAhead;
  }

  get hasOutgrownReadAhead(): boolean {
    if (!this.#readsAhead) return false;
    const { lastPageNumber, pageSize } = statsOf(this.#database);
    return (lastPageNumber + 1) * pageSize >= (this.#options.readAheadBytesMax ?? 0);
  }

  /**
   * LMDB advises the kernel only when it maps the file, so this closes the file and opens it again, as a restart would. Reads go
   * on meanwhile. The last write must have succeeded, and no write, scrub or estimate may be under way or begin.
   * Without a file descriptor to spare it does nothing. After a rejection the store can only be closed.
   */
  async endReadAhead(): Promise<void> {
    assert(
      !this.#closed && !this.#writing && this.#readings.size === 0,
      'nothing else uses a store that is opened again',
    );
    // Where the files have been taken away, opening would make new ones.
    if (inodesAt(this.#path) !== this.#inodes) return;
    const { mapBytes, threadCode } = this.#options;
    const written = this.#database;
    const { lastTxnId } = statsOf(written);
    try {
      // A handle that has written takes a while to close. A second one shares its map, and closes at once.
      this.#database = openWithSharedValues(this.#path, false, mapBytes);
    } catch (error) {
      if (OUT_OF_RESOURCES.includes((error as { code?: unknown }).code)) return;
      throw error;
    }
    this.#readsAhead = false;
    await this.#thread?.close();
    await written.close();
    void this.#database.close();
    checkFile(`${this.#path}/${FILE_NAME}`);
    this.#database = openWithSharedValues(this.#path, false, mapBytes);
    if (inodesAt(this.#path) !== this.#inodes || statsOf(this.#database).lastTxnId !== lastTxnId) {
      void this.#database.close();
      throw new Error('the file was changed while the node opened it again');
    }
    this.#thread = threadCode && new StoreThread(threadCode, this.#path, this.#database);
  }

  async freeBytes(): Promise<number> {
    return (await freeSpace(this.#path)).bytes;
  }

  reusableBytes(): number {
    if (this.#closed || isPretendedFull(this.#path)) return 0;
    // Some pages are always free: those that the last transactions have copied.
    return Math.max(0, freePageBytes(statsOf(this.#database)) - RESERVE_BYTES / 2);
  }

  scrub(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    return this.#checked(this.#readPages(checkPart(from, bytes)));
  }

  /** As `scrub`, on the caller's thread. Not beside a write. */
  check(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    return this.#checked(readInTurns(`${this.#path}/${FILE_NAME}`, checkPart(from, bytes), this.#nextTurn));
  }

  async #checked(check: Promise<ScrubbedPart>): Promise<ScrubbedPart> {
    try {
      return await check;
    } catch (error) {
      // The next start then reads all of the file, and decides about a sector that still fails.
      if (error instanceof DamagedError || isFileFault(error)) this.#suspectDamage();
      throw error;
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
    if (this.#closed) return this.sizeBytes();
    const stats = statsOf(this.#database);
    return (stats.lastPageNumber + 1) * stats.pageSize - freePageBytes(stats);
  }

  /** As the tree's record says, whatever its pages hold. */
  get entryCount(): number {
    return statsOf(this.#database).entryCount;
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
    await this.#thread?.close();
    await this.#database.close();
  }
}

/** LMDB's own words for a file that is not what it wrote. */
function isLmdbDamage(error: unknown): boolean {
  return /MDB_(CORRUPTED|PAGE_NOTFOUND|INVALID|BAD_TXN|PANIC)/.test(messageOf(error));
}

function asDamage(error: unknown): DamagedError {
  return error instanceof DamagedError ? error : new DamagedError(messageOf(error), { cause: error });
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/**
 * lmdb-js ends the process with a segmentation fault when the two meta pages are not what LMDB expects, or the file is
 * shorter than they say. That much can be looked at before. Returns the bytes that LMDB has used of it, 0 when there is nothing in it yet.
 */
function checkFile(path: string): number {
  // By the listing, since ENOENT may pass, and the file would be opened unchecked.
  const size = readdirSync(dirname(path)).includes(FILE_NAME) ? statSync(path).size : 0;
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
  if (pageBytes < 256 || pageBytes > META_PAGE_BYTES_MAX) throw new DamagedError('it is not an LMDB file');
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
