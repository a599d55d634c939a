import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { MemoryCatalog } from '../../../cluster/catalog/memory-catalog.test-support.ts';
import { answerShare } from '../../common/gathering.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import type { Decoded, RawClient } from '../raw-client.test-support.ts';
import { Loading } from '../search/aggregate/loading.ts';
import { CURSORS_MAX } from '../search/cluster/aggregate-cursors.ts';
import { blobOf } from '../search/model.test-support.ts';

const WAIT = { timeout: 20_000 };
const SHOP = `FT.CREATE i PREFIX 1 p: SCHEMA brand TAG SORTABLE cost AS price NUMERIC tags TAG about TEXT
  |HSET p:1 brand Ace cost 9 tags a,B about wool|HSET p:2 brand ace cost 10 tags B note x about wool,wool
  |HSET p:3 brand Bee cost 2.5|HSET p:4 tags c`.replace(/\s+\|/g, '|');
let doors: TestDoors;
let client: RawClient;

beforeEach(async () => {
  doors = await startDoors(2, 3, { configuration: { 'busy-reply-threshold': '0' }, deadline_ms: WAIT.timeout });
  client = await doors.single();
  await client.last(SHOP);
});
afterEach(async () => {
  await doors.stop();
  expect(answerShare.used_bytes).toBe(0);
});

/** The count and the rows, with bars between them. */
function shown(reply: Decoded): string {
  return Array.isArray(reply) ? reply.map((row) => [row].flat().map(String).join(' ')).join('|') : String(reply);
}

const aggregate = async (steps: string, index = 'i') => shown(await client.line(`FT.AGGREGATE ${index} * ${steps}`));

async function openCursor(steps = '', by = client): Promise<number> {
  return ((await by.line(`FT.AGGREGATE i * ${steps}WITHCURSOR COUNT 1`)) as [Decoded, number])[1];
}

test('steps run in their order', async () => {
  for (const [steps = '', rows] of [
    ['LOAD 1 @__key SORTBY 2 @price DESC', '4|__key p:2 price 10|__key p:1 price 9|__key p:3 price 2.5|__key p:4'],
    ['LOAD 4 price AS p note FILTER @p>9 APPLY @p/3 AS third', '1|p 10 note x third 3.33333333333'],
    ['LOAD * FILTER @price<3&&@cost', '1|brand Bee cost 2.5 price 2.5'],
    ['GROUPBY 1 @brand REDUCE count 0 AS n SORTBY 1 @brand', '3|brand ace n 2|brand bee n 1|brand null n 1'],
    ['LOAD 1 brand GROUPBY 1 @brand SORTBY 1 @brand MAX 2', '4|brand Ace|brand Bee'],
    ['APPLY split(@tags) AS t GROUPBY 1 @t REDUCE SUM 1 price AS s FILTER @s>5 SORTBY 1 @s', '2|t a s 9|t B s 19'],
    ['GROUPBY 1 @brand GROUPBY 0 REDUCE COUNT 0', '1|__generated_aliascount 3'],
    ['GROUPBY 0 REDUCE MAX 1 @price', '1|__generated_aliasmaxprice 10'],
    ['LIMIT 1 1 SORTBY 1 @price', '4|price 9'],
    ['SORTBY 1 @price MAX 1 APPLY 1 AS x LIMIT 1 1', '4|price 9 x 1'],
    ['FILTER exists(@tags) LIMIT 0 0', '3'],
  ])
    expect(await aggregate(steps), steps).toBe(rows);
});

test.for([0, 1])('a LOAD is a step in its place, in database %i', async (database) => {
  await client.call('SELECT', database);
  await client.last('FT.CREATE f PREFIX 1 f: SCHEMA name TEXT SORTABLE cost AS n NUMERIC|HSET f:1 name apple cost 4');
  await client.last('HSET f:2 name Banana cost 3 note x|HSET f:3 name cherry cost 20|HSET f:4 name Date cost 1');
  for (const [steps = '', rows] of [
    ['SORTBY 2 @name ASC LIMIT 0 2 LOAD 1 @name', '4|name apple|name Banana'],
    ['SORTBY 1 @name LOAD * LIMIT 1 1', '4|name Banana cost 3 note x'],
    ['FILTER @name=="banana" LOAD 1 @name', '1|name Banana'],
    ['FILTER @name=="banana" LOAD * FILTER @name=="Banana"&&@n==3', '1|name Banana cost 3 note x n 3'],
    ['APPLY @name AS low LOAD 1 name SORTBY 1 @name MAX 1', '4|name Banana low banana'],
    ['SORTBY 1 @n MAX 1 APPLY 7 AS name LOAD 2 name __key', '4|n 1 name 7 __key f:4'],
    ['SORTBY 1 @name MAX 3 LOAD 3 n AS m GROUPBY 0 REDUCE MAX 1 @m AS most', '1|most 20'],
    ['FILTER exists(@note) LOAD 2 note name', '1|note x name Banana'],
  ]) {
    expect(await aggregate(steps, 'f'), steps).toBe(rows);
    if (database === 0) continue;
    const [reply] = (await client.last(`MULTI|FT.AGGREGATE f * ${steps}|EXEC`)) as [Decoded];
    expect(shown(reply), steps).toBe(rows);
  }
});

