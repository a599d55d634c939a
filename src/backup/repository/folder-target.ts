/** A folder as a target. Only its owner can read it, since backups hold all data and the hashes of passwords. */
import { randomUUID } from 'node:crypto';
import { mkdir, readdir, readFile, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { unlessAbsent } from '../../base/absence.ts';
import { errnoOf, FolkmootError } from '../../base/errors.ts';
import { syncFolder } from '../../pg/server/folders.ts';
import { historyLost } from './history.ts';
import { ErrorAnswer, inBatches, type Target } from './target.ts';

/** The folder is missing, or the server of its share is. */
const GONE = ['ENOENT', 'ENOTDIR', 'ENOTCONN', 'EHOSTDOWN', 'EHOSTUNREACH', 'ETIMEDOUT'];

export class FolderTarget implements Target {
  readonly location: string;
  readonly #marker: string | undefined;

  /**
   * Only writing the file `marker` makes the folder, and nothing else is written while that file is missing. So a folder that
   * was renamed or unmounted is not filled anew on another disk.
   */
  constructor(folder: string, marker?: string) {
    this.location = resolve(folder);
    this.#marker = marker;
  }

  async write(name: string, bytes: Buffer): Promise<void> {
    const path = join(this.location, name);
    const temporary = `${path}.${randomUUID()}.part`;
    try {
      if (name === this.#marker) await makeFolder(this.location);
      else await this.#makeInner(dirname(name));
      await writeFile(temporary, bytes, { mode: 0o600, flush: true });
      await rename(temporary, path);
      await syncFolder(dirname(path));
    } catch (error) {
      await rm(temporary, { force: true }).catch(() => undefined);
      throw this.#explained(error);
    }
  }

  read(name: string): Promise<Buffer | null> {
    return this.#unlessMissing(name, (path) => readFile(path));
  }

  async list(folder: string): Promise<Map<string, number>> {
    const files = new Map<string, number>();
    const names = await this.#unlessMissing(folder, (path) => readdir(path, { recursive: true }));
    await inBatches(names ?? [], async (name) => {
      const found = await this.#unlessMissing(join(folder, name), (path) => stat(path));
      if (found?.isFile()) files.set(`${folder}/${name}`, found.size);
    });
    return files;
  }

  async names(folder: string, after: string, count_max: number): Promise<string[]> {
    const names = await this.#unlessMissing(folder, (path) =>
      readdir(path).catch(async (error: unknown) => {
        // A stray file among the chains has nothing in it, as in a bucket.
        if (errnoOf(error) === 'ENOTDIR' && folder.includes('/') && (await stat(path)).isFile()) return [];
        throw error;
      }),
    );
    return (names ?? [])
      .filter((name) => name > after && !name.endsWith('.part'))
      .sort()
      .slice(0, count_max);
  }

  async remove(name: string): Promise<void> {
    await this.#unlessMissing(name, (path) => rm(path));
    // Succeeds only with the folder's last file. Folders at the top stay, with their owner.
    if (dirname(name).includes('/')) await rmdir(dirname(join(this.location, name))).catch(() => undefined);
  }

  async makeFolder(folder: string): Promise<void> {
    const path = join(this.location, folder);
    // One of another account is replaced if it is empty.
    await readdir(path).catch(() => rmdir(path).catch(() => undefined));
    await this.#makeInner(folder).catch((error: unknown) => {
      throw this.#explained(error);
    });
  }

  async #makeInner(folder: string): Promise<void> {
    if (this.#marker !== undefined) await stat(join(this.location, this.#marker));
    let path = this.location;
    for (const part of folder === '.' ? [] : folder.split('/')) {
      path = join(path, part);
      try {
        await mkdir(path, { mode: 0o700 });
        await syncFolder(dirname(path));
      } catch (error) {
        if (errnoOf(error) !== 'EEXIST') throw error;
      }
    }
  }

  /** Writers delete what has no seal, and take back a seal that has no data, so ENOENT alone is not believed. */
  #unlessMissing<Result>(name: string, work: (path: string) => Promise<Result>): Promise<Result | null> {
    const path = join(this.location, name);
    const attempt = (): Promise<Result> =>
      work(path).catch((error: unknown) => {
        // A file in place of a folder is no empty target.
        throw errnoOf(error) === 'ENOTDIR' ? this.#explained(error) : error;
      });
    return unlessAbsent(path, attempt).catch((error: unknown) => {
      throw error instanceof FolkmootError ? error : this.#explained(error);
    });
  }

  #explained(cause: unknown): FolkmootError {
    if (errnoOf(cause) === 'ENOENT' && this.#marker !== undefined) return historyLost(this.location);
    if (['ENOSPC', 'EDQUOT'].includes(errnoOf(cause))) {
      const text = `the disk that holds ${this.location} is full`;
      return new ErrorAnswer('BACKUP_TARGET_FULL', text, 'Make room, or keep fewer backups.', { cause });
    }
    const text = `${this.location} cannot be used: ${(cause as Error).message}`;
    return new (GONE.includes(errnoOf(cause)) ? FolkmootError : ErrorAnswer)(
      'BACKUP_TARGET_REFUSED',
      text,
      'Let this user read and write that folder, or name another one.',
      { cause },
    );
  }
}

async function makeFolder(path: string): Promise<void> {
  const first = await mkdir(path, { recursive: true, mode: 0o700 });
  if (first === undefined) return;
  for (let made = path; made !== dirname(first); made = dirname(made)) await syncFolder(dirname(made));
}
