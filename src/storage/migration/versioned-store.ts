/**
 * The store of a node: the old file below cluster version 5, sorted files from then on, and the migration from one to the other. What is
 * in the folder says which of them it is, so that every crash leaves one of these states:
 *
 *   sorted files                 old file   the store is
 *   none                         none       nothing, until the cluster version is known
 *   none, or empty               there      the old file
 *   with progress                there      migrating (migrating-store.ts)
 *   with progress at the end     any        migrating; the old file is to be removed, and then the progress
 *   without progress, otherwise  any        the sorted files
 */
import { AssertionError, assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { threshold } from '../../base/thresholds.ts';
import {
  DamagedError,
  isDiskFull,
  isStateFault,
  StoreDamagedError,
  StoreFullError,
  StoreOpenError,
  StoreWriteError,
} from '../errors.ts';
import { RECORDS_FIRST } from '../lsm/layout.ts';
import type { LsmStore } from '../lsm/lsm-store.ts';
import { damagedFrom } from '../lsm/sorted-file.ts';
import {
  type ByteKey,
  type KeyRange,
  type OrderedStore,
  rangeOfKey,
  type ScrubbedPart,
  type Visitor,
} from '../ordered-store.ts';
import { MARKS } from './marks.ts';
import { MigratingStore } from './migrating-store.ts';
import type { OldStore } from './old-store.ts';
import { END, progressRecord, readProgress } from './progress.ts';

/** Of the old file. Flushes wait for one step at most, but each step costs a file, a manifest and their syncs. */
const STEP_BYTES = threshold('storage.migration-step-bytes', 16 * 1024 * 1024, 4_096);
/** The first step, and one after a failure, take this part of that: they need less room, and less is done in vain. */
const FIRST_STEP_PART = 1 / 4;
/** A migration leaves so much of the disk to the node's own writes, or what is in use of the old file if that is less. */
const SPARED_BYTES = 64 * 1024 * 1024;
const RETRY_MS = 1_000;
/** After a step that has failed, so many times its length is added to that. */
const RETRY_FACTOR = 20;
const NO_ROOM = 'the disk has no room for it';

/** The files in the store's folder. Opening makes a store that is not there. */
export interface StoreFolder {
  readonly path: string;
  look(): Promise<{ readonly hasOld: boolean; readonly hasSorted: boolean }>;
  openOld(mayWrite: boolean): Promise<OldStore>;
  /** Durably. */
  removeOld(): Promise<void>;
  openSorted(): Promise<LsmStore>;
}

export interface VersionedStoreOptions {
  readonly folder: StoreFolder;
  readonly clock: Pick<Clock, 'monotonic_ms' | 'after'>;
  readonly nextTurn: () => Promise<void>;
  readonly logger: Logger;
  /** The node must end. */
  readonly failed: (error: Error) => void;
}

export interface MigrationStatus {
  /** Of the old file's entries, rounded down. */
  readonly percent: number;
  /** Why it does not get on; left out while it does. */
  readonly problem?: string | undefined;
}

export class VersionedStore implements OrderedStore, Required<Omit<OrderedStore, 'keyWalker' | 'coldReads'>> {
  readonly #options: VersionedStoreOptions;
  #current: OrderedStore;
  /** Set while that is `#current`. */
  #old: OldStore | null;
  /** Resolves when the migration has ended, or the store is closed. */
  #migration: Promise<void> | null = null;
  #problem: string | undefined;
  /** Writes and the steps of a migration take turns. */
  #turns: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #isStepWaiting = false;
  #stepPart = FIRST_STEP_PART;
  /** A part of the old file that has been checked, and has more keys than the last step took. */
  #checked: ScrubbedPart | null = null;
  /** Later by the time that the step has waited for its turn. */
  #stepBegin_ms = 0;
  /** Ends the migration's rest. */
  #wake: () => void = () => undefined;
  #suspected: (range: KeyRange) => void = () => undefined;
  #isClosed = false;

  private constructor(options: VersionedStoreOptions, current: OrderedStore, old: OldStore | null) {
    this.#options = options;
    this.#current = current;
    this.#old = old;
  }

  /** Opens what is there, and makes nothing. Rejects with `StoreOpenError`, whose cause is a `DamagedError` when all is lost. */
  static async open(options: VersionedStoreOptions): Promise<VersionedStore> {
    const { folder, nextTurn } = options;
    const { hasOld, hasSorted } = await folder.look();
    if (hasSorted) {
      const sorted = await folder.openSorted();
      const progress = readProgress(sorted);
      let old: OldStore | null = null;
      try {
        if (progress !== null) {
          if (hasOld && progress.cursor !== END) old = await folder.openOld(false);
          return new VersionedStore(options, new MigratingStore(sorted, old, progress, nextTurn), null);
        }
      } catch (error) {
        await sorted.close();
        await old?.close();
        throw isStateFault(error) ? new StoreOpenError(folder.path, error) : error;
      }
      if (!hasOld || sorted.firstKey('', END) !== undefined) return new VersionedStore(options, sorted, null);
      await sorted.close();
    }
    const old = hasOld ? await folder.openOld(true) : null;
    return new VersionedStore(options, old ?? NOTHING, old);
  }

  /**
   * Before the first write, and again when the cluster version has risen. `isSorted`: the folder is closed to older releases, durably.
   * A migration goes on in the background.
   */
  async useFormat(isSorted: boolean): Promise<void> {
    const { folder } = this.#options;
    if (this.#current === NOTHING) {
      await this.#inTurn(async () => {
        if (this.#current !== NOTHING || this.#isClosed) return;
        this.#old = isSorted ? null : await folder.openOld(true);
        this.#current = this.#old ?? (await folder.openSorted());
      });
    }
    if (this.#current instanceof MigratingStore || (isSorted && this.#old !== null))
      this.#migration ??= this.#migrate();
  }

  /** Null unless the old file is being migrated. */
  get migration(): MigrationStatus | null {
    const current = this.#current;
    const problem = this.#problem === undefined ? {} : { problem: this.#problem };
    if (!(current instanceof MigratingStore)) return this.#migration && this.#old && { percent: 0, ...problem };
    const { passed, total } = current.progress;
    return current.file && { percent: Math.floor((100 * passed) / Math.max(1, total)), ...problem };
  }

  /** The free space that a migration would need. Sorted files are no larger than the pages in use, and most are far smaller. */
  get bytesToMigrate(): number {
    const old = this.#old;
    return old === null ? 0 : Math.ceil(old.usedBytes + 2 * sparedBeside(old));
  }

  async #migrate(): Promise<void> {
    const { clock, logger, failed } = this.#options;
    logger.info({ size_bytes: this.sizeBytes() }, 'migrating the store to sorted files');
    while (!this.#isClosed && (this.#old !== null || this.#current instanceof MigratingStore)) {
      this.#stepBegin_ms = clock.monotonic_ms();
      try {
        await this.#step();
        this.#problem = undefined;
        // Writers that have waited get as much time as the step has taken.
        if (this.#waiting > 0) await this.#rest(clock.monotonic_ms() - this.#stepBegin_ms);
      } catch (error) {
        const fatal = this.#fatalOf(error as Error);
        this.#report(isOutOfRoom(error) ? NO_ROOM : (error as Error).message);
        if (fatal !== null) return failed(fatal);
        await this.#rest(RETRY_MS + RETRY_FACTOR * (clock.monotonic_ms() - this.#stepBegin_ms));
      }
    }
  }

  async #step(): Promise<void> {
    const current = this.#current;
    if (!(current instanceof MigratingStore)) return this.#begin(this.#old as OldStore);
    const { file, progress } = current;
    if (file === null || progress.cursor === END) return this.#end(current);
    const checked = this.#checked ?? (await file.check(progress.cursor, this.#stepPart * STEP_BYTES.value));
    this.#checked = null;
    this.#stepPart = FIRST_STEP_PART;
    try {
      const asked_ms = this.#options.clock.monotonic_ms();
      this.#isStepWaiting = true;
      await this.#inTurn(() => {
        this.#isStepWaiting = false;
        this.#stepBegin_ms += this.#options.clock.monotonic_ms() - asked_ms;
        return current.copy(checked, sparedBeside(file));
      });
    } catch (error) {
      if (error instanceof StoreDamagedError) this.#suspected(rangeOfKey(damagedFrom(error)));
      throw error;
    }
    this.#stepPart = 1;
    if (current.progress.cursor !== (checked.next ?? END)) this.#checked = checked;
    for (const range of checked.damaged) this.#suspected(range);
  }

  /** Without room to end, the old file stays in use, since it has room of its own for deletions. */
  async #begin(old: OldStore): Promise<void> {
    const { folder, nextTurn } = this.#options;
    await old.stopCompacting();
    const needed = this.bytesToMigrate - sparedBeside(old);
    if ((await this.freeBytes()) < needed) throw new StoreFullError(folder.path, needed);
    await this.#inTurn(async () => {
      const sorted = await folder.openSorted();
      const progress = { cursor: '', passed: 0, total: old.entryCount, damaged: [], writes: 0 };
      await sorted.write([], [], [progressRecord(progress)]).catch(async (error: unknown) => {
        await sorted.close();
        throw error;
      });
      this.#current = new MigratingStore(sorted, old, progress, nextTurn);
      this.#old = null;
      this.watchDamage(this.#suspected);
    });
  }

  async #end(migrating: MigratingStore): Promise<void> {
    const { folder, logger } = this.#options;
    if (migrating.file !== null) await this.#inTurn(() => migrating.giveUpFile());
    await folder.removeOld();
    const { damaged } = migrating.progress;
    logger.info({ size_bytes: this.sizeBytes(), damagedValues: damaged.length }, 'the store is migrated');
    while (migrating.progress.damaged.length > 0) {
      if (this.#isClosed) return;
      await this.#rest(RETRY_MS);
    }
    await this.#inTurn(async () => {
      await migrating.sorted.write([MARKS], [], [progressRecord(null)]);
      this.#current = migrating.sorted;
    });
  }

  /** Null when the step may be tried again. A block that is damaged goes when its replica is rebuilt. */
  #fatalOf(error: Error): Error | null {
    if (error instanceof AssertionError || error instanceof StoreWriteError) return error;
    if (!(error instanceof DamagedError) || error instanceof StoreDamagedError) return null;
    if (this.#current instanceof MigratingStore) this.#current.file?.suspectDamage();
    const cure = 'Start the node again: it puts the store aside and is rebuilt from its peers.';
    return new FolkmootError('DATA_DAMAGED', `the store is damaged: ${error.message}`, cure, { cause: error });
  }

  #report(problem: string): void {
    if (problem !== this.#problem) this.#options.logger.warn({ problem }, 'the migration of the store waits');
    this.#problem = problem;
  }

  #rest(duration_ms: number): Promise<void> {
    if (this.#isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = this.#options.clock.after(duration_ms, resolve);
      this.#wake = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #inTurn(work: () => Promise<void>): Promise<void> {
    const done = this.#turns.then(work);
    this.#turns = done.catch(() => undefined);
    return done;
  }

  get damaged(): readonly KeyRange[] {
    return this.#current.damaged;
  }

  get deletesRanges(): boolean {
    return this.#current.deletesRanges === true;
  }

  get isUnchecked(): boolean {
    return this.#current.isUnchecked === true;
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

  get coldReads(): OrderedStore['coldReads'] {
    return this.#current.coldReads;
  }

  get keyWalker(): OrderedStore['keyWalker'] {
    return this.#current.keyWalker;
  }

  keyAt(lo: ByteKey, hi: ByteKey, index: number): ByteKey | undefined {
    return this.#current.keyAt(lo, hi, index);
  }

  write(...[ranges, entries, trailer, inSteps, mayRest]: Parameters<OrderedStore['write']>): Promise<void> {
    const unlessAwaited = mayRest && ((written: number) => mayRest(written) && !this.#isStepWaiting);
    this.#waiting += 1;
    return this.#inTurn(() => this.#current.write(ranges, entries, trailer, inSteps, unlessAwaited)).finally(() => {
      this.#waiting -= 1;
    });
  }

  async freeBytes(): Promise<number> {
    return (await this.#current.freeBytes?.()) ?? Number.POSITIVE_INFINITY;
  }

  wantRoom(isWanted: boolean): void {
    this.#current.wantRoom?.(isWanted);
  }

  setWriteLag(lag_ms: number): void {
    this.#current.setWriteLag?.(lag_ms);
  }

  reusableBytes(): number {
    return this.#current.reusableBytes?.() ?? 0;
  }

  garbageBytes(): number {
    return this.#current.garbageBytes?.() ?? this.reusableBytes();
  }

  async scrub(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    // A pass that began in the old file may have come to its records.
    const part = this.#old === null && from >= RECORDS_FIRST ? undefined : await this.#current.scrub?.(from, bytes);
    return part ?? { next: null, bytes: 0, damaged: [] };
  }

  watchDamage(listener: (range: KeyRange) => void): void {
    this.#suspected = listener;
    const current = this.#current;
    current.watchDamage?.(listener);
    // The migration may have begun before anybody listened.
    if (current instanceof MigratingStore) for (const key of current.progress.damaged) listener(rangeOfKey(key));
  }

  /** A migration compacts, so one that is under way is waited for. */
  async compact(): Promise<void> {
    const { clock } = this.#options;
    for (let migration = this.migration; migration !== null; migration = this.migration) {
      if (this.#isClosed) throw new FolkmootError('UNAVAILABLE', 'the node stops', 'Compact it when it runs again.');
      if (migration.problem !== undefined) {
        const cause = `the store is being migrated, and ${migration.problem}`;
        throw new FolkmootError('CONFLICT', cause, 'See "folkmoot doctor". The migration compacts the store.');
      }
      await new Promise<void>((resolve) => clock.after(RETRY_MS / 10, resolve));
    }
    const current = this.#current;
    await (current instanceof MigratingStore ? current.sorted : current).compact?.();
  }

  estimateBytes(ranges: readonly KeyRange[]): Promise<number> {
    return this.#current.estimateBytes(ranges);
  }

  sizeBytes(): number {
    return this.#current.sizeBytes();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#wake();
    await this.#migration;
    await this.#turns;
    await this.#current.close();
  }
}

function sparedBeside(old: OldStore): number {
  return Math.min(SPARED_BYTES, old.usedBytes);
}

function isOutOfRoom(error: unknown): boolean {
  return error instanceof StoreFullError || isDiskFull(error) || isDiskFull((error as Error).cause);
}

const NOTHING: OrderedStore = {
  damaged: [],
  get: () => undefined,
  scan: () => undefined,
  firstKey: () => undefined,
  count: () => 0,
  keyAt: () => undefined,
  write: async () => assert(false, 'the format of a store is chosen before it is written'),
  estimateBytes: async () => 0,
  sizeBytes: () => 0,
  close: async () => undefined,
};
