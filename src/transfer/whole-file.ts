/** The file of an export: private from its first byte, and under its name only when it is complete. */
import { mkdtempSync, rmSync } from 'node:fs';
import { chmod, rename, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { FolkmootError } from '../base/errors.ts';

const ENDING_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

/**
 * Has `write` make a file or folder inside a private folder beside `path`, since pg_dump chooses the mode of its files itself.
 * That folder is removed also when a signal ends the process; `stop` then tells `write` to end the programs that it has started.
 */
export async function writeWhole(
  path: string,
  write: (temporary: string, stop: AbortSignal) => Promise<unknown>,
): Promise<void> {
  const target = resolve(path);
  const stopping = new AbortController();
  let folder: string | undefined;
  const cleanUp = (): void => {
    stopping.abort();
    try {
      if (folder !== undefined) rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
    } catch {
      // What remains is private, and the outcome of the export matters more.
    }
    process.off('exit', cleanUp);
    for (const signal of ENDING_SIGNALS) process.off(signal, endBy);
  };
  const endBy = (signal: NodeJS.Signals): void => {
    cleanUp();
    process.kill(process.pid, signal);
  };
  process.on('exit', cleanUp);
  for (const signal of ENDING_SIGNALS) process.on(signal, endBy);
  try {
    // Synchronous, so that no signal is handled between making the folder and knowing its name.
    folder = mkdtempSync(`${target}.part-`);
    const temporary = join(folder, 'export');
    await write(temporary, stopping.signal);
    await chmod(temporary, (await stat(temporary)).isDirectory() ? 0o700 : 0o600);
    await rename(temporary, target);
  } catch (error) {
    throw fileError(error, path);
  } finally {
    cleanUp();
  }
}

/** Errors that are not the system's pass unchanged. */
export function fileError(cause: unknown, path: string): unknown {
  if (!(cause instanceof Error && 'syscall' in cause)) return cause;
  const cure = 'Check the path, its permissions and the room on the disk.';
  return new FolkmootError('BAD_REQUEST', `${path} cannot be used: ${cause.message}`, cure, { cause });
}
