/** What bounds the work and the memory of indexes and searches. */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import type { Transaction } from '../../../tablet/operation.ts';
import { answerShare } from '../../common/gathering.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { JsonPath } from '../json/json-path.ts';
import type { Decoded, RawClient } from '../raw-client.test-support.ts';
import { Candidates } from './candidates.ts';
import { SearchIndexes } from './cluster/search-indexes.ts';
import { Document } from './document.ts';
import { INDEXED_BYTES_MAX } from './extraction.ts';
import { IndexPart } from './index-part.ts';
import { plansOf } from './plan.ts';
import { Ranking } from './ranking.ts';
import { Schema } from './schema.ts';
import { SearchRequest } from './search-request.ts';

const WAIT = { timeout: 20_000 };
const MEGABYTE = 1_048_576;
const { partsFor } = SearchIndexes.prototype;
let doors: TestDoors;
let client: RawClient;

beforeEach(async () => {
  doors = await startDoors(1, 1, { configuration: { 'busy-reply-threshold': '0' } });
  client = await doors.single();
});
afterEach(async () => {
  await doors.stop();
  vi.restoreAllMocks();
});

const listOf = <T>(length: number, make: (at: number) => T): T[] => Array.from({ length }, (_, at) => make(at));
const count = (query: string, ...more: (string | number)[]) =>
  client.call('FT.SEARCH', 'i', query, 'LIMIT', 0, 0, 'DIALECT', 2, ...more);
const aliases = (length: number, name: string) => listOf(length, (at) => [name, 'AS', `a${at}`]).flat();

async function infoOf(name: string, index = 'i'): Promise<Decoded | undefined> {
  const info = (await client.call('FT.INFO', index)) as Decoded[];
  return info[info.indexOf(name) + 1];
}

async function fill(keys: number): Promise<void> {
  const script = `for i = 1, ${keys} do redis.call('HSET', '{p}' .. i, 'n', i) end`;
  expect(await client.call('EVAL', script, 1, '{p}')).toBeNull();
}

test.for(['HASH', 'JSON'])('a %s whose indexed values are too large together is unfit', async (kind) => {
  const schema = listOf(5, (at) => `${kind === 'HASH' ? 't' : '$.t'} AS a${at} TAG`).join(' ');
  await client.line(`FT.CREATE i ON ${kind} SCHEMA ${schema}`);
  const write = (key: string, t: string) =>
    kind === 'HASH' ? client.call('HSET', key, 't', t) : client.call('JSON.SET', key, '$', JSON.stringify({ t }));
  await write('fits', 'x'.repeat(INDEXED_BYTES_MAX / 6));
  await write('large', 'x'.repeat(INDEXED_BYTES_MAX / 4));
  expect([await count('*'), await infoOf('hash_indexing_failures')]).toEqual([[1], 1]);
});

test('the paths of a schema, and those of RETURN, share the steps of one command', async () => {
  await client.call('JSON.SET', 'k', '$', JSON.stringify(listOf(50_000, () => 0)));
  await client.line(`FT.CREATE many ON JSON SCHEMA ${listOf(50, (at) => `$..x AS a${at} TAG`).join(' ')}`);
  expect(await infoOf('hash_indexing_failures', 'many')).toBe(1);
  await client.line('FT.CREATE i ON JSON SCHEMA $.x AS x TAG');
  expect(await client.call('FT.SEARCH', 'i', '*', 'RETURN', 150, ...aliases(50, '$..x'))).toMatch(/^-ERR .* visits/);
});

test('a written document is parsed once for all its indexes', async () => {
  await client.last('FT.CREATE i ON JSON SCHEMA $.x AS x TAG|FT.CREATE j ON JSON SCHEMA $.y AS y TAG');
  const values = vi.spyOn(JsonPath.prototype, 'values');
  await client.line('JSON.SET k $ {"x":"a"}');
  expect(new Set(values.mock.calls.map(([root]) => root)).size).toBe(1);
});

