/** The system's own lock on an open file. It ends when the file is closed or its process ends, in whatever way. */
import { createRequire } from 'node:module';
import { errnoOf } from '../base/errors.ts';

/** `none`: this file system has no locks, or there is no build of the library for this machine. */
export type FileLock = 'taken' | 'refused' | 'none';

/** What is used of `fs-native-extensions`. */
interface Library {
  /** False when another open file has the lock; throws when there can be none. */
  tryLock(fd: number): boolean;
}

const UNSUPPORTED = ['ENOLCK', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP', 'EINVAL'];

/** Locks the whole file, which has to be open for writing, for this one `fd`. */
export function lockFile(fd: number): FileLock {
  const library = load();
  if (library === null) return 'none';
  try {
    return library.tryLock(fd) ? 'taken' : 'refused';
  } catch (error) {
    if (UNSUPPORTED.includes(errnoOf(error))) return 'none';
    throw error;
  }
}

function load(): Library | null {
  try {
    return createRequire(import.meta.url)('fs-native-extensions') as Library;
  } catch {
    return null;
  }
}
