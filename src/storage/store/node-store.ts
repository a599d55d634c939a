/**
 * A node's store below cluster version 5: the LMDB file in its folder, when that is checked (unchecked-starts.ts), and its replacement by a compact copy
 * (store-copy.ts). The copy takes the file's name in one rename, when both are durable and equal: a crash leaves one or the other.
 */

import { rmSync } from 'node:fs';
import { open, rename, rm } from 'node:fs/promises';
import { bytesText } from '../../base/count.ts';
import { FolkmootError } from '../../base/errors.ts';
import { PROCESS_MEMORY_BYTES } from '../../base/process-memory.ts';
import { threshold } from '../../base/thresholds.ts';
import { isNoRoom, StoreWriteError } from '../errors.ts';
import type { OldStore } from '../migration/old-store.ts';
import {
  type ByteKey,
  type KeyRange,
  type MayRest,
  type ScrubbedPart,
  type StoreChange,
  storeChange,
  type Visitor,
} from '../ordered-store.ts';
import { collectChanges } from '../overlay/collect-changes.ts';
import { COPY_NAME, FILE_NAME, LOCK_NAME } from './file-names.ts';
import { LmdbStore, type LmdbStoreOptions } from './lmdb-store.ts';
import { StoreCopy } from './store-copy.ts';
import { UncheckedStarts } from './unchecked-starts.ts';

/** A copy is given up before it takes the disk's last room from the log and the store. */
const SPARED_BYTES = 64 * 1024 * 1024;
/**
 * While the file fits into memory, read-ahead brings back missing pages in few reads. Beyond that it evicts the pages in use,
 * since neighbours in the file are not neighbours in the tree. The 4 GiB bound the pause in which the old map is removed.
 */
const READ_AHEAD_BYTES = threshold(
  'storage.read-ahead-bytes',
  Math.min(Math.floor(PROCESS_MEMORY_BYTES / 4), 4 * 1024 ** 3),
  64 * 1024,
);
const MAKE_ROOM = 'The store is as it was. Free some space on that volume, or enlarge it.';

export class NodeStore implements OldStore {
  readonly damaged: readonly KeyRange[];
  readonly isUnchecked: boolean;
  readonly #options: LmdbStoreOptions;
  readonly #starts: UncheckedStarts;
  #current: LmdbStore;
  #copy: StoreCopy | null = null;
  #compaction: Promise<void> | null = null;
  /** Writes, steps of a copy, and readings of the file by its name, which a rename must not come between. */
  #writes: Promise<unknown> = Promise.resolve();
  #readings: Promise<unknown> = Promise.resolve();
  /** Set once there is to be no compaction any more. */
  #refusal: FolkmootError | null = null;
  /** Set when a later write could be lost: the file's name may not be durable, or the file could not be opened again. */
  #failure: unknown = null;

  /** Throws `StoreOpenError`, as `LmdbStore.open`. */
  constructor({ isReadOnly = false, ...options }: LmdbStoreOptions & { readonly isReadOnly?: boolean }) {
    const starts = new UncheckedStarts(options.path, isReadOnly);
    this.#starts = starts;
    this.#options = {
      readAheadBytesMax: READ_AHEAD_BYTES.value,
      ...options,
      suspectDamage: () => starts.suspectDamage(),
    };
    if (!isReadOnly) rmSync(this.#copyFolder, { recursive: true, force: true });
    this.#current = LmdbStore.open({ checkedBytesMax: starts.checkedBytesMax, ...this.#options });
    this.damaged = this.#current.damaged;
    this.isUnchecked = this.#current.isUnchecked;
    if (this.isUnchecked) starts.started();
    else if (this.damaged.length > 0) starts.suspectDamage();
    else starts.reset();
  }

