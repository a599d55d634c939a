/** How lmdb-js is set up for a store. Threads of a process that open the same lock file share one LMDB environment. */

import { statSync } from 'node:fs';
import { open, type RootDatabase, type RootDatabaseOptions } from 'lmdb';
import type { ByteKey } from '../ordered-store.ts';
import { FILE_NAME, LOCK_NAME } from './file-names.ts';

export type LmdbDatabase = RootDatabase<Buffer, ByteKey>;

/** No key is below it. */
export const LOWEST_KEY: ByteKey = '\0';
export const CRC_BYTES = 4;
/** Reserved addresses, not memory. How much a store may ever hold. */
const MAP_BYTES = 1024 ** 4;
/** Kernels for small ARM machines give a process 256 or 512 GiB of addresses, and a limit may give less. */
const MAP_BYTES_MIN = 64 * 1024 ** 3;
const ENOMEM = 12;

/** Keys go in and come out as latin1 strings: one native call each, no Buffer per key. */
const keyEncoder = {
  writeKey(key: ByteKey, target: Buffer, start: number): number {
    return start + target.latin1Write(key, start, key.length);
  },
  readKey(source: Buffer, start: number, end: number): ByteKey {
    return source.latin1Slice(start, end);
  },
};

/** A part of what `getStats` gives. */
interface TreeStats {
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
}

export interface StoreStats extends TreeStats {
  /** The tree that lists free pages. */
  readonly free: TreeStats;
  readonly pageSize: number;
  readonly lastPageNumber: number;
  readonly lastTxnId: number;
  readonly treeDepth: number;
  readonly entryCount: number;
}

const META_PAGES = 2;

export function statsOf(database: LmdbDatabase): StoreStats {
  return database.getStats() as unknown as StoreStats;
}

export function freePageBytes(stats: StoreStats): number {
  const pagesOf = (tree: TreeStats): number => tree.treeBranchPageCount + tree.treeLeafPageCount + tree.overflowPages;
  return (stats.lastPageNumber + 1 - META_PAGES - pagesOf(stats) - pagesOf(stats.free)) * stats.pageSize;
}

/** Options that lmdb-js has and its type file leaves out. */
interface UntypedOptions {
  readonly batchStartThreshold: number;
  readonly safeRestore: boolean;
  readonly maxFreeSpaceToLoad: number;
  readonly maxFreeSpaceToRetain: number;
}

const SETTINGS: RootDatabaseOptions & UntypedOptions = {
  keyEncoder,
  encoding: 'binary',
  overlappingSync: true,
  safeRestore: true,
  // A large value needs adjacent free pages, and the search for them ends here. Under overwrites of 90 MB with values up to
  // 520 KB the file levels off at 165 MB; with 2,000 it grows without end, and with 50,000 small commits cost a third more.
  maxFreeSpaceToLoad: 16_000,
  maxFreeSpaceToRetain: 32_000,
  // Data of other keys in unused parts of a page is no secret from those who may read the file.
  noMemInit: true,
  noSubdir: false,
  // Transactions are what `batch` says, never what one turn of the event loop happens to hold.
  eventTurnBatching: false,
  // LMDB gets a batch when it is whole. Given a part, it would wait for the rest for ever if our thread ended, and the process with it.
  batchStartThreshold: Number.POSITIVE_INFINITY,
  maxReaders: 64,
  maxDbs: 1,
  cache: false,
};

/** With the largest map that the process gets. Where the store is open already, its map stays as it is. */
export function openDatabase(path: string, readsAhead = false, mapBytes = MAP_BYTES): LmdbDatabase {
  const settings = { ...SETTINGS, noReadAhead: !readsAhead };
  for (let mapSize = mapBytes; ; mapSize /= 2) {
    try {
      return open<Buffer, ByteKey>(path, { ...settings, mapSize });
    } catch (error) {
      if ((error as { code?: unknown }).code !== ENOMEM || mapSize <= MAP_BYTES_MIN) throw error;
    }
  }
}

/** Tells whether a path still leads to the files that were opened. */
export function inodesAt(path: string): string {
  return [FILE_NAME, LOCK_NAME].map((name) => statSync(`${path}/${name}`, { throwIfNoEntry: false })?.ino).join();
}
