/** Strings in pieces and documents in pages. */
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { shrinkThresholds, shrunkThresholds } from '../../../base/thresholds.ts';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { ColdRig } from '../../../cluster/routing/cold-rig.test-support.ts';
import { LongWork } from '../../../tablet/long-work.ts';
import { LeaderTransaction } from '../../../tablet/tablet-transaction.ts';
import { startDoors } from '../door.test-support.ts';
import { LimitText } from '../json/limits.ts';
import { type Outline, totalsOf } from '../json/outline.ts';
import { slotOfString } from '../protocol/slot.ts';
import { keyItems } from '../restore/key-items.ts';
import { ELEMENT_PREFIX_BYTES } from './key-layout.ts';
import { Keyspace } from './keyspace.ts';
import { headerBytes, ValueType } from './value.ts';

const SEEDS = Number(process.env['LARGE_VALUE_SEEDS'] ?? '3');
const MEGABYTE = 'x'.repeat(1_000_000);
const ITEMS = Array.from({ length: 8_000 }, (_, id) => ({ id, text: 'x'.repeat(40) }));
const DOCUMENT = JSON.stringify({
  n: 1,
  text: 'x'.repeat(100_000),
  items: ITEMS,
  byId: Object.fromEntries(ITEMS.map((item) => [`u${item.id}`, item])),
});

afterEach(() => {
  shrinkThresholds(null);
  vi.restoreAllMocks();
});

async function start() {
  const { cluster, doors, single, stop } = await startDoors(1, 1, { deadline_ms: 30_000 });
  onTestFinished(stop);
  const elements = () => [...cluster.entries()].filter(([key]) => key[3] === '\0' && key[6] === 'e');
  /** As old releases stored a string or a document of any size. */
  const storeWhole = (key: string, type: ValueType, text: string): void => {
    const keyspace = new Keyspace();
    keyspace.bind(cluster.storeOf(0).transaction());
    const value = keyspace.newValue(type, 0, 0, text.length);
    value.latin1Write(text, headerBytes(0));
    keyspace.put(slotOfString(key), key, value, 0);
  };
  return { cluster, doors, client: await single(), elements, storeWhole };
}

/** Each of the commands reads and writes little. */
async function expectCheap(
  { client }: Awaited<ReturnType<typeof start>>,
  lines: string,
  { read = 80_000, written = 20_000 } = {},
): Promise<void> {
  const [gets, puts] = [vi.spyOn(LeaderTransaction.prototype, 'get'), vi.spyOn(LeaderTransaction.prototype, 'put')];
  for (const line of lines.split(/\||\n */)) {
    vi.clearAllMocks();
    expect(String(await client.line(line)), line).not.toMatch(/^-[A-Z]/);
    expect
      .soft(
        gets.mock.results.reduce((sum, { value }) => sum + (value?.length ?? 0), 0),
        line,
      )
      .toBeLessThan(read);
    expect
      .soft(
        puts.mock.calls.reduce((sum, [, value]) => sum + value.length, 0),
        line,
      )
      .toBeLessThan(written);
  }
}

test('a part of a large string costs what it touches', async () => {
  const rig = await start();
  rig.storeWhole('k', ValueType.string, MEGABYTE);
  expect(rig.elements()).toHaveLength(0);
  await rig.client.line('EXPIRE k 9000');
  expect(rig.elements()).toHaveLength(1);
  await expectCheap(rig, 'PERSIST k|EXPIRE k 8000|STRLEN k|RENAME k {k}2|RENAME {k}2 k');
  await rig.client.line('APPEND k y');
  await expectCheap(
    rig,
    `APPEND k z|SETRANGE k 8190 abcd|GETRANGE k 5 9|SETBIT k 800000 1|GETBIT k 9|BITCOUNT k 7 90|BITPOS k 1 -9
    BITFIELD k INCRBY u8 0 1 SET u8 7000000 1|EXPIRE k 7000|SETBIT sparse 4000000000 1|COPY sparse {sparse}2`,
  );
  expect(await rig.client.line('MEMORY USAGE k')).toBeGreaterThan(MEGABYTE.length);
});

const VISITORS = Array.from({ length: 3_000 }, (_, at) => `u${at}`).join(' ');

