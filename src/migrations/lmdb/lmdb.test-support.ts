/** LMDB files as older releases wrote them. */
import { mkdirSync } from 'node:fs';
import { open } from 'lmdb';
import type { ByteKey } from '../../storage/ordered-store.ts';
import { LMDB_LAYOUT, packed } from './write-lmdb.ts';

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
