/**
 * What the store is now, and the one way to change that: a commit to the manifest.
 *
 * Invariants:
 *  1. A file is durable before a manifest names it, and is removed only after a durable one has ceased to.
 *  2. Reads see a manifest only once it is durable. So a write is all or nothing, for readers and after a crash.
 *  3. One manifest is written at a time, and each is made from the one before.
 *  4. Once it is unknown which manifest the disk has, nothing is written or removed any more.
 *  5. No name is used twice: a manifest counts the jobs beyond those of its files.
 */
import { assert } from '../../base/assert.ts';
import type { Disk } from '../../base/disk.ts';
import { threshold } from '../../base/thresholds.ts';
import { DamagedError, StoreReadError, StoreWriteError } from '../errors.ts';
import type { ByteKey } from '../ordered-store.ts';
import { isFileOf } from './jobs.ts';
import {
  assertFile,
  bytesOf,
  changeOf,
  EMPTY_STRIPES,
  filesOf,
  type LayoutChange,
  RECORDS_FIRST,
  type StoredFile,
  type Stripe,
} from './layout.ts';
import { decodeManifest, logOf, MANIFEST_NAME, ManifestEncoder, partNamesOf } from './manifest.ts';
import type { Contents } from './manifest-edits.ts';
import { ManifestFiles, type StoredManifest } from './manifest-files.ts';
import type { OpenFiles } from './open-files.ts';
import type { Retry } from './retry.ts';

const RUN_NAME = /^\d+-\d+\.run$/;
const JOB_FILE_NAME = /^\d+-\d+\.(run|edits)$/;
/** A commit waits for the removal of so many files, whose room the next write may need. Any others go in the background. */
const AWAITED_REMOVALS = threshold('storage.awaited-removals', 8);

/** Whether a folder with these names has such a store, or what is left of one. */
function isLsmFolder(names: readonly string[]): boolean {
  return names.some((name) => name === MANIFEST_NAME || JOB_FILE_NAME.test(name));
}

export interface StoreStateOptions {
  readonly disk: Disk;
  readonly folder: string;
  readonly files: OpenFiles;
  readonly retry: Retry;
  readonly manifestBytes: number | undefined;
}

export interface StateWatcher {
  /** The stripes have just changed so. */
  changed(change: LayoutChange): void;
  /** Files have been removed in the background. */
  freed(): void;
}

export class StoreState {
  stripes: readonly Stripe[];
  records: ReadonlyMap<ByteKey, Buffer>;
  /** Set once nothing can be written any more. */
  failure: StoreWriteError | null = null;
  watcher: StateWatcher | null = null;
  readonly manifest: ManifestFiles;
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #files: OpenFiles;
  readonly #retry: Retry;
  #filesBytes = 0;
  /** What the runs take, without what their deletions hide. */
  #liveBytes = 0;
  #nextJob: number;
  #commits: Promise<unknown> = Promise.resolve();
  #removals: Promise<void> = Promise.resolve();

  private constructor(options: StoreStateOptions, stored: StoredManifest) {
    const { disk, folder, files, retry, manifestBytes: headBytesMax } = options;
    const { stripes, records, nextJob } = stored.manifest;
    const change = changeOf([...EMPTY_STRIPES], stripes);
    for (const file of change.added) assertNew(file, nextJob);
    this.stripes = stripes;
    this.records = records;
    const fail = (cause: unknown): Error => this.fail(cause);
    this.manifest = new ManifestFiles({ disk, folder, retry, headBytesMax, fail }, stored, change);
    this.#disk = disk;
    this.#folder = folder;
    this.#files = files;
    this.#retry = retry;
    this.#nextJob = nextJob;
    this.#apply(stripes, change);
  }

  /** Makes an empty store where there is none, and makes durable the manifest of one that is there. */
  static async prepare(disk: Disk, folder: string): Promise<void> {
    await disk.makeFolder(folder);
    const names = await disk.list(folder);
    const path = `${folder}/${MANIFEST_NAME}`;
    // The last process may have ended between renaming the manifest and syncing its folder.
    if (names.includes(MANIFEST_NAME)) await disk.rename(path, path);
    else if (!isLsmFolder(names)) await disk.replaceFile(path, emptyManifest());
  }

