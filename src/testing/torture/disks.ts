/** Disks that can be filled: a file system in memory for each node. Root only, since it is mounted. */
import { execFile } from 'node:child_process';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { volumeSpace } from '../../storage/volume-space.ts';

const run = promisify(execFile);

/** PostgreSQL alone takes a tenth of it, and its log grows. */
const SIZE_MB = 1_024;
const BLOCK = Buffer.alloc(1_024 * 1_024, 1);
const BALLAST = 'ballast';

export class Disks {
  readonly #folders: readonly string[];

  private constructor(folders: readonly string[]) {
    this.#folders = folders;
  }

  /** One for each of the folders `node-1`, `node-2`, ... below `folder`. `scale`: times the usual size. */
  static async mount(folder: string, nodes: number, scale: number): Promise<Disks> {
    const folders = Array.from({ length: nodes }, (_, index) => join(folder, `node-${index + 1}`));
    for (const path of folders) {
      await mkdir(path, { recursive: true });
      await run('mount', ['-t', 'tmpfs', '-o', `size=${scale * SIZE_MB}m`, 'folkmoot-torture', path]);
    }
    return new Disks(folders);
  }

  has(dataFolder: string): boolean {
    return this.#folders.includes(dataFolder);
  }

  /** Takes all the space that is left below a node's folder. */
  async fill(dataFolder: string): Promise<void> {
    const free_bytes = (await volumeSpace(dataFolder))?.free_bytes ?? 0;
    const path = join(dataFolder, BALLAST);
    // Most of it in one call. That is all or nothing, so it leaves room for what the node writes meanwhile.
    await run('fallocate', ['-l', String(free_bytes - 32 * BLOCK.length), path]).catch(() => undefined);
    try {
      for (;;) await writeFile(path, BLOCK, { flag: 'a' });
    } catch {
      // It is full: that is what was wanted.
    }
  }

  async free(dataFolder: string): Promise<void> {
    await rm(join(dataFolder, BALLAST), { force: true });
  }

  async unmount(): Promise<void> {
    for (const path of this.#folders) await run('umount', ['-l', path]);
  }
}
