import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { open } from 'lmdb';
import { expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../base/log.ts';
import { NOBODY_YET, readIdentity, saveIdentity } from '../cluster/membership/identity.ts';
import { LMDB_LAYOUT, lmdbBytesOf, packed } from '../migrations/lmdb/write-lmdb.ts';
import { KEY_BYTES_MAX, storeChange } from '../storage/ordered-store.ts';
import { downgradeFolder } from './downgrade-folder.ts';
import { openStore } from './open-store.ts';
import { RealDisk } from './real-disk.ts';

function newFolder(): string {
  const root = mkdtempSync(join(tmpdir(), 'folkmoot-downgrade-'));
  onTestFinished(() => rmSync(root, { recursive: true, force: true }));
  return root;
}

test.each([
  [60_000, 12, 0],
  [20_000, 30, 200],
  [3_000, KEY_BYTES_MAX, 10],
  [3_000, 700, 700],
  [3_000, 20, 1_995],
  [3_000, 20, 4_070],
  [3, 20, 20_000_000],
])(
  '%i keys of %i bytes with values of %i fit the room that is asked for, and the library finds each',
  async (count, keyBytes, valueBytes) => {
    const [root, disk] = [newFolder(), new RealDisk()];
    const identity = { ...NOBODY_YET, node: 1, epoch: 1, clusterVersion: 4 };
    await saveIdentity(disk, root, { ...identity, hasSortedFiles: true });
    const folder = join(root, 'store');
    const keys = Array.from({ length: count }, () => `\0${randomBytes(keyBytes - 1).latin1Slice()}`).sort();
    const value = randomBytes(valueBytes);
    const { store } = await openStore(folder, false, silentLogger);
    await store.write(
      [],
      keys.map((key) => storeChange(key, value)),
      [],
    );
    const asked_bytes = lmdbBytesOf(store);
    await store.close();

    await downgradeFolder(root);
    expect([await readIdentity(disk, root), readdirSync(folder)]).toEqual([identity, ['data.mdb']]);
    const { size, mode } = statSync(join(folder, 'data.mdb'));
    expect(size).toBeLessThanOrEqual(asked_bytes);
    expect(mode & 0o777).toBe(0o600);
    const database = open<Buffer, string>(folder, { ...LMDB_LAYOUT, overlappingSync: true });
    onTestFinished(() => database.close());
    // Older releases take a file that is shorter than this for damaged.
    const { lastPageNumber, pageSize } = database.getStats() as { lastPageNumber: number; pageSize: number };
    expect(size).toBeGreaterThanOrEqual((lastPageNumber + 1) * pageSize);
    expect(keys.filter((key) => !packed(key, value).equals(database.get(key) ?? Buffer.alloc(0)))).toEqual([]);
  },
);

test('a folder that no node has used is refused', async () => {
  await expect(downgradeFolder(newFolder())).rejects.toThrow('is not the data folder of a node');
});
