/** What pages read, log and hold where members are large, or a conversion is under way. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { PendingBatch } from '../../../storage/overlay/pending-batch.ts';
import { startDoors } from '../door.test-support.ts';
import { hashBytes, Order } from './element-keys.ts';
import { ElementSpace } from './element-space.ts';
import { commandLimit } from './gathering.ts';
import { openHash, openSet, openSortedSet } from './open.ts';
import { CollectionRig, PACKED_LIMITS } from './rig.test-support.ts';

const [SLOT, KEY] = [5, 'key'];
const { v0_6, v0_7 } = ClusterVersion;
const AMPLE_BYTES = commandLimit.bytes_max;
const { scan, put } = ElementSpace.prototype;

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

afterEach(() => {
  vi.restoreAllMocks();
  Object.assign(ElementSpace.prototype, { scan, put });
  commandLimit.bytes_max = AMPLE_BYTES;
});

const rigAt = (version: ClusterVersion): CollectionRig =>
  Object.assign(new CollectionRig(PACKED_LIMITS[0]), { version });
const numbered = (count: number): string[] => Array.from({ length: count }, (_, at) => `m${at}`);

/** What scans of the store give from now on. */
function countScanned(): { entries: number; bytes: number } {
  const read = { entries: 0, bytes: 0 };
  ElementSpace.prototype.scan = function (this: ElementSpace, lo, hi, reverse, visit) {
    scan.call(this, lo, hi, reverse, (key, value) => {
      read.entries += 1;
      read.bytes += value.length;
      return visit(key, value);
    });
  };
  return read;
}

/** The bytes of elements that `work` logs: the last value of each key. */
function logged(work: () => void): number {
  const sizes = new Map<string, number>();
  ElementSpace.prototype.put = function (this: ElementSpace, key, value) {
    sizes.set(key, value.length);
    put.call(this, key, value);
  };
  work();
  return sizes.values().reduce((sum, size) => sum + size, 0);
}

function scanAll(scanFrom: (cursor: number) => number): void {
  for (let cursor = scanFrom(0); cursor !== 0; cursor = scanFrom(cursor));
}

function sortedSetOf(version: ClusterVersion, members: string[]): CollectionRig {
  const rig = rigAt(version);
  const set = openSortedSet(rig.begin(), SLOT, KEY);
  set.replace(members.map((member, score) => ({ member, score })));
  set.save();
  return rig;
}

function zadd(rig: CollectionRig, member: string, score: number): void {
  const set = openSortedSet(rig.begin(), SLOT, KEY);
  set.set(member, score, set.score(member));
  set.save();
}

test('a whole HSCAN reads the few large values of a hash about once', () => {
  const rig = rigAt(v0_7);
  const hash = openHash(rig.begin(), SLOT, KEY);
  for (const field of numbered(10_000)) hash.set(field, 'v', 0);
  for (let at = 0; at < 20; at += 1) hash.set(`large${at}`, 'x'.repeat(100_000), 0);
  hash.save();
  const read = countScanned();
  scanAll((cursor) => openHash(rig.begin(), SLOT, KEY).scanFrom(cursor, 10, () => undefined));
  expect(read.bytes).toBeLessThan(10 * hash.bytes);
});

test('a step of a scan of a half converted set looks for single members only within its own hashes', () => {
  const rig = rigAt(v0_6);
  const set = openSet(rig.begin(), SLOT, KEY);
  set.replace(numbered(3_000));
  set.save();
  rig.version = v0_7;
  for (let step = 0; step < 40; step += 1) openSet(rig.begin(), SLOT, KEY).save();
  const scans = vi.spyOn(ElementSpace.prototype, 'scan');
  const next = openSet(rig.begin(), SLOT, KEY).scanFrom(0, 10, () => undefined);
  expect(scans.mock.calls.filter(([lo]) => lo[0] === 'd').map(([, hi]) => hi)).toEqual([`d${hashBytes(next)}`]);
});

test('a step of HSCAN holds a few MB, whatever its COUNT', () => {
  const rig = rigAt(v0_7);
  const hash = openHash(rig.begin(), SLOT, KEY);
  for (const field of numbered(2_000)) hash.set(field, 'x'.repeat(5_000), 0);
  hash.save();
  const read = countScanned();
  expect(openHash(rig.begin(), SLOT, KEY).scanFrom(0, 1_000_000, () => undefined)).not.toBe(0);
  expect(read.bytes).toBeLessThan(5_000_000);
});

