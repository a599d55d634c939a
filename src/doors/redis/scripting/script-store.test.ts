import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { MemoryCatalog } from '../../../cluster/catalog/memory-catalog.test-support.ts';
import { Service } from '../../../cluster/view.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { decode, encode, type RawClient } from '../raw-client.test-support.ts';
import { sha1Hex } from './redis-library.ts';
import { SCRIPT_SECTION } from './script-store.ts';

const PATIENCE = { timeout: 20_000 };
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

/** Runs the script while the catalog's next change is held up. Returns what lets that change happen. */
async function evalUnstored(): Promise<() => Promise<unknown>> {
  const change = vi.spyOn(catalog, 'change').mockReturnValueOnce(new Promise(() => undefined));
  expect(await client.call('EVAL', TEXT, 1, 'a')).toBe(7);
  await expect.poll(() => change, PATIENCE).toHaveBeenCalled();
  return () => catalog.change(SCRIPT_SECTION, change.mock.calls[0]?.[1]);
}

test('all nodes know a text of EVAL before it is stored, and store it if its sender does not', async () => {
  await evalUnstored();
  for (const node of [1, 2, 3]) {
    const other = await doors.single(node);
    expect(await other.line(`SCRIPT EXISTS ${SHA}`)).toEqual([1]);
    expect(await other.line(`EVALSHA ${SHA} 0`)).toBe(7);
    expect(await other.last(`MULTI|EVALSHA ${SHA} 1 b|EXEC`)).toEqual([7]);
  }
  await expect.poll(isStored, PATIENCE).toBe(true);
});

test('SCRIPT FLUSH forgets a text that is on its way to the catalog', async () => {
  const store = await evalUnstored();
  await client.line('SCRIPT FLUSH');
  await store();
  for (const node of [1, 2, 3]) expect(await (await doors.single(node)).line(`EVALSHA ${SHA} 0`)).toMatch(/^-NOSCRIPT/);
});

test('the new texts of a pipeline are sent and stored together', async () => {
  const call = vi.spyOn(doors.cluster.router(1), 'call');
  const numbers = Array.from({ length: 100 }, (_, index) => index);
  client.write(Buffer.concat(numbers.map((number) => encode(['EVAL', `return ${number}`, '1', `k${number}`]))));
  for (const number of numbers) expect(decode(await client.next())).toBe(number);
  await expect.poll(() => catalog.section(SCRIPT_SECTION).records.size, PATIENCE).toBe(101);
  expect(catalog.section(SCRIPT_SECTION).version).toBeLessThan(5);
  expect(call.mock.calls.filter(([, service]) => service === Service.redisScripts).length).toBeLessThan(10);
});

test('a text is stored before it runs while a node cannot be told', async () => {
  await client.call('EVAL', 'return 1', 0);
  doors.cluster.unreachable.add(3);
  await client.call('EVAL', TEXT, 0);
  expect(isStored()).toBe(true);
});
