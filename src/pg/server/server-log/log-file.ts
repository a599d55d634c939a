/** The file that PostgreSQL appends its messages to, and its rotation. */
import { readSync } from 'node:fs';
import { appendFile, copyFile, open, stat } from 'node:fs/promises';
import { errnoOf } from '../../../base/errors.ts';

const LOG_BYTES_MAX = 16 * 1024 * 1024;
const CATCH_UP_BYTES = 256 * 1024;
const CATCH_UP_ROUNDS_MAX = 256;

export function rotatedPathOf(path: string): string {
  return `${path}.1`;
}

/**
 * Rotates a log that has become long, and returns whether it did. PostgreSQL cannot reopen its stderr, so the file is copied
 * and truncated. What is written between the last read and the truncation is lost, so no turn of the event loop lies between them.
 */
export async function rotateIfLong(path: string): Promise<boolean> {
  if ((await sizeOf(path)) <= LOG_BYTES_MAX) return false;
  const rotated = rotatedPathOf(path);
  await copyFile(path, rotated);
  const copied = await sizeOf(rotated);
  const bytes = Buffer.alloc(CATCH_UP_BYTES);
  const file = await open(path, 'r+');
  try {
    let length = readSync(file.fd, bytes, 0, bytes.length, copied);
    for (let round = 1; length === bytes.length && round < CATCH_UP_ROUNDS_MAX; round += 1) {
      await appendFile(rotated, bytes);
      length = readSync(file.fd, bytes, 0, bytes.length, copied + round * bytes.length);
    }
    await file.truncate();
    // The caller must hear of the truncation even if the disk is full.
    await appendFile(rotated, bytes.subarray(0, length)).catch(() => undefined);
    return true;
  } finally {
    await file.close();
  }
}

export async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return 0;
    throw error;
  }
}

export async function textOf(
  path: string,
  at: number,
  length: number,
  encoding: BufferEncoding = 'utf8',
): Promise<string> {
  const file = await open(path, 'r');
  try {
    const bytes = Buffer.alloc(length);
    const { bytesRead } = await file.read(bytes, 0, bytes.length, at);
    return bytes.toString(encoding, 0, bytesRead);
  } finally {
    await file.close();
  }
}
