/** Writes a store as the LMDB file that releases up to 0.4 read. Only `folkmoot downgrade` loads this, and with it the library. */
import type { RootDatabaseOptions } from 'lmdb';
import { FolkmootError } from '../../base/errors.ts';
import type { ByteKey, OrderedStore } from '../../storage/ordered-store.ts';
import type { StoreFiles } from './convert.ts';
import { COPY_NAME, CRC_BYTES, checksumOf, LMDB_NAME, LmdbFile } from './lmdb-file.ts';
import { BIG_REFERENCE_BYTES, HEADER_BYTES, NODE_BYTES } from './lmdb-page.ts';
import { END } from './progress.ts';

export type LmdbLibrary = Pick<typeof import('lmdb'), 'open'>;

/** The library holds a transaction's pages in memory. */
const TRANSACTION_BYTES = 4 * 1024 * 1024;
const PAGE_BYTES = 4_096;
/** A larger node has its value in pages of its own. */
const NODE_BYTES_MAX = 2_030;
const OFFSET_BYTES = 2;
/** For the meta pages, and for the pages that the last transactions have copied. */
const SPARE_BYTES = 1024 * 1024;

/** Those of the older releases, as far as they decide the order of keys and the form of values. */
export const LMDB_LAYOUT: RootDatabaseOptions = {
  keyEncoder: {
    writeKey: (key: ByteKey, target: Buffer, start: number) => start + target.latin1Write(key, start, key.length),
    readKey: (source: Buffer, start: number, end: number) => source.latin1Slice(start, end),
  },
  encoding: 'binary',
  noSubdir: false,
  maxDbs: 1,
};

export async function loadLmdb(): Promise<LmdbLibrary> {
  try {
    return await import('lmdb');
  } catch (error) {
    throw new FolkmootError(
      'FOLDER_UNUSABLE',
      `the optional package "lmdb" cannot be loaded: ${(error as Error).message.split('\n')[0]}`,
      'Nothing was changed. Install Folkmoot with its optional dependencies (npm install --include=optional), and run this again.',
      { cause: error },
    );
  }
}

export function packed(key: ByteKey, value: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(CRC_BYTES + value.length);
  bytes.writeUInt32LE(checksumOf(key, value));
  bytes.set(value, CRC_BYTES);
  return bytes;
}

/** About the size of the file, from a pass over the whole store. Throws as the store's reads do. */
export function lmdbBytesOf(store: OrderedStore): number {
  let pages = 0;
  let branchBytes = 0;
  let leftInLeaf = 0;
  store.scan('', END, false, (key, value) => {
    const head = NODE_BYTES + key.length;
    const stored = CRC_BYTES + value.length;
    const isLarge = head + stored > NODE_BYTES_MAX;
    if (isLarge) pages += Math.ceil((HEADER_BYTES + stored) / PAGE_BYTES);
    const bytes = OFFSET_BYTES + ((head + (isLarge ? BIG_REFERENCE_BYTES : stored) + 1) & ~1);
    if (bytes > leftInLeaf) {
      pages += 1;
      branchBytes += OFFSET_BYTES + head;
      leftInLeaf = PAGE_BYTES - HEADER_BYTES;
    }
    leftInLeaf -= bytes;
    return true;
  });
  // With the longest keys, a branch is half empty and the levels above it take as much again.
  return pages * PAGE_BYTES + 4 * branchBytes + SPARE_BYTES;
}

/** The file gets its name only when it is durable and has been compared with the store. */
export async function writeLmdb(lmdb: LmdbLibrary, { disk, folder, sorted }: StoreFiles): Promise<void> {
  const copy = `${folder}/${COPY_NAME}`;
  const path = `${copy}/${LMDB_NAME}`;
  await disk.remove(copy);
  await disk.makeFolder(copy);
  try {
    await fill(lmdb, copy, sorted);
    // Opening syncs it.
    await (await disk.open(path)).close();
    const file = disk.openToRead(path);
    try {
      compare(new LmdbFile(file), sorted);
    } finally {
      file.close();
    }
    await disk.rename(path, `${folder}/${LMDB_NAME}`);
  } finally {
    await disk.remove(copy);
  }
}

async function fill(lmdb: LmdbLibrary, folder: string, store: OrderedStore): Promise<void> {
  const settings = {
    ...LMDB_LAYOUT,
    pageSize: PAGE_BYTES,
    noSync: true,
    overlappingSync: false,
    permissionsMode: 0o600,
  };
  const database = lmdb.open<Buffer, ByteKey>(folder, settings);
  const putFrom = (from: ByteKey): ByteKey => {
    let next = END;
    let bytes = 0;
    store.scan(from, END, false, (key, value) => {
      if (bytes >= TRANSACTION_BYTES) next = key;
      else database.putSync(key, packed(key, value), { append: true });
      bytes += NODE_BYTES + key.length + value.length;
      return next === END;
    });
    return next;
  };
  try {
    for (let from = ''; from !== END;) from = database.transactionSync(() => putFrom(from));
  } finally {
    await database.close();
  }
}

function compare(file: LmdbFile, store: OrderedStore): void {
  const copies = file.entries('');
  let isSame = true;
  store.scan('', END, false, (key, value) => {
    const copy = copies.next().value;
    isSame = copy?.key === key && copy.value?.equals(value) === true;
    return isSame;
  });
  if (isSame && copies.next().done) return;
  throw new FolkmootError(
    'FOLDER_UNUSABLE',
    'the LMDB file differs from the store when it is read back',
    'The store is as it was. Check the disk, and run this again.',
  );
}