test('a changed bit or register logs one small piece, and PFCOUNT follows it', async () => {
  const rig = await start();
  const { client } = rig;
  await client.last(`SET k ${MEGABYTE}|SETBIT k 0 1|PFADD h ${VISITORS}|PFADD {h}2 ${VISITORS} a b c d e f|PFADD h a`);
  const before = await client.line('PFCOUNT h');
  await expectCheap(rig, 'SETBIT k 80000 1|APPEND k y|PFADD h b|PFADD h c|PFADD h d', { read: 7_000, written: 2_200 });
  expect([await client.line('PFADD h e f'), await client.line('PFADD h a f')]).toEqual([1, 0]);
  expect(await client.line('PFCOUNT h')).toBeGreaterThan(before as number);
  expect(await client.line('GET h')).toBe(await client.line('GET {h}2'));
});

test('PFCOUNT reads the registers again only after a write, also within a transaction', async () => {
  const rig = await start();
  const { client } = rig;
  await client.last(`PFADD h ${VISITORS}|PFADD h a b c|PFCOUNT h`);
  await expectCheap(rig, 'PFCOUNT h', { read: 100 });
  await client.last('PFADD s a|PFCOUNT s');
  const counts = await client.last('MULTI|PFCOUNT s|PFADD s b|PFCOUNT s|PFADD s c|PFCOUNT s|PFADD s d|EXEC');
  expect([counts, await client.line('PFCOUNT s')]).toEqual([[1, 1, 2, 1, 3, 1], 4]);
  expect(await client.last('SET s text|PFCOUNT s')).toMatch(/^-WRONGTYPE/);
});

test('PFADD marks an estimate that came with the value as out of date', async () => {
  const { client } = await start();
  await client.line(`PFADD h ${VISITORS}`);
  await client.call('SETRANGE', 'h', '8', '\x07\0\0\0\0\0\0\0');
  expect([await client.line('PFADD h u1'), await client.line('PFCOUNT h')]).toEqual([0, 7]);
  await client.line('PFADD h a b c');
  expect(await client.line('PFCOUNT h')).toBeGreaterThan(2_900);
});

test('a read of a part of a very long string takes one piece of it, also after SET', async () => {
  const rig = await start();
  const text = `${MEGABYTE.repeat(5)}end`;
  await rig.client.line(`SET k ${text}`);
  await expectCheap(rig, 'GETRANGE k 5 9|GETBIT k 30000000|BITCOUNT k -9 -1', { read: 2_100_000 });
  expect([(await rig.client.line('GET k')) === text, await rig.client.line('GETRANGE k -4 -1')]).toEqual([
    true,
    'xend',
  ]);
  await rig.client.line('APPEND k s');
  expect((await rig.client.line('GET k')) === `${text}s`).toBe(true);
});

test('below version 7 strings have the pieces of 0.6, and they keep them afterwards', async () => {
  const { client, cluster, elements } = await start();
  const sizes = () =>
    elements()
      .map(([, piece]) => piece.length)
      .sort((a, b) => a - b);
  cluster.upgrade = { from: ClusterVersion.v0_6, waitsFor: ['n3'] };
  cluster.version += 1;
  await client.last(`SET long ${MEGABYTE.repeat(5)}|SETBIT k 800000 1|SETBIT k 0 1|PFADD h ${VISITORS}|PFADD h a b c`);
  expect(sizes()).toEqual([1_697, 8_192, 5_000_000]);
  cluster.upgrade = undefined;
  cluster.version += 1;
  await client.line('SETBIT k 80000 1');
  expect([sizes(), await client.line('BITCOUNT k')]).toEqual([[1_697, 8_192, 8_192, 5_000_000], 3]);
});

test('a string in pieces asks the disk for all of them at once', async () => {
  const { client, cluster } = await start();
  await client.last(`SET k ${MEGABYTE}|APPEND k y`);
  const disk = new ColdRig(cluster);
  disk.isCold = (key) => key[ELEMENT_PREFIX_BYTES] === 's' && !disk.asked.has(key);
  expect([(await client.line('GET k')) === `${MEGABYTE}y`, disk.stalls]).toEqual([true, 0]);
});

test('listing keys and TTL read no large string, and SET over one leaves nothing to reclaim', async () => {
  const { client, elements } = await start();
  await client.last(`SET a ${MEGABYTE} EX 9000|MSET b ${MEGABYTE}`);
  await client.call('RESTORE', 'c', '0', (await client.line('DUMP b')) as string);
  const steps = vi.spyOn(LongWork.prototype, 'step');
  await client.last('KEYS *|SCAN 0 COUNT 100|TTL a|TYPE b|EXISTS c|STRLEN a|RANDOMKEY');
  expect(steps.mock.calls.reduce((sum, [value]) => sum + (value?.length ?? 0), 0)).toBeLessThan(2_000);
  const before = elements().map(([key]) => key);
  await client.line(`SET a y${MEGABYTE}`);
  expect(elements().map(([key]) => key)).toEqual(before);
  expect([(await client.line('GET a')) === `y${MEGABYTE}`, await client.line('TTL a')]).toEqual([true, -1]);
});