test('a LOAD behind SORTBY reads only the rows that are left', async () => {
  const rowsRead = vi.spyOn(Loading.prototype, 'rowOf');
  onTestFinished(() => rowsRead.mockRestore());
  expect(await aggregate('SORTBY 2 @price DESC MAX 1 LOAD 1 about')).toBe('4|price 10 about wool,wool');
  expect(rowsRead.mock.calls.filter(([hit]) => hit.content.includes('about'))).toHaveLength(1);
});

test('reducers pass over missing values', async () => {
  for (const [reducer, value] of [
    ['MIN 1 @price', '2.5'],
    ['AVG 1 @price', '7.16666666667'],
    ['STDDEV 1 @price', '4.07226390762'],
    ['QUANTILE 2 @price 0.5', '9'],
    ['COUNT_DISTINCT 1 @brand', '2'],
    ['TOLIST 1 @brand', 'ace,bee'],
    ['RANDOM_SAMPLE 2 @price 5', '9,10,2.5'],
    ['FIRST_VALUE 1 @price', '9'],
    ['FIRST_VALUE 4 @__key BY @price DESC', 'p:2'],
  ])
    expect(await aggregate(`SORTBY 1 @__key GROUPBY 0 REDUCE ${reducer} AS r`), reducer).toBe(`1|r ${value}`);
});

test('what is unknown or missing is named', async () => {
  for (const [steps = '', error] of [
    ['APPLY @note AS x', '`note` not loaded nor in schema'],
    ['GROUPBY 1 @brand FILTER @price', '`price` not loaded nor in pipeline'],
    ['GROUPBY 0 LOAD *', 'LOAD cannot be applied after'],
    ['GROUPBY 0 REDUCE COLLECT 0', '`COLLECT` is not supported'],
    ['WITHSCHEMA', 'WITHSCHEMA of FT.AGGREGATE is not supported'],
  ])
    expect(await aggregate(steps)).toContain(error);
});

test('the values of JSON documents keep their types, and FT.TAGVALS lists tags', async () => {
  await client.line('FT.CREATE j ON JSON SCHEMA $.tags AS tags TAG');
  await client.last('JSON.SET a $ {"n":10,"tags":["X","y"]}|JSON.SET b $ {"n":9}');
  expect(await aggregate('LOAD 3 $.n AS n SORTBY 1 @n', 'j')).toBe('2|n 9|n 10');
  expect(await aggregate('LOAD 3 $.n AS n SORTBY 1 @n DIALECT 3', 'j')).toBe('2|n [9]|n [10]');
  expect(await aggregate('LOAD * FILTER !exists(@tags)', 'j')).toBe('1|$ {"n":9}');
  expect(await client.line('FT.TAGVALS j tags')).toEqual(['x', 'y']);
  expect(await client.line('FT.TAGVALS i tags')).toEqual(['a', 'b', 'c']);
  await client.line('FT.CREATE e SCHEMA tags TAG INDEXEMPTY');
  expect(await client.line('FT.TAGVALS e tags')).toEqual(['a', 'b', 'c']);
  await client.call('HSET', 'p:4', 'tags', '');
  expect(await client.line('FT.TAGVALS e tags')).toEqual(['', 'a', 'b']);
  expect(await client.line('FT.TAGVALS i tags')).toEqual(['a', 'b']);
});

