/** How much can still be written to the file system that a folder is on. */
import { resolve, sep } from 'node:path';
import { volumeSpace } from './volume-space.ts';

/** btrfs, ZFS, bcachefs: what is written again needs new blocks, so that a file of zeros reserves nothing. */
const COPYING: ReadonlySet<number> = new Set([0x9123_683e, 0x2fc1_2fc1, 0xca45_1a4e]);

/** Left to others, and to the small files without which a node cannot start. */
export const SPACE_LEFT_BYTES = 8 * 1024 * 1024;

export interface FreeSpace {
  /** For ordinary users, less what is left to others. Infinite where the system does not say. */
  readonly bytes: number;
  /** Room that is allocated already is no room for what is written there next. */
  readonly copiesOnWrite: boolean;
}

const UNKNOWN: FreeSpace = { bytes: Number.POSITIVE_INFINITY, copiesOnWrite: false };

/** Absolute, each with a separator at its end. */
const pretendedFull = new Set<string>();

/** Fault injection: `freeSpace` finds no room in the folder and below it. */
export function pretendFull(folder: string, isFull: boolean): void {
  if (isFull) pretendedFull.add(resolve(folder) + sep);
  else pretendedFull.delete(resolve(folder) + sep);
}

function isPretendedFull(folder: string): boolean {
  return [...pretendedFull].some((full) => (resolve(folder) + sep).startsWith(full));
}

export async function freeSpace(folder: string): Promise<FreeSpace> {
  if (isPretendedFull(folder)) return { ...UNKNOWN, bytes: 0 };
  const space = await volumeSpace(folder).catch(() => null);
  if (space === null) return UNKNOWN;
  return { bytes: Math.max(0, space.free_bytes - SPACE_LEFT_BYTES), copiesOnWrite: COPYING.has(space.type) };
}

/** Fails as the system does when a file does not fit, and before it has taken what is left. */
export function noSpace(path: string, bytes: number): Error {
  return Object.assign(new Error(`ENOSPC: no space left on device, ${bytes} bytes for '${path}'`), { code: 'ENOSPC' });
}
