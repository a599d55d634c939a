/**
 * Whether a file is missing, for who then makes it anew or removes something. A network file system answers ENOENT while it is away, and
 * any other error says nothing at all. So a file is missing only if a listing that has succeeded lacks it.
 */
import { lstat, readdir, readFile } from 'node:fs/promises';
import { basename, dirname, resolve } from 'node:path';
import { errnoOf } from './errors.ts';

/** Rejects when that cannot be found out now. */
export async function isThere(path: string): Promise<boolean> {
  return (await unlessAbsent(path, () => lstat(path))) !== null;
}

/** Empty when there is no such file. */
export async function textIfThere(path: string, encoding: BufferEncoding = 'utf8'): Promise<string> {
  return (await unlessAbsent(path, () => readFile(path, encoding))) ?? '';
}

/** What `read` makes of `path`, or null when there is no such file. */
export async function unlessAbsent<T>(path: string, read: () => Promise<T>): Promise<T | null> {
  for (let isRepeated = false; ; isRepeated = true) {
    try {
      return await read();
    } catch (cause) {
      if (errnoOf(cause) === 'ENOTDIR') return null;
      if (errnoOf(cause) !== 'ENOENT') throw cause;
      if (!(await isListed(resolve(path)))) return null;
      // The first time, it may just have been made.
      if (isRepeated)
        throw Object.assign(new Error(`ESTALE: ${path} is listed, but cannot be read`, { cause }), { code: 'ESTALE' });
    }
  }
}

async function isListed(path: string): Promise<boolean> {
  const folder = dirname(path);
  if (folder === path) return true;
  const names = await unlessAbsent(folder, () => readdir(folder)).catch((error: unknown) => {
    // A folder that may only be passed has no second opinion.
    if (errnoOf(error) === 'EACCES') return null;
    throw error;
  });
  return names?.includes(basename(path)) ?? false;
}