test('rows carry the scores and distances of the search', async () => {
  const [, key, score] = (await client.line('FT.SEARCH i wool WITHSCORES NOCONTENT SCORER BM25STD')) as string[];
  const best = await client.line(
    'FT.AGGREGATE i wool SCORER BM25STD ADDSCORES LOAD 1 __key SORTBY 2 @__score DESC MAX 1',
  );
  expect(shown(best)).toBe(`2|__score ${Number(Number(score).toPrecision(12))} __key ${key}`);
  await client.line('FT.CREATE v PREFIX 1 v SCHEMA v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2');
  for (const n of [3, 4, 5]) await client.call('HSET', `v${n}`, 'v', blobOf([n]));
  const rest = [...'SORTBY 2 @d DESC DIALECT 2 PARAMS 2 b'.split(' '), blobOf([0])];
  expect(shown(await client.call('FT.AGGREGATE', 'v', '*=>[KNN 2 @v $b AS d]', ...rest))).toBe('2|d 16|d 9');
});

test('a transaction or script aggregates its own writes, with the rights of its user', async () => {
  const sum = 'FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 price AS s';
  expect(await client.last(`SELECT 1|${SHOP}|MULTI|HSET p:5 cost 1|${sum}|EXEC`)).toEqual([1, [1, ['s', '22.5']]]);
  expect(await client.call('EVAL', "return redis.call('FT.TAGVALS', 'i', 'brand')", 0)).toEqual(['ace', 'bee']);
  expect(String(await client.last(`MULTI|${sum} WITHCURSOR|EXEC`))).toContain('WITHCURSOR in a transaction');
  await client.last('ACL SETUSER u on nopass +@all ~other:*|AUTH u x');
  for (const line of [sum, `MULTI|${sum}|EXEC`, 'FT.TAGVALS i tags', 'MULTI|FT.TAGVALS i tags|EXEC'])
    expect(String(await client.last(line))).toMatch(/^-NOPERM/);
});

test('a cursor outlives its connection, and any node reads it in the protocol of the reader', async () => {
  const id = await openCursor('SORTBY 1 @__key ');
  client.close();
  const other = await doors.clustered(2);
  expect(await other.line(`FT.CURSOR READ i ${id} COUNT 2`)).toEqual([[2, ['__key', 'p:2'], ['__key', 'p:3']], id]);
  await other.line('HELLO 3');
  expect((await other.raw('FT.CURSOR', 'READ', 'i', id)).replaceAll('\r\n', ' ')).toBe(
    '*2 %5 +attributes *0 +format +STRING +results *1 %2 +extra_attributes %1 $5 __key $3 p:4 +values *0 +total_results :1 +warning *0 :0 ',
  );
  expect(await other.line(`FT.CURSOR READ i ${id}`)).toBe(`-ERR Cursor not found, id: ${id}`);
  expect(answerShare.used_bytes).toBe(0);
});

test('a cursor gives each key once while its reader changes the documents, however long it rests', async () => {
  await client.call('EVAL', "for i = 1, 2500 do redis.call('HSET', 'p:{a}' .. i, 'cost', 100 + i) end", 1, '{a}');
  const keys: string[] = [];
  let line = 'FT.AGGREGATE i @price>100 LOAD 1 __key TIMEOUT 60000 WITHCURSOR';
  for (let isOpen = true; isOpen;) {
    const reader = await doors.single();
    const [[, ...rows], id] = (await reader.line(line)) as [string[][], number];
    keys.push(...rows.map((row) => row[1] as string));
    await reader.last(`HSET ${keys.at(-1)} cost 9999|QUIT`);
    doors.clock.monotonicOffset_ms += 61_000;
    [line, isOpen] = [`FT.CURSOR READ i ${id}`, id !== 0];
  }
  expect([keys.length, new Set(keys).size]).toEqual([2_500, 2_500]);
});

test('the reads of a cursor in one pipeline follow each other', async () => {
  for (const reader of [client, await doors.single(2)]) {
    const id = await openCursor('SORTBY 1 @__key ');
    const replies = await Promise.all(
      ['READ', 'READ', 'DEL'].map((action) => reader.call('FT.CURSOR', action, 'i', id)),
    );
    expect(replies).toEqual([[[1, ['__key', 'p:2']], id], [[1, ['__key', 'p:3']], id], 'OK']);
  }
});

test('a cursor is only for its user, as long as that may read its index', async () => {
  await client.last('FT.CREATE j PREFIX 1 q: SCHEMA n TAG|ACL SETUSER u on nopass +@search ~*');
  const user = await doors.single(2);
  await user.line('AUTH u x');
  const id = await openCursor('', user);
  expect(await client.line(`FT.CURSOR READ i ${id}`)).toMatch(/^-ERR Cursor not found/);
  expect(await client.line(`FT.CURSOR DEL i ${id}`)).toBe('-ERR Cursor does not exist');
  await client.line('ACL SETUSER u resetkeys ~q:*');
  expect(await user.line(`FT.CURSOR READ j ${id}`)).toMatch(/^-NOPERM/);
});