  /** Changes nothing on the disk. Throws `DamagedError` for its manifest. */
  static async read(options: StoreStateOptions, now_ms: number): Promise<StoreState> {
    const { disk, folder } = options;
    const names = await disk.list(folder);
    const hasManifest = names.includes(MANIFEST_NAME);
    if (!hasManifest && isLsmFolder(names)) throw new DamagedError('its manifest is missing');
    const head = hasManifest ? await disk.readFile(`${folder}/${MANIFEST_NAME}`) : emptyManifest();
    const log = logOf(head);
    const listed = new Set(names);
    const parts = new Map<string, Buffer>();
    for (const name of partNamesOf(log))
      if (listed.has(name)) parts.set(name, await disk.readFile(`${folder}/${name}`));
    return new StoreState(options, { manifest: decodeManifest(head, now_ms, (name) => parts.get(name)), head, log });
  }

  /** Of the files and the manifest. */
  get bytes(): number {
    return this.#filesBytes + this.manifest.bytes;
  }

  /** What deletions hide, and the parts of files that are not in use. */
  get garbageBytes(): number {
    return Math.max(0, this.#filesBytes - Math.max(0, this.#liveBytes));
  }

  /** Removes what a crash has left. Before the first job. */
  async removeLeftovers(): Promise<void> {
    const named = new Set(this.manifest.partNames);
    for (const { name } of filesOf(this.stripes).keys()) named.add(name);
    const names = await this.#disk.list(this.#folder);
    await this.#remove(names.filter((name) => JOB_FILE_NAME.test(name) && !named.has(name)));
  }

  /**
   * Runs a job that makes files, and then commits what `change` makes of them and of the state as it is by then. Files that this does
   * not name are removed, also after a rejection. Then the state is as it was, unless `failure` is set. `study` may read the files
   * first, while other commits go on.
   */
  async update(
    make: (job: () => number) => Promise<readonly StoredFile[]>,
    change: (made: readonly StoredFile[]) => Partial<Contents>,
    study?: (made: readonly StoredFile[]) => Promise<void>,
  ): Promise<void> {
    const jobs: number[] = [];
    let made: readonly StoredFile[] = [];
    let unused: string[];
    try {
      made = await make(() => {
        jobs.push(this.#nextJob);
        return this.#nextJob++;
      });
      for (const file of made) assertNew(file, this.#nextJob);
      assert(
        made.every(({ name }) => jobs.some((job) => isFileOf(job, name))),
        'a job names its files after itself',
      );
      if (study !== undefined) await study(made);
      unused = await this.#inTurn(() => this.#commit(change(made), made));
    } catch (error) {
      for (const file of made) this.#files.forget(file);
      if (this.failure === null && jobs.length > 0) await this.#removeFilesOf(jobs);
      throw error;
    }
    await this.#removeUnused(unused);
  }

  /** Writes the manifest's list anew, beside other commits. After a rejection the state is as it was, unless `failure` is set. */
  async rewriteManifest(): Promise<void> {
    const job = this.#nextJob++;
    let unused: string[];
    try {
      unused = await this.manifest.writeList(job, (step) => this.#inTurn(() => step(this.#nextJob)));
    } catch (error) {
      if (this.failure === null) await this.#removeFilesOf([job]);
      throw error;
    }
    await this.#removeUnused(unused);
  }

  /** Resolves when the files that have fallen out of use so far are gone. */
  removed(): Promise<void> {
    return this.#removals;
  }

  /** Joins and cuts stripes. That changes no answer, so it waits for the next manifest. Not during a merge. */
  moveBounds(move: (stripes: readonly Stripe[]) => readonly Stripe[]): Promise<void> {
    const moved = this.#commits.then(() => {
      const stripes = move(this.stripes);
      if (stripes === this.stripes) return;
      const change = changeOf(this.stripes, stripes);
      assert(change.added.length + change.dropped.length === 0, 'other bounds use the same files');
      this.manifest.moved(change);
      this.#apply(stripes, change);
    });
    this.#commits = moved;
    return moved;
  }

  fail(cause: unknown): StoreWriteError {
    this.failure ??= new StoreWriteError(this.#folder, cause);
    return this.failure;
  }

  #inTurn<T>(commit: () => Promise<T>): Promise<T> {
    const done = this.#commits.then(() => (this.failure === null ? commit() : Promise.reject(this.failure)));
    this.#commits = done.catch(() => undefined);
    return done;
  }

  /** Resolves with the names of the files that are not in use afterwards. */
  async #commit(contents: Partial<Contents>, made: readonly StoredFile[]): Promise<string[]> {
    const { stripes = this.stripes, records = this.records } = contents;
    const change = changeOf(this.stripes, stripes);
    const { added, dropped } = change;
    for (const key of records.keys()) assert(key >= RECORDS_FIRST, 'only records are kept in the manifest');
    for (const file of added) assert(made.includes(file), 'a manifest names only files that are durable');
    const unused = [...dropped, ...made.filter((file) => !added.includes(file))];
    const parts = await this.manifest.write({ nextJob: this.#nextJob, stripes, records }, this.stripes, change);
    this.records = records;
    this.#apply(stripes, change);
    for (const file of unused) {
      assert(!filesOf(stripes).has(file), 'a file that is in use is not removed');
      this.#files.forget(file);
    }
    return unused.map(({ name }) => name).concat(parts);
  }

  #apply(stripes: readonly Stripe[], change: LayoutChange): void {
    change.apply();
    this.stripes = stripes;
    this.#filesBytes += bytesOf(change.added) - bytesOf(change.dropped);
    for (const { gone, come } of change.splices) this.#liveBytes += liveBytesOf(come) - liveBytesOf(gone);
    this.watcher?.changed(change);
  }

  async #removeUnused(names: readonly string[]): Promise<void> {
    const remove = (some: readonly string[]): Promise<void> => this.#remove(some).catch((why) => void this.fail(why));
    const later = names.slice(AWAITED_REMOVALS.value);
    if (later.length > 0) this.#removals = this.#removals.then(() => remove(later)).then(() => this.watcher?.freed());
    await remove(names.slice(0, AWAITED_REMOVALS.value));
  }

  async #removeFilesOf(jobs: readonly number[]): Promise<void> {
    const names = await this.#read(() => this.#disk.list(this.#folder));
    await this.#remove(names.filter((name) => JOB_FILE_NAME.test(name) && jobs.some((job) => isFileOf(job, name))));
  }

  #read<T>(read: () => Promise<T>): Promise<T> {
    return this.#retry(() => read().catch((cause) => Promise.reject(new StoreReadError(this.#folder, '', '', cause))));
  }

  /** A file that a crash brings back is a leftover. The one sync at the end lets the file system give out their room. */
  async #remove(names: readonly string[]): Promise<void> {
    for (const [at, name] of names.entries()) {
      const isDurable = at === names.length - 1;
      if (this.failure === null) await this.#retry(() => this.#disk.remove(`${this.#folder}/${name}`, isDurable));
    }
  }
}

function liveBytesOf(stripes: readonly Stripe[]): number {
  let bytes = 0;
  for (const { runs } of stripes) for (const run of runs) bytes += run.bytes - run.hiddenBytes;
  return bytes;
}

function assertNew(file: StoredFile, nextJob: number): void {
  assertFile(file);
  assert(RUN_NAME.test(file.name) && Number.parseInt(file.name, 10) < nextJob, 'no later job takes the name of a file');
}

function emptyManifest(): Buffer {
  return new ManifestEncoder().encode({ nextJob: 1, stripes: EMPTY_STRIPES, records: new Map() }, []);
}
