/**
 * The size and the free space of the file system that a folder is on, as `df` shows them.
 *
 * Blocks are counted in `frsize`. `bsize` is the best size of a transfer, which FUSE file systems choose freely: on the bind mounts
 * of Docker Desktop it is 256 times as much. Node.js 26.0 reports only `bsize`.
 */
import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';

export interface VolumeSpace {
  /** For ordinary users. */
  readonly free_bytes: number;
  /** Without the blocks that are reserved for root. */
  readonly size_bytes: number;
  /** The magic number of the file system. */
  readonly type: number;
}

/** Null where no blocks are counted: on ramfs, tmpfs without a limit, and many FUSE file systems. Rejects as `statfs` does. */
export async function volumeSpace(folder: string): Promise<VolumeSpace | null> {
  return spaceOf(await statfs(folder));
}

export function spaceOf({
  bavail,
  bfree,
  blocks,
  bsize,
  frsize = bsize,
  type,
}: Pick<StatsFs, 'bavail' | 'bfree' | 'blocks' | 'bsize' | 'frsize' | 'type'>): VolumeSpace | null {
  if (blocks === 0) return null;
  return { free_bytes: bavail * frsize, size_bytes: (blocks - bfree + bavail) * frsize, type: type >>> 0 };
}
