/** Consumer groups are part of a key's size, and no part of its value. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { EMPTY_BYTES } from '../eviction/memory-limit.ts';
import type { RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors(1, 1);
  client = await doors.single();
  await client.last('XADD s 1 f v|XADD s 2 f v|XADD s 3 f v');
});
afterEach(() => doors.stop());

test.each([
  'XGROUP CREATE s h 0 MKSTREAM',
  'XGROUP SETID s g 0',
  'XGROUP DESTROY s g',
  'XNACK s g FAIL IDS 1 1',
  'XACK s g 1',
])('%s does not trip WATCH', async (line) => {
  await client.last('XGROUP CREATE s g 0|XREADGROUP GROUP g c STREAMS s >|WATCH s');
  expect([1, 'OK']).toContain(await client.line(line));
  expect(await client.last('MULTI|XLEN s|EXEC')).toEqual([3]);
});

test('groups, consumers and pending entries count towards maxmemory', async () => {
  await client.line('CONFIG SET maxmemory 1gb');
  const size = async () => Number(await client.line('MEMORY USAGE s'));
  const used = async () => Number(/used_memory:(\d+)/.exec(String(await client.line('INFO memory')))?.[1]);
  const bare = await size();
  await expect.poll(used).toBe(EMPTY_BYTES + bare);
  const steps = [
    ['XGROUP CREATE s g 0', 1],
    ['XREADGROUP GROUP g a STREAMS s >', 8],
    ['XCLAIM s g b 0 1', 9],
    ['XACK s g 2', 7],
    ['XGROUP DELCONSUMER s g a', 4],
    ['XGROUP CREATE s h 0', 5],
    ['XGROUP DESTROY s g', 1],
    ['XGROUP DESTROY s h', 0],
  ] as const;
  let recordBytes = 0;
  for (const [line, records] of steps) {
    await client.line(line);
    recordBytes ||= (await size()) - bare;
    expect(recordBytes).toBeGreaterThan(0);
    expect(await size(), line).toBe(bare + records * recordBytes);
    expect(await used(), line).toBe(EMPTY_BYTES + (await size()));
  }
});
