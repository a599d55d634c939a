/**
 * The folder of a local cluster (`up`): which nodes it was made for, and the lock against a second `up`.
 *
 *   DIR/cluster.json   { "format": 1, "nodes": 4, "removed": [2] }: node-1 to node-4 were made, and node-2 has left
 *   DIR/process.lock   who uses it now
 *   DIR/node-1 ...     one data folder a node
 */

import { existsSync, writeFileSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { errnoOf, FolkmootError, folderError } from '../base/errors.ts';
import { type Logger, silentLogger } from '../base/log.ts';
import { count, listOf, optional, parseAs, recordOf, type TypeOf } from '../base/shape.ts';
import { shellLine } from '../base/shell-line.ts';
import { type FolderLock, lockFolder } from '../node/system/folder-lock.ts';
import { namesIn } from '../node/system/mount-points.ts';
import { closeToOthers, PRIVATE_FILE } from '../node/system/private-folder.ts';

const MARKER = 'cluster.json';
const FORMAT = 1;
const NODE_FILE = 'node.json';

const marker = recordOf({ format: count, nodes: count, removed: optional(listOf(count)) });

/** The numbers of a local cluster's nodes. That of a removed node is not given again, since its folder stays. */
export interface Members {
  readonly highest: number;
  readonly removed: readonly number[];
}

export function countOf({ highest, removed }: Members): number {
  return highest - removed.length;
}

/** Of the local cluster in this folder; undefined for any other folder. */
export async function localMembers(path: string | undefined): Promise<Members | undefined> {
  if (path === undefined) return undefined;
  const stored = parseAs(marker, await readFile(join(path, MARKER)).catch(() => Buffer.alloc(0)));
  return stored && membersOf(stored);
}

/** For commands that take the folder of one node. Before 0.4, `start` made a node here, and that one still starts. */
export async function refuseLocalCluster(path: string): Promise<void> {
  if (existsSync(join(path, NODE_FILE)) || (await localMembers(path)) === undefined) return;
  throw new FolkmootError(
    'FOLDER_UNUSABLE',
    `${path} holds a local cluster, not the data of one node`,
    `Run it with folkmoot up --data=${shellLine(path)}. Its nodes have their own folders, such as ${join(path, 'node-1')}.`,
  );
}

export class LocalFolder {
  readonly path: string;
  readonly temporary: boolean;
  #lock: FolderLock | undefined;

  private constructor(path: string, temporary: boolean) {
    this.path = path;
    this.temporary = temporary;
  }

  /**
   * Takes the folder for `nodes` nodes. `beforeCreation` runs before anything is made that was not there, so that what it
   * finds wrong leaves nothing behind. Without a path the folder is a temporary one, removed by `release`.
   */
  static async open(
    path: string | undefined,
    nodes: number,
    beforeCreation: () => Promise<void>,
    logger: Logger = silentLogger,
  ): Promise<LocalFolder> {
    if (path === undefined) {
      await beforeCreation();
      return LocalFolder.temporary();
    }
    const folder = new LocalFolder(resolve(path), false);
    try {
      const existed = await exists(folder.path);
      if (existed) folder.#lock = await lockFolder(folder.path);
      const formed = existed && (await folder.#checkMarker(nodes));
      await beforeCreation();
      folder.#lock ??= await lockFolder(folder.path);
      await closeToOthers(folder.path, logger, [MARKER, 'process.lock']);
      if (!formed) folder.setMembers({ highest: nodes, removed: [] });
      return folder;
    } catch (error) {
      await folder.release();
      throw folderError(error, folder.path);
    }
  }

  static async temporary(): Promise<LocalFolder> {
    const base = tmpdir();
    try {
      return new LocalFolder(await mkdtemp(join(base, 'folkmoot-')), true);
    } catch (error) {
      throw folderError(error, base);
    }
  }

  /** Synchronous, since a node may leave while another is added. */
  setMembers({ highest, removed }: Members): void {
    if (this.temporary) return;
    const text = JSON.stringify({ format: FORMAT, nodes: highest, ...(removed.length > 0 && { removed }) });
    writeFileSync(join(this.path, MARKER), `${text}\n`, { mode: PRIVATE_FILE });
  }

  async release(): Promise<void> {
    if (this.temporary) await rm(this.path, { recursive: true, force: true, maxRetries: 5, retryDelay: 50 });
    else await this.#lock?.release();
  }

  /** True when the folder holds a cluster of `nodes` nodes, false when it is empty; throws for anything else. */
  async #checkMarker(nodes: number): Promise<boolean> {
    const path = join(this.path, MARKER);
    const bytes = await readFile(path).catch((error: unknown) => {
      if (errnoOf(error) === 'ENOENT') return undefined;
      throw error;
    });
    if (bytes === undefined) {
      const others = (await namesIn(this.path)).filter((name) => name !== 'process.lock');
      if (others.length === 0) return false;
      throw new FolkmootError(
        'FOLDER_UNUSABLE',
        `${this.path} holds other things ("${others[0]}") and no local cluster`,
        others.includes(NODE_FILE)
          ? 'It is the folder of one node: run it with folkmoot start, or set --data to a new or empty folder.'
          : 'Set --data to a new or empty folder.',
      );
    }
    const stored = parseAs(marker, bytes);
    if (stored === undefined) {
      throw new FolkmootError('DATA_DAMAGED', `${path} is damaged`, `Restore it: {"format":${FORMAT},"nodes":N}.`);
    }
    if (stored.format > FORMAT) {
      throw new FolkmootError('FOLDER_TOO_NEW', `${this.path} was written by a newer Folkmoot`, 'Use that version.');
    }
    const held = countOf(membersOf(stored));
    if (held !== nodes) {
      throw new FolkmootError(
        'FOLDER_NODE_COUNT',
        `${this.path} holds a cluster of ${held} nodes, not ${nodes}`,
        'Leave out --nodes, or name another folder with --data.',
      );
    }
    return true;
  }
}

function membersOf({ nodes, removed = [] }: TypeOf<typeof marker>): Members {
  return { highest: nodes, removed };
}

async function exists(path: string): Promise<boolean> {
  try {
    await readdir(path);
    return true;
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return false;
    throw error;
  }
}
