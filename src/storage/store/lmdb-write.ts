/** One `write` of the store (ordered-store.ts) as transactions of LMDB, on the serving thread or on the store thread. */

import { crc32 } from 'node:zlib';
import { arrivalChecksumOf } from '../../base/arrival-checksums.ts';
import { assert } from '../../base/assert.ts';
import { copyBytes } from '../../base/copy-bytes.ts';
import { combineCrc32 } from '../../base/crc32-combine.ts';
import { StoreFullError } from '../errors.ts';
import {
  type ByteKey,
  KEY_BYTES_MAX,
  type KeyRange,
  STORE_TRANSACTION_BYTES,
  type StoreChange,
  storeChange,
} from '../ordered-store.ts';
import { collectChanges } from '../overlay/collect-changes.ts';
import { CRC_BYTES, freePageBytes, type LmdbDatabase, LOWEST_KEY, statsOf } from './lmdb-database.ts';
import { bytesToLeave, type StoreRoom } from './lmdb-store-room.ts';
import { checksumOf, checksumOfKey } from './value-checksum.ts';

/** A transaction with more than this is put together in slices of it. New memory is slow: 1 to 2 ms for each. */
const SLICE_BYTES = 2 * 1024 * 1024;
/** A change copies the pages from the root to its leaf, and may split two of them; the list of free pages takes some, too. */
const PAGES_SPLIT = 2;
const PAGES_BESIDE = 64;

/** A buffer of which lmdb-js puts the part from `start` to `end`. */
type ValueBlock = Buffer & { start?: number; end?: number };

export interface LmdbWriteOptions {
  readonly room: StoreRoom;
  /** Of a transaction. */
  readonly changes_max: number;
  /** As in `OrderedStore.write`. */
  readonly inSteps: boolean;
  /** Awaited after each transaction that is full, with the number of its changes. */
  readonly between?: (changes: number) => Promise<void>;
  readonly nextTurn?: (() => Promise<void>) | undefined;
  readonly now_ms?: (() => number) | undefined;
  readonly timed?: (changes: number, took_ms: number) => void;
}

export class LmdbWrite {
  readonly #database: LmdbDatabase;
  readonly #options: LmdbWriteOptions;

  constructor(database: LmdbDatabase, options: LmdbWriteOptions) {
    this.#database = database;
    this.#options = options;
  }

  async run(
    ranges: readonly KeyRange[],
    entries: Iterable<StoreChange>,
    trailer: readonly StoreChange[],
  ): Promise<void> {
    try {
      await this.#writeEntries(this.#removals(ranges), [], true);
      if (this.#options.inSteps) {
        const all = await collectChanges(entries, this.#options.nextTurn);
        const removals = all.filter(({ source }) => source === null);
        const puts = all.filter(({ source }) => source !== null);
        await this.#writeEntries(removals, [], true);
        await this.#writeEntries(puts, [], true);
        await this.#commit([], trailer, false);
      } else await this.#writeEntries(entries, trailer, false);
      // LMDB makes transactions durable in their order, so the last one speaks for all.
      await this.#database.flushed;
    } catch (error) {
      throw await causeOf(error);
    }
  }

  /** Small ranges share a transaction, and so its sync. No cursor stays open over a commit. */
  *#removals(ranges: readonly KeyRange[]): Generator<StoreChange> {
    const limit = this.#options.changes_max;
    for (const { lo, hi } of ranges) {
      for (let from = lo === '' ? LOWEST_KEY : lo; from < hi; ) {
        const keys: ByteKey[] = [...this.#database.getKeys({ start: from, end: hi, limit })];
        for (const key of keys) yield storeChange(key, null);
        from = keys.length < limit ? hi : `${keys.at(-1)}\0`;
      }
    }
  }

  async #writeEntries(
    entries: Iterable<StoreChange>,
    trailer: readonly StoreChange[],
    maySplit: boolean,
  ): Promise<void> {
    const { changes_max, between } = this.#options;
    let part: StoreChange[] = [];
    let bytes = 0;
    for (const change of entries) {
      if (part.length >= changes_max || bytes >= STORE_TRANSACTION_BYTES) {
        await this.#commit(part, [], maySplit);
        await between?.(part.length);
        part = [];
        bytes = 0;
      }
      part.push(change);
      bytes += change.to - change.from;
    }
    await this.#commit(part, trailer, maySplit);
  }

  /** One transaction or, with `maySplit`, as many as the room demands. The trailer may use the reserve. */
  async #commit(changes: readonly StoreChange[], trailer: readonly StoreChange[], maySplit: boolean): Promise<void> {
    const all = trailer.length === 0 ? changes : [...changes, ...trailer];
    if (all.length === 0) return;
    const size = packedBytes(all);
    const error = await this.#takeRoom(all.length, size, changes);
    if (error === null) return await this.#transaction(all, size);
    if (!maySplit || changes.length <= 1) throw error;
    const half = changes.length >>> 1;
    await this.#commit(changes.slice(0, half), [], true);
    await this.#commit(changes.slice(half), trailer, true);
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
    const { now_ms = () => 0, timed } = this.#options;
    const begin_ms = now_ms();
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
    if (!isLarge) timed?.(changes.length, now_ms() - begin_ms);
  }

  /** Null when the disk has room for whatever `count` changes may add to the file, and for what `changes` have to leave. */
  async #takeRoom(count: number, bytes: number, changes: readonly StoreChange[]): Promise<StoreFullError | null> {
    const stats = statsOf(this.#database);
    const { pageSize, lastPageNumber, treeDepth } = stats;
    const pages = count * (treeDepth + PAGES_SPLIT) + PAGES_BESIDE;
    const needed = pages * pageSize + bytes + bytesToLeave(changes, freePageBytes(stats));
    const reason = await this.#options.room.reserve((lastPageNumber + 1) * pageSize, needed);
    return reason === null ? null : new StoreFullError(this.#options.room.path, needed, reason);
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
        await this.#options.nextTurn?.();
        left = SLICE_BYTES;
      }
      block.writeUInt32LE(crc, start);
    }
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