test('the values of a result are refused before they have been gathered', async () => {
  await client.line('FT.CREATE i SCHEMA n NUMERIC');
  await client.call('HSET', 'k', 't', 'x'.repeat(MEGABYTE));
  const add = vi.spyOn(Ranking.prototype, 'add');
  expect(await client.call('FT.SEARCH', 'i', '*', 'RETURN', 900, ...aliases(300, 't'))).toMatch(/^-ERR the results/);
  expect(add.mock.calls.filter(([hit]) => hit.content.length > 0).length).toBe(0);
});

test('the searches of a node share a limit of memory', async () => {
  const { limit_bytes } = answerShare;
  answerShare.limit_bytes = 512 * MEGABYTE;
  onTestFinished(() => {
    answerShare.limit_bytes = limit_bytes;
  });
  await client.line('FT.CREATE i SCHEMA n NUMERIC');
  for (let at = 0; at < 10; at += 1) await client.call('HSET', `k${at}`, 't', 'x'.repeat(MEGABYTE));
  const search = (each: RawClient) =>
    each.call('FT.SEARCH', 'i', '*', 'LIMIT', 99, 1, 'RETURN', 30, ...aliases(10, 't'));
  const clients = await Promise.all(listOf(8, () => doors.single()));
  const replies = new Set((await Promise.all(clients.map(search))).map(String));
  expect([...replies].sort()).toEqual([expect.stringMatching(/^-ERR the answers that this node is making/), '10']);
  expect(await search(client)).toEqual([10]);
}, 60_000);

test('a large document takes any number of words, and a limited number of conditions that read all of it', async () => {
  await client.line('FT.CREATE i SCHEMA t TEXT');
  await client.call('HSET', 'k', 't', 'many words '.repeat(20_000));
  expect(await count(listOf(1_000, (at) => `-x${at}`).join(' '))).toEqual([1]);
  const scored = `many|${listOf(1_000, (at) => `x${at}*`).join('|')}`;
  expect(await client.call('FT.SEARCH', 'i', scored, 'NOCONTENT')).toEqual([1, 'k']);
  expect(await count(listOf(1_000, (at) => `-*x${at}*`).join(' '))).toMatch(/^-ERR the query .* `k`/);
});

test('parameters count as often as they are used, and the arguments have a limit', async () => {
  await client.line('FT.CREATE i SCHEMA t TEXT');
  expect(await count('$p '.repeat(10), 'PARAMS', 2, 'p', 'X'.repeat(MEGABYTE))).toMatch(/^-ERR .*parameters/);
  expect(await count('*', 'PARAMS', 2, 'p', 'X'.repeat(5 * MEGABYTE))).toMatch(/^-ERR .*arguments/);
});

test('a long list of tags takes few pieces', async () => {
  await client.line('FT.CREATE i SCHEMA n TAG');
  await fill(2_000);
  const piece = vi.spyOn(Candidates.prototype, 'piece');
  expect(await count(`@n:{${listOf(2_000, (at) => at + 1).join('|')}}`)).toEqual([2_000]);
  expect(piece.mock.calls.length).toBeLessThan(10);
});

test('the pieces of a late and long page do not each carry all its keys', async () => {
  await client.line('FT.CREATE i SCHEMA n NUMERIC');
  await fill(3_000);
  const parse = vi.spyOn(JSON, 'parse');
  const reply = await client.line('FT.SEARCH i * SORTBY n DESC LIMIT 100 2800');
  expect(reply).toEqual([3_000, ...listOf(2_800, (at) => [`{p}${2_900 - at}`, ['n', String(2_900 - at)]]).flat()]);
  expect(Math.max(...parse.mock.calls.map(([text]) => text.split('{p}').length))).toBeLessThan(1_100);
});