test('a wide path asks the disk for all pages at once', async () => {
  const { client, cluster } = await start();
  await client.line(`JSON.SET k $ ${DOCUMENT}`);
  const disk = new ColdRig(cluster);
  disk.isCold = (key) => key[ELEMENT_PREFIX_BYTES] === 'p' && !disk.asked.has(key);
  expect([await client.line('JSON.GET k $.items[?(@.id==500)].id'), disk.stalls]).toEqual(['[500]', 0]);
});

test('a path of a large document costs what it touches, also with an index', async () => {
  const rig = await start();
  await rig.client.last(`FT.CREATE i ON JSON SCHEMA $.n AS n NUMERIC|FT.SEARCH i *|JSON.SET k $ ${DOCUMENT}`);
  await expectCheap(
    rig,
    `JSON.GET k $.n|JSON.NUMINCRBY k n 9|JSON.ARRAPPEND k items 1|JSON.ARRINSERT k items 4000 1|JSON.ARRPOP k items 0
    JSON.ARRLEN k items|JSON.SET k items[77].id 1|JSON.DEL k items[900]|JSON.MGET k byId.u7000|JSON.SET k byId.new 1
    JSON.DEL k byId.u5|JSON.MERGE k $ {"byId":{"u99":{"id":1}}}|JSON.MSET k byId.u3 1|JSON.OBJLEN k byId|EXPIRE k 9000
    JSON.ARRTRIM k items 2000 5000|JSON.CLEAR k items`,
  );
  const puts = vi.spyOn(LeaderTransaction.prototype, 'put').mockClear();
  expect(await rig.client.line('JSON.NUMINCRBY k $.byId[?(@.id==500)].id 1')).toBe('[501]');
  expect(puts.mock.calls.length).toBeLessThan(6);
  expect(await rig.client.call('FT.SEARCH', 'i', '@n:[10 10]')).toEqual([
    1,
    'k',
    ['$', await rig.client.line('JSON.GET k')],
  ]);
});

test('pages that a command does not read count towards the limits', async () => {
  const { client } = await start();
  await client.line(`JSON.SET k $ [[${Array(999_997).fill(0)}]]`);
  expect(await client.line('JSON.ARRAPPEND k . 1')).toBe(2);
  expect(await client.line('JSON.ARRAPPEND k . 1')).toBe(`-${LimitText.values}`);
});

test('large values that are stored whole are read, cut at a change, reclaimed, and restored', async () => {
  const { cluster, doors, client, elements, storeWhole } = await start();
  storeWhole('s', ValueType.string, MEGABYTE);
  storeWhole('j', ValueType.json, DOCUMENT);
  expect([(await client.line('GET s')) === MEGABYTE, (await client.line('JSON.GET j')) === DOCUMENT]).toEqual([
    true,
    true,
  ]);
  await client.last('APPEND s y|JSON.SET j n 1');
  expect(elements().length).toBeGreaterThan(300);
  const items = [...keyItems(cluster.storeOf(0).transaction(), cluster.tabletOf(0), '*', 'salt')];
  await client.last('SET s small|JSON.CLEAR j');
  await expect.poll(() => elements().length, { timeout: 20_000 }).toBe(0);
  doors[0]?.loader.load(cluster.storeOf(0).transaction(), items, cluster.tabletOf(0), true);
  expect((await client.line('GET s')) === `${MEGABYTE}y`).toBe(true);
  expect((await client.line('JSON.GET j')) === DOCUMENT).toBe(true);
});

/** `%k` is a key, `%n` and `%b` are offsets of bytes and bits, `%t` is a text, `%i` an index, `%p` a path and `%j` a JSON value. */
const STRING_COMMANDS = `SET %k %t|SET %k %t GET|SET %k %b|APPEND %k %t|APPEND %k %b|SETRANGE %k %n %t|GETRANGE %k %n %n|STRLEN %k
  SETBIT %k %b 1|SETBIT %k %b 0|GETBIT %k %b|BITCOUNT %k|BITCOUNT %k %b %b BIT|BITPOS %k 1 %n|BITPOS %k 0 %b %b BIT|INCR %k
  BITFIELD %k INCRBY i64 %b %n SET u13 %b %n GET i60 %b|BITFIELD_RO %k GET u31 %b|BITOP XOR %k %k %k|GETEX %k EX 9000|DIGEST %k
  LCS %k %k LEN|MGET %k %k|GETDEL %k|OBJECT ENCODING %k|PFADD %k %t|PFCOUNT %k|INCRBYFLOAT %k 1`;
