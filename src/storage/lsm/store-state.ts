/**
 * What the store is now, and the one way to change that: a new manifest.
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
import { DamagedError, isDiskFull, StoreReadError, StoreWriteError } from '../errors.ts';
import type { ByteKey } from '../ordered-store.ts';
import { isFileOf } from './jobs.ts';
import {
  assertFile,
  bytesOf,
  changeOf,
  EMPTY_STRIPES,
  filesOf,
  RECORDS_FIRST,
  type StoredFile,
  type Stripe,
} from './layout.ts';
import { decodeManifest, MANIFEST_NAME, type Manifest, ManifestEncoder } from './manifest.ts';
import type { OpenFiles } from './open-files.ts';
import type { Retry } from './retry.ts';

const RUN_NAME = /^\d+-\d+\.run$/;

/** Whether a folder with these names has such a store, or what is left of one. */
function isLsmFolder(names: readonly string[]): boolean {
  return names.some((name) => name === MANIFEST_NAME || RUN_NAME.test(name));
}

/** Removes a store that nobody has open. A crash leaves it whole, empty or gone. */
export async function removeLsmStore(disk: Disk, folder: string): Promise<void> {
  const manifest = `${folder}/${MANIFEST_NAME}`;
  await disk.replaceFile(manifest, emptyManifest());
  for (const name of await disk.list(folder)) if (/\.(run|reserve)$/.test(name)) await disk.remove(`${folder}/${name}`);
  await disk.remove(manifest);
}

type Contents = Pick<Manifest, 'stripes' | 'records'>;

export interface StoreStateOptions {
  readonly disk: Disk;
  readonly folder: string;
  readonly files: OpenFiles;
  readonly retry: Retry;
}

export class StoreState {
  stripes: readonly Stripe[];
  records: ReadonlyMap<ByteKey, Buffer>;
  /** Of the files and the manifest. */
  bytes = 0;
  /** Set once nothing can be written any more. */
  failure: StoreWriteError | null = null;
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #files: OpenFiles;
  readonly #retry: Retry;
  readonly #encoder = new ManifestEncoder();
  /** In the order of the manifest, where new ones come last. */
  #used: readonly StoredFile[];
  #nextJob: number;
  #stored: Buffer;
  #commits: Promise<unknown> = Promise.resolve();
  #isCommitting = false;

  private constructor({ disk, folder, files, retry }: StoreStateOptions, stored: Buffer, now_ms: number) {
    const { stripes, records, nextJob } = decodeManifest(stored, now_ms);
    const change = changeOf([], stripes);
    change.apply();
    for (const file of change.added) assertNew(file, nextJob);
    this.stripes = stripes;
    this.records = records;
    this.#disk = disk;
    this.#folder = folder;
    this.#files = files;
    this.#retry = retry;
    this.#nextJob = nextJob;
    this.#stored = stored;
    this.#used = change.added;
    this.bytes = stored.length + bytesOf(change.added);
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
    const stored = hasManifest ? await disk.readFile(`${folder}/${MANIFEST_NAME}`) : emptyManifest();
    return new StoreState(options, stored, now_ms);
  }

  get manifestBytes(): number {
    return this.#stored.length;
  }

  /** Removes what a crash has left. Before the first job. */
  async removeLeftovers(): Promise<void> {
    const named = new Set([...filesOf(this.stripes).keys()].map(({ name }) => name));
    for (const name of await this.#disk.list(this.#folder))
      if (RUN_NAME.test(name) && !named.has(name)) await this.#disk.remove(`${this.#folder}/${name}`);
  }

  /**
   * Runs a job that makes files, and then commits what `change` makes of them and of the state as it is by then. Files that this does
   * not name are removed, also after a rejection. Then the state is as it was, unless `failure` is set.
   */
  async update(
    make: (job: () => number) => Promise<readonly StoredFile[]>,
    change: (made: readonly StoredFile[]) => Partial<Contents>,
  ): Promise<void> {
    const jobs: number[] = [];
    let made: readonly StoredFile[] = [];
    let unused: StoredFile[];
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
      const commit = this.#commits.then(() => this.#commit(change(made), made));
      this.#commits = commit.catch(() => undefined);
      unused = await commit;
    } catch (error) {
      for (const file of made) this.#files.forget(file);
      if (this.failure === null && jobs.length > 0) await this.#removeFilesOf(jobs);
      throw error;
    }
    for (const file of unused) this.#files.forget(file);
    for (const file of unused) {
      assert(!filesOf(this.stripes).has(file), 'a file that is in use is not removed');
      if (this.failure === null) await this.#remove(file.name).catch((error) => this.fail(error));
    }
  }