test('a cursor ends by DEL, by MAXIDLE, with a lost page and with its index', async () => {
  const other = await doors.single(2);
  expect(await other.line(`FT.CURSOR DEL i ${await openCursor()}`)).toBe('OK');
  await client.line('FT.AGGREGATE i * WITHCURSOR MAXIDLE 1 COUNT 1');
  const lost = await openCursor('SORTBY 1 @price ');
  doors.cluster.loseNextReply = true;
  expect(await other.line(`FT.CURSOR READ i ${lost}`)).toContain('its node does not answer');
  const id = await openCursor();
  expect(await client.last(`FT.DROPINDEX i|${SHOP}|FT.CURSOR READ i ${id}`)).toContain('The index was dropped');
  await expect.poll(() => answerShare.used_bytes, WAIT).toBe(0);
});

test('a node has a limited number of cursors', async () => {
  await client.last(`SELECT 1|${SHOP}`);
  for (let count = 0; count < CURSORS_MAX; count += 1) await openCursor();
  expect(await aggregate('WITHCURSOR')).toContain('Too many cursors');
});

test('an aggregation ends at its TIMEOUT', async () => {
  const hurry = (): void => {
    doors.clock.monotonicOffset_ms += 2;
    next = setImmediate(hurry);
  };
  let next = setImmediate(hurry);
  expect(await aggregate('TIMEOUT 1').finally(() => clearImmediate(next))).toBe('-ERR Timeout limit was reached');
});

test('an alias stands for its index, moves in one step and goes with the index', async () => {
  for (const [line = '', reply] of [
    ['FT.CREATE j PREFIX 1 p:1 SCHEMA n TAG|FT.ALIASADD a i|FT.SEARCH a * LIMIT 0 0', '4'],
    ['FT.ALIASADD a j', '-ERR Alias already exists'],
    ['FT.ALIASUPDATE a a', '-ERR Unknown index name (or name is an alias itself)'],
    ['FT.CREATE a SCHEMA n TAG', '-Index already exists'],
    ['FT.ALIASUPDATE a absent|FT.ALIASLIST i', 'a'],
    ['FT.ALIASUPDATE a j|FT.AGGREGATE a * LIMIT 0 0', '1'],
    ['FT._LIST', 'i|j'],
    ['SELECT 1|FT.ALIASDEL a', '-ERR Alias does not exist'],
    ['SELECT 0|FT.ALIASADD i j|FT.SEARCH i * LIMIT 0 0', '4'],
    ['FT.DROPINDEX i|FT.SEARCH i * LIMIT 0 0', '1'],
    ['FT.ALIASDEL i|FT.ALIASLIST j', 'a'],
    ['FT.DROPINDEX a|FT.CREATE j SCHEMA n TAG|FT.ALIASLIST j', ''],
  ])
    expect(shown(await client.last(line)), line).toBe(reply);
});

test('an alias gives no rights, and only those who may read its index change it', async () => {
  await client.last(
    'FT.ALIASADD a i|ACL SETUSER u on nopass +@search ~q:*|AUTH u x|FT.CREATE j PREFIX 1 q: SCHEMA n TAG',
  );
  for (const line of ['FT.SEARCH a *', 'FT.ALIASUPDATE a j', 'FT.ALIASDEL a', 'FT.ALIASADD b i', 'FT.ALIASLIST i'])
    expect(await client.line(line), line).toMatch(/^-NOPERM/);
});

test('rights count for the index that an alias names when the change is made', async () => {
  await client.last('FT.CREATE j PREFIX 1 q: SCHEMA n TAG|ACL SETUSER u on nopass +@search ~q:*');
  const user = await doors.single(2);
  await user.last('AUTH u x|FT.CREATE k PREFIX 1 q: SCHEMA n TAG');
  const change = vi.spyOn(MemoryCatalog.prototype, 'change');
  onTestFinished(() => change.mockRestore());
  for (const [alias, index, reply] of [
    ['a', 'i', '-NOPERM'],
    ['b', 'k', 'OK'],
  ]) {
    // Another change overtakes that of the user on its way to the catalog.
    change.mockImplementationOnce(async function (this: MemoryCatalog, ...args) {
      await client.line(`FT.ALIASADD ${alias} ${index}`);
      return this.change(...args);
    });
    expect(await user.line(`FT.ALIASUPDATE ${alias} j`)).toContain(reply);
  }
  expect(await client.line('FT.ALIASLIST j')).toEqual(['b']);
});
