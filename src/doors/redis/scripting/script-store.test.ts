/** Node 1 leads the slot of `b`, and another node that of `a`. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { CatalogUnavailable } from '../../../cluster/catalog/catalog.ts';
import { MemoryCatalog } from '../../../cluster/catalog/memory-catalog.test-support.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { decode, encode, type RawClient } from '../raw-client.test-support.ts';
import { sha1Hex } from './redis-library.ts';
import { SCRIPT_SECTION, SENT_PER_MINUTE_MAX } from './script-store.ts';

const TEXT = 'return 7';
const SHA = sha1Hex(Buffer.from(TEXT));

let catalog: MemoryCatalog;
let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  catalog = new MemoryCatalog();
  doors = await startDoors(3, 3, { catalog, deadline_ms: 30_000 });
  client = await doors.single(1);
});
afterEach(() => doors.stop());

const isStored = (): boolean => catalog.section(SCRIPT_SECTION).records.has(`s:${SHA}`);

async function evalNewTexts(count: number, key?: string): Promise<void> {
  const numbers = Array.from({ length: count }, (_, index) => 1_000 + index);
  client.write(Buffer.concat(numbers.map((number) => encode(['EVAL', `return ${number}`, '1', key ?? `k${number}`]))));
  for (const number of numbers) expect(decode(await client.next())).toBe(number);
}

test('an acknowledged text outlasts a restart of all nodes', async () => {
  await evalNewTexts(1);
  await client.call('EVAL', TEXT, 0);
  await doors.stop();
  doors = await startDoors(1, 1, { catalog, deadline_ms: 30_000 });
  expect(await (await doors.single()).line(`EVALSHA ${SHA} 0`)).toBe(7);
});

test('the new texts of a pipeline are stored together', async () => {
  await evalNewTexts(100);
  expect(catalog.section(SCRIPT_SECTION).records.size).toBe(101);
  expect(catalog.section(SCRIPT_SECTION).version).toBeLessThan(5);
});

test("the leader stores the texts that are past the quota of the client's node", async () => {
  await evalNewTexts(SENT_PER_MINUTE_MAX + 100, 'a');
  expect(catalog.section(SCRIPT_SECTION).records.size).toBe(SENT_PER_MINUTE_MAX + 101);
  expect(catalog.section(SCRIPT_SECTION).version).toBeLessThan(30);
});

test("the leader stores a text that the client's node could not", async () => {
  vi.spyOn(catalog, 'change').mockRejectedValueOnce(new CatalogUnavailable());
  await client.call('EVAL', TEXT, 1, 'a');
  expect(isStored()).toBe(true);
});

test('failures use up no quota, and the next EVAL of a text tries again', async () => {
  const change = vi.spyOn(catalog, 'change').mockRejectedValue(new CatalogUnavailable());
  await client.call('EVAL', TEXT, 1, 'b');
  await evalNewTexts(50, 'b');
  change.mockRestore();
  await client.call('EVAL', TEXT, 1, 'b');
  expect(isStored()).toBe(true);
});
