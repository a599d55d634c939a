import { randomUUID } from 'node:crypto';
import { chmod, rename, rm, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { FolkmootError } from '../base/errors.ts';

/** Has `write` make a file or folder under another name, so that an export that fails leaves nothing that looks complete. Only its owner may read the result. */
export async function writeWhole(path: string, write: (temporary: string) => Promise<void>): Promise<void> {
  const temporary = `${resolve(path)}.${randomUUID().slice(0, 8)}.part`;
  try {
    await write(temporary);
    await chmod(temporary, (await stat(temporary)).isDirectory() ? 0o700 : 0o600);
    await rename(temporary, resolve(path));
  } catch (error) {
    await rm(temporary, { recursive: true, force: true }).catch(() => undefined);
    throw fileError(error, path);
  }
}

/** Errors that are not the system's pass unchanged. */
export function fileError(cause: unknown, path: string): unknown {
  if (!(cause instanceof Error && 'syscall' in cause)) return cause;
  const cure = 'Check the path, its permissions and the room on the disk.';
  return new FolkmootError('BAD_REQUEST', `${path} cannot be used: ${cause.message}`, cure, { cause });
}
