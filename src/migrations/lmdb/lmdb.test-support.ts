/** LMDB files as older releases wrote them. */
import { mkdirSync } from 'node:fs';
import { open, type RootDatabaseOptions } from 'lmdb';
import type { ByteKey } from '../../storage/ordered-store.ts';
import { CRC_BYTES, checksumOf } from './lmdb-file.ts';

/** Those of the older releases, as far as they decide the order of keys and the form of values. */
const LMDB_LAYOUT: RootDatabaseOptions = {
  keyEncoder: {
    writeKey: (key: ByteKey, target: Buffer, start: number) => start + target.latin1Write(key, start, key.length),
    readKey: (source: Buffer, start: number, end: number) => source.latin1Slice(start, end),
  },
  encoding: 'binary',
  noSubdir: false,
  maxDbs: 1,
};

function packed(key: ByteKey, value: Uint8Array): Buffer {
  const bytes = Buffer.allocUnsafe(CRC_BYTES + value.length);
  bytes.writeUInt32LE(checksumOf(key, value));
  bytes.set(value, CRC_BYTES);
  return bytes;
}

export type LmdbChange = readonly [key: ByteKey, value: Buffer | null];

/** Each list of changes is one transaction, and is synced. */
export async function writeLmdbFolder(folder: string, ...transactions: readonly Iterable<LmdbChange>[]): Promise<void> {
  mkdirSync(folder, { recursive: true });
  const database = open<Buffer, ByteKey>(folder, { ...LMDB_LAYOUT, overlappingSync: true, pageSize: 4_096 });
  for (const changes of transactions) {
    await database.batch(() => {
      for (const [key, value] of changes)
        void (value === null ? database.remove(key) : database.put(key, packed(key, value)));
    });
    await database.flushed;
  }
  await database.close();
}
