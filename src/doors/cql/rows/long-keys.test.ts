/** Long keys beside a plain map, and through the door. */

import { expect, it, onTestFinished } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { runStep } from '../conformance/script.test-support.ts';
import { startDoor } from '../conformance/test-door.test-support.ts';
import { keysIn } from '../routing/cluster.test-support.ts';
import { LongKeys, STEM_BYTES } from './long-keys.ts';
import { tabletHead } from './tablet-keys.ts';
import { TestTablet } from './test-tablet.test-support.ts';

it.each([1, 2, 3])('long keys are kept as short ones would be, and leave nothing behind: seed %i', (seed) => {
  const prng = new Prng(seed);
  const tablet = new TestTablet();
  const model = new Map<string, number>();
  const head = tabletHead(256, 0);
  const letters = (): string => Array.from({ length: prng.below(4) }, () => '\x00a\xff'[prng.below(3)]).join('');
  // Keys that end, and part from each other, around the first cut and the second.
  const key = (): string =>
    head.padEnd([8, STEM_BYTES - 1, 2 * STEM_BYTES - 40][prng.below(3)] as number, 'a') + letters();
  const step = (keys: LongKeys, value: number): void => {
    const [lo, hi] = [key(), key()];
    const within = [...model.keys()].filter((each) => lo <= each && each < hi).sort();
    const [reverse, limit] = [prng.below(2) === 0, 1 + prng.below(20)];
    const seen: string[] = [];
    keys.scan(lo, hi, reverse, (each) => seen.push(each) < limit);
    expect(seen).toEqual((reverse ? within.toReversed() : within).slice(0, limit));
    expect(keys.get(hi)?.[0]).toBe(model.get(hi));
    if (value % 16 === 0) {
      keys.deleteRange(lo, hi);
      for (const each of within) model.delete(each);
    } else if (value % 3 === 0) {
      keys.delete(lo);
      model.delete(lo);
    } else {
      keys.put(lo, Buffer.of(value));
      model.set(lo, value);
    }
  };
  for (let i = 0; i < 1_000; i += 1) {
    tablet.run((transaction) => step(new LongKeys().over(transaction, 0), prng.below(256)));
    if (i % 50 === 0) tablet.flush();
  }
  for (const each of model.keys()) tablet.run((transaction) => new LongKeys().over(transaction, 0).delete(each));
  expect(tablet.entries().size).toBe(0);
});

it('keys of 64 KB are written, ordered, indexed, put into views, expired and swept', { timeout: 120_000 }, async () => {
  const door = await startDoor(2);
  onTestFinished(() => door.stop());
  const client = await door.connect();
  const rows = async (text: string): Promise<string> => (await runStep(client, `# 1 ${text}`)).slice(1).join(' ');
  const long = (end: number): string => `'${'k'.repeat(65_534)}${end}'`;
  for (const text of [
    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'USE k',
    'CREATE TABLE t (p text, c text, v int, s set<int>, PRIMARY KEY (p, c))',
    ...[3, 1, 2].map((v) => `INSERT INTO t (p, c, v, s) VALUES (${long(0)}, ${long(v)}, ${v}, {7}) USING TTL ${v}000`),
    'CREATE INDEX ON t (s)',
    'CREATE MATERIALIZED VIEW w AS SELECT * FROM t WHERE p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, p)',
  ])
    expect((await client.query(text)).join()).not.toMatch(/error/);
  const patient = { timeout: 60_000 };
  expect(await rows(`SELECT v FROM t WHERE p = ${long(0)} AND c > ${long(1)} ORDER BY c DESC`)).toBe('= 3 = 2');
  await expect.poll(() => rows('SELECT v FROM t WHERE s CONTAINS 7'), patient).toBe('= 1 = 2 = 3');
  await expect.poll(() => rows(`SELECT v FROM w WHERE c = ${long(2)}`), patient).toBe('= 2');
  expect(await client.query(`INSERT INTO t (p, c) VALUES (${long(10)}, '')`)).toEqual([
    'error 2200 Key length of 65536 is longer than maximum of 65535',
  ]);
  const stored = (): number =>
    [0, 16_383].flatMap((slot) => keysIn(door.rig.storeOf(slot))).filter(({ length }) => length > 20).length;
  const before = stored();
  door.clock.offset_ms += 1_500_000;
  await expect.poll(stored, patient).toBeLessThan(before - 50);
  await client.query('TRUNCATE t');
  door.clock.offset_ms += 2_000_000;
  await expect.poll(stored, patient).toBe(0);
});