const JSON_COMMANDS = `SET %k $ {"a":[%j,%j,%j],"b":%j,"c":%j}|SET %k %p %j|SET %k %p %j|SET %k %p %j NX|MERGE %k %p %j|DEL %k %p
  MSET %k %p %j %k %p %j|CLEAR %k %p|GET %k %p %p|MGET %k %k %p|ARRAPPEND %k %p %j|ARRINSERT %k %p %i %j %j|ARRPOP %k %p %i
  ARRTRIM %k %p %i %i|ARRLEN %k %p|ARRINDEX %k %p 1|OBJLEN %k %p|OBJKEYS %k %p|RESP %k %p|TYPE %k %p|NUMINCRBY %k %p 99
  STRAPPEND %k %p "%t"|TOGGLE %k %p`;
const KEY_COMMANDS = ['EXPIRE %k 9000', 'PERSIST %k', 'RENAME %k %k', 'COPY %k %k REPLACE'];

function fill(template: string, random: Prng, depth = 0): string {
  const below = (bound: number): number => Math.floor(random.fraction() * bound);
  const oneOf = (words: string): string => fill(random.pick(words.split(' ')), random, depth + 1);
  const some = (words: string, count: number): string[] => Array.from({ length: count }, () => oneOf(words));
  const draws: Record<string, () => string | number> = {
    k: () => oneOf('{t}a {t}b'),
    n: () => below(400) - 50,
    b: () => below(2_000),
    i: () => below(9) - 4,
    t: () => String(below(1_000)).repeat(1 + below(60)),
    m: () => oneOf('a a b c d e \xc3\xa9'),
    p: () => `$${some('.a .%m .%m .* [%i] [%i,%i] [1:4] ..%m ..* [?(@.a==$.b)]', 1 + below(2)).join('')}`,
    j: () => {
      if (random.chance(0.2 + depth * 0.3)) return oneOf('1 %b 2.0 null true "%m" "%m" "%t" [] {}');
      return random.chance(0.5) ? `[${some('%j', below(9))}]` : `{${some('"%m":%j', below(9))}}`;
    },
  };
  return template.replace(/%(.)/g, (_, letter: string) => String(draws[letter]?.()));
}

test.each(
  Array.from({ length: SEEDS }, (_, seed) => [
    { seed, size: 'redis.stringPieceBytes', prefix: '', commands: STRING_COMMANDS },
    { seed, size: 'redis.jsonPageBytes', prefix: 'JSON.', commands: JSON_COMMANDS },
  ]).flat(),
)('a small $size changes no reply, seed $seed', async ({ seed, size, prefix, commands }) => {
  const random = new Prng(seed);
  const templates = [...commands.split(/\||\n */).map((command) => prefix + command), ...KEY_COMMANDS];
  const lines = Array.from({ length: 400 }, () => fill(random.pick(templates), random));
  const run = async ({ client }: Awaited<ReturnType<typeof start>>, line: string) => [
    await client.line(line),
    await client.line('DUMP {t}a'),
  ];
  // At the usual sizes all these values stay whole, so that cluster is the model.
  const whole = await start();
  const expected: unknown[] = [];
  for (const [step, line] of lines.entries()) {
    expected.push(await run(whole, line));
    if (step % 20 === 0) expect(whole.elements()).toEqual([]);
  }
  for (let draw = seed * 100; !(size in shrunkThresholds()); draw += 1) shrinkThresholds(draw);
  const cut = await start();
  let wasCut = false;
  for (const [step, line] of lines.entries()) {
    expect(await run(cut, line), line).toEqual(expected[step]);
    if (step % 20 !== 0) continue;
    wasCut ||= cut.elements().length > 0;
    expectNoLostPages(cut.elements());
  }
  expect(wasCut).toBe(true);
});

function expectNoLostPages(elements: [string, Buffer][]): void {
  const ofKind = (kind: string) => elements.filter(([key]) => key[ELEMENT_PREFIX_BYTES] === kind);
  const named = ofKind('o').flatMap(([, value]) => totalsOf(JSON.parse(value.toString()) as Outline).pages);
  expect(ofKind('p').length).toBe(named.length);
}
