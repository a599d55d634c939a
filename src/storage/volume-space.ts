/**
 * The size and the free space of the file system that a folder is on, as `df` shows them.
 *
 * Blocks are counted in `frsize`. `bsize` is the best size of a transfer, which FUSE file systems choose freely: on the bind mounts
 * of Docker Desktop it is 256 times as much. Older versions of Node.js do not report `frsize`, so `stat` is asked for it there.
 */
import { execFile } from 'node:child_process';
import type { StatsFs } from 'node:fs';
import { statfs } from 'node:fs/promises';

/** Also virtiofs. */
const FUSE = 0x6573_5546;
const STAT_TIMEOUT_MS = 5_000;

export interface VolumeSpace {
  /** For ordinary users. */
  readonly free_bytes: number;
  /** Without the blocks that are reserved for root. */
  readonly size_bytes: number;
  /** The magic number of the file system. */
  readonly type: number;
}

type Counts = Pick<StatsFs, 'type' | 'bsize' | 'blocks' | 'bfree' | 'bavail'> & { readonly frsize?: number };

/** What `stat` has said, by folder. */
const blockSizes = new Map<string, Promise<number>>();

/** Null where no blocks are counted: on ramfs, tmpfs without a limit, and many FUSE file systems. Rejects as `statfs` does. */
export async function volumeSpace(folder: string): Promise<VolumeSpace | null> {
  return await spaceOf(folder, await statfs(folder));
}

export async function spaceOf(folder: string, counts: Counts): Promise<VolumeSpace | null> {
  const { bavail, bfree, blocks, bsize, frsize } = counts;
  if (blocks === 0) return null;
  const type = counts.type >>> 0;
  const block_bytes = frsize || (type === FUSE && (await askStat(folder))) || bsize;
  return { free_bytes: bavail * block_bytes, size_bytes: (blocks - bfree + bavail) * block_bytes, type };
}

/** 0 when it does not say. */
function askStat(folder: string): Promise<number> {
  const answer =
    blockSizes.get(folder) ??
    new Promise<number>((resolve) => {
      execFile('stat', ['-f', '-c', '%S', '--', folder], { timeout: STAT_TIMEOUT_MS }, (_, text) =>
        resolve(Number(text) || 0),
      );
    });
  blockSizes.set(folder, answer);
  return answer;
}
