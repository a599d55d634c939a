/** What a restore does to the catalog, as the door sees it. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { BACKUP_SECTION, RESTORE_KEY } from '../../../cluster/backup/records.ts';
import { MemoryCatalog } from '../../../cluster/catalog/memory-catalog.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { DATABASES_SECTION } from '../execution/database-map.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import { SETTINGS_SECTION } from '../server/cluster-settings.ts';

let catalog: MemoryCatalog;
let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  catalog = new MemoryCatalog();
  doors = await startDoors(1, 1, { catalog });
  client = await doors.single();
});
afterEach(() => doors.stop());

function replace(section: string, content: Record<string, unknown>): Promise<unknown> {
  catalog.serve(section, (_request, records) => {
    for (const [key] of records.entries()) records.delete(key);
    for (const [key, record] of Object.entries(content)) records.put(key, record);
  });
  return catalog.change(section, null);
}

test("the backup's database numbers apply, although the cluster has had more swaps", async () => {
  await client.last('SET k v|SWAPDB 0 1');
  await replace(DATABASES_SECTION, {});
  expect(await client.line('GET k')).toBe('v');
});

test('settings that the backup lacks return to their defaults', async () => {
  await client.line('CONFIG SET maxmemory 1');
  await replace(SETTINGS_SECTION, { 'maxmemory-policy': 'allkeys-lru' });
  expect(await client.line('CONFIG GET maxmemory')).toEqual(['maxmemory', '0']);
});

test('eviction waits for the end of a restore', async () => {
  await client.line('SET k v');
  await replace(BACKUP_SECTION, { [RESTORE_KEY]: { plan: { isWhole: true } } });
  await replace(SETTINGS_SECTION, { maxmemory: '1', 'maxmemory-policy': 'allkeys-lru' });
  for (let round = 0; round < 5; round += 1) await new Promise<void>((resolve) => doors.clock.after(100, resolve));
  expect(doors.cluster.entries().size).toBeGreaterThan(0);
  await replace(BACKUP_SECTION, {});
  await expect.poll(() => doors.cluster.entries().size, { timeout: 25_000 }).toBe(0);
});