  /** Joins and cuts stripes. That changes no answer, so it waits for the next manifest. Not during a merge. */
  moveBounds(move: (stripes: readonly Stripe[]) => readonly Stripe[]): Promise<void> {
    const moved = this.#commits.then(() => {
      assert(!this.#isCommitting, 'bounds are moved between two manifests');
      const stripes = move(this.stripes);
      if (stripes === this.stripes) return;
      const { added, dropped, apply } = changeOf(this.stripes, stripes);
      assert(added.length + dropped.length === 0, 'other bounds use the same files');
      apply();
      this.stripes = stripes;
    });
    this.#commits = moved;
    return moved;
  }

  fail(cause: unknown): StoreWriteError {
    this.failure ??= new StoreWriteError(this.#folder, cause);
    return this.failure;
  }

  /** Resolves with the files that are not in use afterwards. */
  async #commit(contents: Partial<Contents>, made: readonly StoredFile[]): Promise<StoredFile[]> {
    if (this.failure !== null) throw this.failure;
    const { stripes = this.stripes, records = this.records } = contents;
    const { added, dropped, apply } = changeOf(this.stripes, stripes);
    for (const key of records.keys()) assert(key >= RECORDS_FIRST, 'only records are kept in the manifest');
    for (const file of added) assert(made.includes(file), 'a manifest names only files that are durable');
    const unused = [...dropped, ...made.filter((file) => !added.includes(file))];
    const gone = new Set(dropped);
    const used = (gone.size === 0 ? this.#used : this.#used.filter((file) => !gone.has(file))).concat(added);
    const stored = this.#encoder.encode({ nextJob: this.#nextJob, stripes, records }, used);
    await this.#replaceManifest(stored);
    apply();
    assert(filesOf(stripes).size === used.length, 'a manifest lists the files of its runs');
    this.bytes += stored.length - this.#stored.length + bytesOf(added) - bytesOf(dropped);
    this.stripes = stripes;
    this.records = records;
    this.#stored = stored;
    this.#used = used;
    return unused;
  }

  async #replaceManifest(stored: Buffer): Promise<void> {
    assert(!this.#isCommitting, 'one manifest is written at a time');
    const path = `${this.#folder}/${MANIFEST_NAME}`;
    this.#isCommitting = true;
    try {
      await this.#retry(() => this.#disk.replaceFile(path, stored));
    } catch (error) {
      const found = isDiskFull(error) ? await this.#read(() => this.#disk.readFile(path)).catch(() => null) : null;
      throw found?.equals(this.#stored) ? error : this.fail(error);
    } finally {
      this.#isCommitting = false;
    }
  }

  async #removeFilesOf(jobs: readonly number[]): Promise<void> {
    for (const name of await this.#read(() => this.#disk.list(this.#folder)))
      if (jobs.some((job) => isFileOf(job, name))) await this.#remove(name);
  }

  #read<T>(read: () => Promise<T>): Promise<T> {
    return this.#retry(() => read().catch((cause) => Promise.reject(new StoreReadError(this.#folder, '', '', cause))));
  }

  #remove(name: string): Promise<void> {
    return this.#retry(() => this.#disk.remove(`${this.#folder}/${name}`));
  }
}

function assertNew(file: StoredFile, nextJob: number): void {
  assertFile(file);
  assert(RUN_NAME.test(file.name) && Number.parseInt(file.name, 10) < nextJob, 'no later job takes the name of a file');
}

function emptyManifest(): Buffer {
  return new ManifestEncoder().encode({ nextJob: 1, stripes: EMPTY_STRIPES, records: new Map() }, []);
}
