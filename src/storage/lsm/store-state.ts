/**
 * What the store is now, and the one way to change that: a new manifest.
 *
 * Invariants:
 *  1. A file is durable before a manifest names it, and is removed only after a durable one has ceased to.
 *  2. Reads see a manifest only once it is durable. So a write is all or nothing, for readers and after a crash.
 *  3. One manifest is written at a time, and each is made from the one before.
 *  4. Once it is unknown which manifest the disk has, nothing is written or removed any more.
 */
import type { Disk } from '../../base/disk.ts';
import { DamagedError, isDiskFull, StoreWriteError } from '../errors.ts';
import type { ByteKey } from '../ordered-store.ts';
import { isFileOf } from './jobs.ts';
import { assertLayout, EMPTY_STRIPES, filesOf, type StoredFile, type Stripe, withJoined } from './layout.ts';
import { decodeManifest, encodeManifest, MANIFEST_NAME, type Manifest } from './manifest.ts';
import type { OpenFiles } from './open-files.ts';

const RUN_NAME = /^\d+-\d+\.run$/;

/** Whether a folder with these names has such a store, or what is left of one. */
export function isLsmFolder(names: readonly string[]): boolean {
  return names.some((name) => name === MANIFEST_NAME || RUN_NAME.test(name));
}

type Contents = Pick<Manifest, 'stripes' | 'records'>;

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
  #nextJob: number;
  #stored: Buffer;
  #commits: Promise<unknown> = Promise.resolve();

  private constructor(disk: Disk, folder: string, files: OpenFiles, stored: Buffer, now_ms: number) {
    const { stripes, records, nextJob } = decodeManifest(stored, now_ms);
    assertLayout(stripes);
    this.stripes = stripes;
    this.records = records;
    this.#disk = disk;
    this.#folder = folder;
    this.#files = files;
    this.#nextJob = nextJob;
    this.#stored = stored;
    this.#measure();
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
  static async read(disk: Disk, folder: string, files: OpenFiles, now_ms: number): Promise<StoreState> {
    const names = await disk.list(folder);
    const hasManifest = names.includes(MANIFEST_NAME);
    if (!hasManifest && isLsmFolder(names)) throw new DamagedError('its manifest is missing');
    const stored = hasManifest ? await disk.readFile(`${folder}/${MANIFEST_NAME}`) : emptyManifest();
    return new StoreState(disk, folder, files, stored, now_ms);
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
      const commit = this.#commits.then(() => this.#commit(change(made), made));
      this.#commits = commit.catch(() => undefined);
      unused = await commit;
    } catch (error) {
      for (const file of made) this.#files.forget(file);
      if (this.failure === null && jobs.length > 0) await this.#removeFilesOf(jobs);
      throw error;
    }
    for (const file of unused) this.#files.forget(file);
    for (const { name } of unused)
      await this.#disk.remove(`${this.#folder}/${name}`).catch((error) => this.fail(error));
  }

  /** Joins small stripes. That changes no answer, so it waits for the next manifest. Not during a merge. */
  joinStripes(bytes: number): Promise<void> {
    const joined = this.#commits.then(() => {
      this.stripes = withJoined(this.stripes, bytes);
    });
    this.#commits = joined;
    return joined;
  }

  fail(cause: unknown): StoreWriteError {
    this.failure ??= new StoreWriteError(this.#folder, cause);
    return this.failure;
  }

  /** Resolves with the files that are not in use afterwards. */
  async #commit(contents: Partial<Contents>, made: readonly StoredFile[]): Promise<StoredFile[]> {
    if (this.failure !== null) throw this.failure;
    const { stripes = this.stripes, records = this.records } = contents;
    assertLayout(stripes);
    const path = `${this.#folder}/${MANIFEST_NAME}`;
    const stored = encodeManifest({ nextJob: this.#nextJob, stripes, records });
    try {
      await this.#disk.replaceFile(path, stored);
    } catch (error) {
      const isAsBefore = isDiskFull(error) && (await this.#disk.readFile(path).catch(() => null))?.equals(this.#stored);
      throw isAsBefore ? error : this.fail(error);
    }
    const before = filesOf(this.stripes);
    const after = filesOf(stripes);
    this.stripes = stripes;
    this.records = records;
    this.#stored = stored;
    this.#measure();
    return [...before.keys(), ...made].filter((file) => !after.has(file));
  }

  async #removeFilesOf(jobs: readonly number[]): Promise<void> {
    for (const name of await this.#disk.list(this.#folder))
      if (jobs.some((job) => isFileOf(job, name))) await this.#disk.remove(`${this.#folder}/${name}`);
  }

  #measure(): void {
    this.bytes = [...filesOf(this.stripes).keys()].reduce((sum, { bytes }) => sum + bytes, this.#stored.length);
  }
}

function emptyManifest(): Buffer {
  return encodeManifest({ nextJob: 1, stripes: EMPTY_STRIPES, records: new Map() });
}