test('the plans of a query have few more ranges than it has conditions', () => {
  const schema = new Schema({ id: '0', database: 0, args: ['i', 'SCHEMA', 't', 'TEXT'] });
  const query = `(${listOf(32, (at) => `a${at}`).join(' ')})|${listOf(9_000, (at) => `b${at}`).join('|')}`;
  const plans = plansOf(new SearchRequest(schema, [query, 'DIALECT', '2']).query.condition);
  expect(plans.reduce((sum, { ranges }) => sum + ranges.length, 0)).toBeLessThan(40_000);
});

/** How often `method` of a part is called in the transaction that calls it most. */
function mostCalls(method: 'update' | 'buildPosition'): () => number {
  const calls = new Map<number, number>();
  const original = IndexPart.prototype[method] as (...args: unknown[]) => never;
  vi.spyOn(IndexPart.prototype, method).mockImplementation(function (this: IndexPart, ...args: unknown[]) {
    const { sequence } = args[0] as Transaction;
    calls.set(sequence, (calls.get(sequence) ?? 0) + 1);
    return original.apply(this, args);
  });
  return () => Math.max(...calls.values());
}

test('a piece of a build ends after a large hash', async () => {
  const text = listOf(3_000, (at) => `w${at}`).join(' ');
  for (let at = 0; at < 8; at += 1) await client.call('HSET', `{p}${at}`, 't', text);
  const most = mostCalls('update');
  await client.line('FT.CREATE i SCHEMA t TEXT');
  await expect.poll(() => infoOf('indexing'), WAIT).toBe(0);
  expect([most(), await infoOf('num_docs'), await count('w7')]).toEqual([1, 8, [8]]);
});

test('a piece of a build does not look at all parts of a tablet with many sections and indexes', async () => {
  const sections = listOf(299, (at) => 50 * (at + 1));
  vi.spyOn(SearchIndexes.prototype, 'partsFor').mockImplementation(function (this: SearchIndexes, tablet) {
    return partsFor.call(this, { ...tablet, sections });
  });
  const most = mostCalls('buildPosition');
  const keysIn = (space: string) => [...doors.cluster.entries().keys()].filter((key) => key[3] === space).length;
  const heads = () => keysIn('\x14');
  for (let at = 0; at < 10; at += 1) await client.line(`FT.CREATE i${at} SCHEMA n NUMERIC`);
  await expect.poll(heads, WAIT).toBeGreaterThanOrEqual(3_000);
  await expect.poll(() => keysIn('\x15'), WAIT).toBe(0);
  expect(most()).toBeLessThanOrEqual(2_000);
  await client.line('FLUSHALL');
  await expect.poll(heads, WAIT).toBe(0);
});

test('a star that is part of a class covers no prefix', async () => {
  await client.last('FT.CREATE i PREFIX 1 a SCHEMA n NUMERIC|HSET ab n 1|ACL SETUSER u on nopass +@all ~[a-]*');
  expect(await client.last('AUTH u x|HGETALL ab')).toMatch(/^-NOPERM/);
  expect(await count('*')).toMatch(/^-NOPERM/);
});

test('a user with limited rights has FT.INFO in a transaction', async () => {
  await client.last('SELECT 1|FT.CREATE i PREFIX 1 a SCHEMA n NUMERIC|ACL SETUSER u on nopass +@all ~a*');
  expect(await client.last('AUTH u x|MULTI|FT.INFO i|EXEC')).toEqual([expect.arrayContaining(['index_name'])]);
});

test('a large document is read once, however many of its words a query names', async () => {
  await client.line('FT.CREATE i SCHEMA t TEXT');
  for (const key of ['a', 'b']) await client.call('HSET', key, 't', listOf(2_000, (at) => `w${at}`).join(' '));
  await client.line('HSET c t w1999');
  const texts = vi.spyOn(Document.prototype, 'texts');
  expect(await count('w1*')).toEqual([3]);
  expect(texts.mock.calls.length).toBeLessThan(10);
}, 60_000);