  get(key: ByteKey): Buffer | undefined {
    return this.#current.get(key);
  }

  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    this.#current.scan(lo, hi, reverse, visit);
  }

  firstKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined {
    return this.#current.firstKey(lo, hi);
  }

  count(lo: ByteKey, hi: ByteKey): number {
    return this.#current.count(lo, hi);
  }

  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    return this.#current.keyAt(lo, hi, index);
  }

  write(
    ranges: readonly KeyRange[],
    entries: Iterable<StoreChange>,
    trailer: readonly (readonly [ByteKey, Uint8Array | null])[],
    inSteps?: boolean,
    mayRest?: MayRest,
  ): Promise<void> {
    return this.#asWriter(async () => {
      if (this.#failure !== null) throw this.#failure;
      const copy = this.#copy;
      const rests: MayRest = (written) => mayRest?.(written) === true && this.#compaction === null;
      if (copy === null) {
        await this.#current.write(ranges, entries, trailer, inSteps, rests);
        if (this.#current.hasOutgrownReadAhead) await this.#asReader(() => this.#endReadAhead());
        return;
      }
      const changes = await collectChanges(entries, this.#options.nextTurn);
      try {
        await this.#current.write(ranges, changes, trailer, inSteps);
      } catch (error) {
        // The compaction ends at its next step, and gives back the room of its copy.
        copy.error ??= isNoRoom(error)
          ? new FolkmootError('CONFLICT', 'the disk has become full while compacting', MAKE_ROOM)
          : error;
        throw error;
      }
      await copy.repeat(ranges, changes);
      await copy.repeat(
        [],
        trailer.map(([key, value]) => storeChange(key, value)),
      );
    });
  }

  async #endReadAhead(): Promise<void> {
    try {
      await this.#current.endReadAhead();
    } catch (error) {
      this.#starts.suspectDamage();
      this.#failure = new StoreWriteError(this.#options.path, error);
      throw this.#failure;
    }
  }

  async scrub(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    const part = await this.#asReader(() => this.#current.scrub(from, bytes));
    if (part.next === null) this.#starts.reset();
    return part;
  }

  check(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    return this.#current.check(from, bytes);
  }

  get usedBytes(): number {
    return this.#current.usedBytes;
  }

  get entryCount(): number {
    return this.#current.entryCount;
  }

  suspectDamage(): void {
    this.#starts.suspectDamage();
  }

  async stopCompacting(): Promise<void> {
    this.#refusal ??= new FolkmootError('CONFLICT', 'the store is being migrated', 'That compacts it, too.');
    await this.#compaction?.catch(() => undefined);
  }

  estimateBytes(ranges: readonly KeyRange[]): Promise<number> {
    return this.#asReader(() => this.#current.estimateBytes(ranges));
  }

  /** Joins a compaction that is under way. */
  compact(): Promise<void> {
    this.#compaction ??= this.#compact().finally(() => {
      this.#compaction = null;
    });
    return this.#compaction;
  }

  async #compact(): Promise<void> {
    await this.#needRoom(this.#current.usedBytes);
    const { nextTurn = () => Promise.resolve() } = this.#options;
    const copy = await this.#asWriter(async () => {
      const readAheadBytesMax = this.#current.readsAhead ? (this.#options.readAheadBytesMax ?? 0) : 0;
      const target = LmdbStore.open({ ...this.#options, path: this.#copyFolder, readAheadBytesMax });
      this.#copy = new StoreCopy(this.#current, target, nextTurn);
      return this.#copy;
    });
    try {
      while (this.#copy === copy) {
        await this.#needRoom(0);
        await this.#asWriter(() => this.#step(copy));
      }
    } finally {
      copy.error ??= new Error('the compaction is over');
      await this.#asWriter(async () => {
        this.#copy = null;
      });
      // Of a copy that has become the store, only its folder is left.
      if (this.#current !== copy.target) await copy.target.close();
      await rm(this.#copyFolder, { recursive: true, force: true });
    }
  }

  async #step(copy: StoreCopy): Promise<void> {
    if (copy.error !== null) throw copy.error;
    await copy.step();
    if (copy.isComplete) await this.#asReader(() => this.#replaceBy(copy.target));
  }

  async #replaceBy(target: LmdbStore): Promise<void> {
    const { path } = this.#options;
    const old = this.#current;
    if (target.entryCount !== old.entryCount) {
      // A damaged page hides keys from the copy, in which no check would ever miss them.
      this.#starts.suspectDamage();
      throw new FolkmootError(
        'DATA_DAMAGED',
        `the store is damaged: ${target.entryCount} of its ${old.entryCount} entries can be read`,
        'Restart the node: it checks the store, and is rebuilt from its peers.',
      );
    }
    await rename(`${this.#copyFolder}/${FILE_NAME}`, `${path}/${FILE_NAME}`);
    target.movedTo(path);
    this.#current = target;
    this.#copy = null;
    try {
      // The store thread finds the open environment by its lock file, whose contents no later start uses.
      await rename(`${this.#copyFolder}/${LOCK_NAME}`, `${path}/${LOCK_NAME}`);
      const folder = await open(path, 'r');
      await folder.sync().finally(() => folder.close());
    } catch (error) {
      this.#failure = error;
      throw error;
    }
    await old.close();
  }

  async #needRoom(bytes: number): Promise<void> {
    if (this.#refusal !== null) throw this.#refusal;
    const free = await this.freeBytes();
    if (free >= bytes + SPARED_BYTES) return;
    throw new FolkmootError(
      'CONFLICT',
      `the disk has ${bytesText(free)} free, and compacting needs ${bytesText(bytes + SPARED_BYTES)} for a copy of the data`,
      MAKE_ROOM,
    );
  }

  freeBytes(): Promise<number> {
    return this.#current.freeBytes();
  }

  reusableBytes(): number {
    return this.#current.reusableBytes();
  }

  sizeBytes(): number {
    return this.#current.sizeBytes();
  }

  async close(): Promise<void> {
    this.#refusal = new FolkmootError('UNAVAILABLE', 'the node stops', 'Compact it when it runs again.');
    await this.stopCompacting();
    await this.#writes;
    await this.#current.close();
    this.#starts.reset();
  }

  get #copyFolder(): string {
    return `${this.#options.path}/${COPY_NAME}`;
  }

  #asWriter<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#writes.then(work);
    this.#writes = result.catch(() => undefined);
    return result;
  }

  #asReader<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#readings.then(work);
    this.#readings = result.catch(() => undefined);
    return result;
  }
}
