/**
 * Shows that the holder of a data folder lives, where Linux gives no lock on its file (file-lock.ts), as with musl: a socket in the
 * folder takes connections for as long as its process runs, also from other containers of the same machine.
 */
import { open, readFile, rm } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { errnoOf } from '../base/errors.ts';

const NAME = 'process.sock';

export interface LockSocket {
  /** Of the kernel that has it. */
  readonly boot: string;
  close(): Promise<void>;
}

/** Null where there can be none. */
export async function openLockSocket(folder: string): Promise<LockSocket | null> {
  const boot = await bootId();
  if (boot === '') return null;
  const handle = await open(folder, 'r');
  const server = createServer((socket) => socket.destroy()).unref();
  await rm(pathIn(handle.fd), { force: true });
  const listens = await new Promise<boolean>((resolve) => {
    server.on('error', () => resolve(false)).listen(pathIn(handle.fd), () => resolve(true));
  });
  const close = async (): Promise<void> => {
    await new Promise((resolve) => server.close(resolve));
    await handle.close();
  };
  if (listens) return { boot, close };
  await close();
  return null;
}

/** Null when the socket was made under another kernel, and says nothing here. */
export async function lockSocketAnswers(folder: string, boot: string): Promise<boolean | null> {
  if (boot !== (await bootId())) return null;
  const handle = await open(folder, 'r');
  return await new Promise<boolean | null>((resolve) => {
    const socket = connect(pathIn(handle.fd), () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', (error) => resolve(errnoOf(error) === 'ECONNREFUSED' ? false : null));
  }).finally(() => handle.close());
}

/** The folder's own path may be too long for a socket. */
function pathIn(fd: number): string {
  return `/proc/self/fd/${fd}/${NAME}`;
}

function bootId(): Promise<string> {
  return readFile('/proc/sys/kernel/random/boot_id', 'utf8').then(
    (text) => text.trim(),
    () => '',
  );
}
