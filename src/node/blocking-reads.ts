/** Finds out whether reads that need the disk will hold up the serving thread unnoticed (docs/internals/cold-reads.md), and says so. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { Disk } from '../base/disk.ts';
import { isLoopback } from '../base/loopback.ts';
import type { NodeOptions } from './node-api.ts';
import { pageCache } from './system/page-cache.ts';

export class BlockingReads {
  /** False until the store is open. */
  areUnavoidable = false;
  readonly #options: Pick<NodeOptions, 'logger' | 'host'>;

  constructor(options: Pick<NodeOptions, 'logger' | 'host'>) {
    this.#options = options;
  }

  /** Tries one of the files in the store's folder, which may be a mount of its own. */
  check(disk: Pick<Disk, 'openToRead'>, folder: string): void {
    this.areUnavoidable = refusesToTell(disk, folder);
    if (!this.areUnavoidable) return;
    const { logger, host } = this.#options;
    const cause =
      pageCache() === null
        ? 'that takes 64-bit Linux with preadv2 in its C library'
        : 'its file system refuses RWF_NOWAIT; put the data on a volume with ext4 or XFS';
    // On loopback it is a trial, as by `folkmoot up` in a container.
    logger[isLoopback(host) ? 'info' : 'warn'](
      { folder, cause },
      'the store cannot read from the disk in the background, so such reads hold up all clients',
    );
  }
}

function refusesToTell(disk: Pick<Disk, 'openToRead'>, folder: string): boolean {
  try {
    const paths = readdirSync(folder).map((name) => join(folder, name));
    const path = paths.find(hasBytes);
    if (path === undefined) return pageCache() === null;
    const file = disk.openToRead(path);
    try {
      return file.readCached?.(0, Buffer.alloc(1)) === undefined;
    } finally {
      file.close();
    }
  } catch {
    // A disk that fails is reported by the store's own reads.
    return false;
  }
}

function hasBytes(path: string): boolean {
  const stats = statSync(path, { throwIfNoEntry: false });
  return stats?.isFile() === true && stats.size > 0;
}