test('one ZADD of many ascending scores holds about the memory that it held at version 6', async () => {
  const held = async (version: ClusterVersion): Promise<number> => {
    const used = async (): Promise<number> => {
      for (let round = 0; round < 3; round += 1) {
        collectGarbage();
        await new Promise(setImmediate);
      }
      return process.memoryUsage().arrayBuffers + process.memoryUsage().heapUsed;
    };
    const before = await used();
    const rig = rigAt(version);
    const set = openSortedSet(rig.begin(), SLOT, KEY);
    for (let score = 0; score < 50_000; score += 1) set.set(`m${score}`, score, undefined);
    set.save();
    const after = await used();
    expect(openSortedSet(rig.begin(), SLOT, KEY).count).toBe(50_000);
    return after - before;
  };
  const old = await held(v0_6);
  expect(await held(v0_7)).toBeLessThan(1.5 * old);
}, 120_000);

const LARGE = numbered(120).map((member) => member.padEnd(200_000));

test('a step of the conversion of a sorted set with large members logs a bounded part', () => {
  const rig = sortedSetOf(v0_6, LARGE);
  rig.version = v0_7;
  expect(logged(() => zadd(rig, 'small', 1_000))).toBeLessThan(2_000_000);
});

test('a read of one rank does not fetch a whole block that is not converted yet', () => {
  const rig = sortedSetOf(
    v0_6,
    numbered(1_000).map((member) => member.padEnd(20_000)),
  );
  rig.version = v0_7;
  zadd(rig, 'small', -1);
  const read = countScanned();
  expect(openSortedSet(rig.begin(), SLOT, KEY).rankOfScore(700, false)).toBe(701);
  expect(read.bytes).toBeLessThan(100_000);
});

test('ZSCAN of a sorted set of version 6, after one trim, reads each member a few times', () => {
  const rig = sortedSetOf(v0_6, numbered(10_000));
  rig.version = v0_7;
  const set = openSortedSet(rig.begin(), SLOT, KEY);
  set.deleteRanks(0, 2_000);
  set.save();
  const read = countScanned();
  scanAll((cursor) => openSortedSet(rig.begin(), SLOT, KEY).scanFrom(cursor, 100, () => undefined));
  expect(read.entries).toBeLessThan(5 * 10_000);
}, 60_000);

test('a small change of a sorted set does not log its large neighbour', () => {
  const rig = sortedSetOf(v0_7, LARGE);
  const added = logged(() => zadd(rig, 'small', 50.5));
  const popped = logged(() => {
    const set = openSortedSet(rig.begin(), SLOT, KEY);
    set.deleteRanks(0, 1);
    set.save();
  });
  expect({ added, popped }).toEqual({
    added: expect.toSatisfy((n) => n < 16_384),
    popped: expect.toSatisfy((n) => n < 16_384),
  });
});

test('SPOP with a count logs no more than a command may hold', async () => {
  const doors = await startDoors();
  try {
    const client = await doors.single();
    for (let part = 0; part < 10; part += 1)
      await client.call('SADD', 'set', ...numbered(10_000).map((member) => `${member}:${part}`));
    commandLimit.bytes_max = 130_000;
    let logged_bytes = 0;
    const { seal } = PendingBatch.prototype;
    vi.spyOn(PendingBatch.prototype, 'seal').mockImplementation(function (this: PendingBatch, receipts) {
      logged_bytes = Math.max(logged_bytes, this.bytes);
      return seal.call(this, receipts);
    });
    await client.line('SPOP set 300');
    // ElementGathering.write: the bytes are held once more, in the log entry.
    expect(2 * logged_bytes).toBeLessThan(commandLimit.bytes_max);
  } finally {
    await doors.stop();
  }
}, 60_000);

test.each(['SREM', 'SADD'])(
  '%s of many members is refused when their pages are more than a command may hold',
  async (name) => {
    const doors = await startDoors();
    onTestFinished(() => doors.stop());
    const client = await doors.single();
    await client.call('SADD', 'set', ...numbered(40_000));
    commandLimit.bytes_max = 130_000;
    const members = numbered(400).map((member) => (name === 'SADD' ? `${member}:new` : member));
    expect(await client.call(name, 'set', ...members)).toMatch(/would hold more elements/);
    expect(await client.call('SCARD', 'set')).toBe(40_000);
    expect(await client.call(name, 'set', ...members.slice(0, 50))).toBe(50);
  },
);

test('the pages that one command leaves behind keep few of their earlier versions alive', () => {
  const rig = sortedSetOf(v0_7, numbered(10_000));
  const last = new Map<string, Buffer>();
  ElementSpace.prototype.put = function (this: ElementSpace, key, value) {
    if (key.startsWith(Order.scorePage)) last.set(key, value);
    put.call(this, key, value);
  };
  const set = openSortedSet(rig.begin(), SLOT, KEY);
  for (let score = 0; score < 10_000; score += 1) set.set(`m${score}`, score + 0.5, score);
  const kept = new Set(last.values().map(({ buffer }) => buffer));
  expect(kept.values().reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(2_000_000);
});
