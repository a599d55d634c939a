/**
 * The system's own lock on an open file. It ends when the file is closed or its process ends, in whatever way. Node.js has none. The kind is
 * that of earlier releases, since on Linux the two kinds do not see each other.
 */
import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { FolkmootError } from '../../base/errors.ts';
import { koffi } from '../../base/link/linux.ts';

const F_OFD_SETLK = 37;
const F_WRLCK = 1;
const LOCK_EX = 2;
const LOCK_NB = 4;

/** Locks the whole file, which has to be open for writing, for this one `fd`. False when another open file has the lock. */
export function lockFile(fd: number, path: string): boolean {
  const libc = koffi().load(null);
  // A `struct flock` begins with its type. The zeros after it mean the whole file.
  const range = Int16Array.of(F_WRLCK, ...new Int16Array(15));
  const result: number =
    process.platform === 'linux'
      ? libc.func('int fcntl(int, int, ...)')(fd, F_OFD_SETLK, 'void *', range)
      : libc.func('int flock(int, int)')(fd, LOCK_EX | LOCK_NB);
  if (result === 0) return true;
  const errno = koffi().errno();
  if (errno === constants.errno.EAGAIN || errno === constants.errno.EACCES) return false;
  throw new FolkmootError(
    'FOLDER_UNUSABLE',
    `${path} cannot be locked (${getSystemErrorName(-errno)})`,
    'Choose a folder on a file system that has locks, such as ext4 or XFS.',
  );
}
