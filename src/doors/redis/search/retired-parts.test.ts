/** Parts of format 1. Those that real releases wrote are among the samples of test/upgrades/. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { SEARCH_DATA_SPACE, SEARCH_PARTS_SPACE, slotKey } from '../../../cluster/routing/key-spaces.ts';
import { SweepJob } from '../../common/sweep-job.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import { removeRetiredParts } from './tablet-parts.ts';

const HEAD = slotKey(SEARCH_PARTS_SPACE, 0);
const DATA = slotKey(SEARCH_DATA_SPACE, 0);
let doors: TestDoors;
let client: RawClient;

beforeEach(async () => {
  // The background stands still.
  vi.spyOn(SweepJob.prototype, 'run').mockReturnValue();
  doors = await startDoors(1, 1);
  client = await doors.single();
  await client.last('HSET a t dog|HSET b t cat|FT.CREATE i SCHEMA t TEXT');
});
afterEach(async () => {
  await doors.stop();
  vi.restoreAllMocks();
});

const keysUnder = (prefix: string) => [...doors.cluster.entries().keys()].filter((key) => key.startsWith(prefix));
const search = () => client.line('FT.SEARCH i dog NOCONTENT');

/** A new leader reads the list of parts again, and wakes the background. */
async function beginTerm(): Promise<void> {
  doors.cluster.setLeader(doors.cluster.tabletOf(0).id, 1);
  await doors.cluster.elected();
}

/** Replaces the index's part with a complete one of format 1 that nothing could read. Returns its name. */
async function storeOldPart(format: 1 | undefined): Promise<string> {
  const [headKey] = keysUnder(HEAD) as [string];
  const head = JSON.parse(String(doors.cluster.entries().get(headKey))) as object;
  const name = `${headKey.slice(HEAD.length, -2)}\x3f\xff`;
  const transaction = doors.cluster.storeOf(0).transaction();
  for (const key of [headKey, ...keysUnder(DATA)]) transaction.delete(key);
  transaction.put(HEAD + name, Buffer.from(JSON.stringify({ ...head, format })));
  transaction.put(`${DATA}${name}da`, Buffer.from('unreadable'));
  // Its reply proves that the writes before it are committed.
  await client.line('SET other 1');
  await beginTerm();
  return name;
}

const keysOfPart = (name: string): string[] => [...keysUnder(HEAD + name), ...keysUnder(DATA + name)];

test.for([undefined, 1] as const)(
  'searches read the keys until the background has replaced a part of format %s',
  async (format) => {
    const name = await storeOldPart(format);
    expect(await search()).toEqual([1, 'a']);
    expect(String(await client.line('FT.INFO i'))).toContain('indexing,1');
    expect(keysOfPart(name)).toHaveLength(2);
    vi.restoreAllMocks();
    await beginTerm();
    await expect.poll(async () => String(await client.line('FT.INFO i')), { timeout: 20_000 }).toContain('indexing,0');
    await expect.poll(() => keysOfPart(name), { timeout: 20_000 }).toEqual([]);
    expect(await search()).toEqual([1, 'a']);
    // Release 0.6 takes a head without the field for one of format 1.
    expect(keysUnder(HEAD).map((key) => JSON.parse(String(doors.cluster.entries().get(key))).format)).toEqual([2]);
  },
);

test.for([
  ['HSET b t dog', [2, 'a', 'b']],
  ['DEL a', [0]],
  ['SET a text', [0]],
  ['FLUSHDB', undefined],
] as const)('%s leaves no stale part for a leader of release 0.6', async ([write, found]) => {
  const name = await storeOldPart(undefined);
  expect(keysOfPart(name)).toHaveLength(2);
  await client.line(write);
  expect(keysOfPart(name)).toEqual([]);
  if (found !== undefined) expect(await search()).toEqual(found);
});

test('a part whose removal was refused is not forgotten', async () => {
  const name = await storeOldPart(undefined);
  const transaction = Object.assign(doors.cluster.storeOf(0).transaction(), { lineage: {} });
  // As a tablet that is overloaded or being handed over: nothing is taken back, so the lineage goes on.
  vi.spyOn(transaction, 'delete').mockImplementationOnce(() => {
    throw new Error('the tablet takes no writes now');
  });
  expect(() => removeRetiredParts(transaction)).toThrow('no writes');
  removeRetiredParts(transaction);
  await client.line('SET other 2');
  expect(keysOfPart(name)).toEqual([]);
});
