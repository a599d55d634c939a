import { afterEach, beforeEach, expect, test } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { LimitText } from '../json/limits.ts';
import { type Decoded, decode, type RawClient } from '../raw-client.test-support.ts';
import { writeDump } from '../rdb/value.ts';

const DOCUMENT = '{"a":[1,2,[3]],"n":1,"s":"x","t":true,"o":{"n":2.0}}';
const error = (text: string) => expect.stringMatching(new RegExp(`^-.*${text}`));

let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors(2, 4, { deadline_ms: 30_000 });
  client = await doors.single();
  await client.line(`JSON.SET k $ ${DOCUMENT}`);
});
afterEach(() => doors.stop());

/** A command without its `JSON.`, its reply, and what it changes in the text of the document. */
type Case = [command: string, reply: Decoded, before?: string, after?: string];

const CASES: Case[] = [
  ['GET k $', `[${DOCUMENT}]`],
  ['GET k .n s', '{".n":1,"s":"x"}'],
  ['GET k .n $..n', '{".n":[1],"$..n":[1,2.0]}'],
  ['GET k INDENT > NEWLINE / SPACE _ $.o', '[/>{/>>"n":_2.0/>}/]'],
  ['GET k .q', "-ERR Path '$.q' does not exist"],
  ['GET k FORMAT EXPAND', '-ERR FORMAT is not supported'],
  ['GET none', null],
  ['MGET k none k $..n', ['[1,2.0]', null, '[1,2.0]']],
  ['SET k $.o.m []', 'OK', '2.0}', '2.0,"m":[]}'],
  ['SET k $.n 5 NX', null],
  ['SET k $.q 5 XX', null],
  ['SET k $ 5 NX', null],
  ['SET k $.q.r 5', null],
  ['SET k $..q 5', '-ERR wrong static path'],
  ['SET k $.a[3] 5', '-ERR array index out of range'],
  ['SET k $ "\xff"', error('UTF-8')],
  ['SET none $.a 5', '-ERR new objects must be created at the root'],
  ['MERGE k $ {"t":null,"o":{"p":{"q":null}}}', 'OK', '"t":true,"o":{"n":2.0', '"o":{"n":2.0,"p":{}'],
  ['MSET k $.n [] k $.s 7', 'OK', '"n":1,"s":"x"', '"n":[],"s":7'],
  ['MSET k $.n 5 {k}2 $.n 5', error('at the root')],
  ['DEL k $.a[0,2,0]', 2, '1,2,[3]', '2'],
  ['FORGET k $.q', 0],
  ['CLEAR k $.a..*', 3, '1,2,[3]', '0,0,[]'],
  ['TYPE k $.*', ['array', 'integer', 'string', 'boolean', 'object']],
  ['TYPE k o.n', 'number'],
  ['TOGGLE k $["t","n"]', [0, null], 'true', 'false'],
  ['TOGGLE k n', error('not a bool')],
  ['NUMINCRBY k n 9007199254740992', '9007199254740993', '"n":1', '"n":9007199254740993'],
  ['NUMINCRBY k n 9223372036854775807', error('overflow')],
  ['NUMMULTBY k $.o.* 2', '[4.0]', '2.0', '4.0'],
  ['NUMMULTBY k $..n 1e308', error('not a number')],
  ['STRAPPEND k s "\xc3\xa9"', 3, '"x"', '"x\xc3\xa9"'],
  ['STRLEN k $["s","n"]', [1, null]],
  ['STRLEN k n', '-WRONGTYPE wrong type of path value - expected string but found integer'],
  ['ARRAPPEND k a 4 {}', 5, '[3]]', '[3],4,{}]'],
  ['ARRINSERT k $..* 0 []', [4, ...Array(6).fill(null), 2, null, null], '[1,2,[3]]', '[[],1,2,[[],3]]'],
  ['ARRINSERT k $..* 2 0', error('out of bounds')],
  ['ARRINDEX k a [3]', 2],
  ['ARRINDEX k $.a 2.0', [-1]],
  ['ARRINDEX k a 2 0 1', -1],
  ['ARRLEN k a', 3],
  ['ARRLEN none', null],
  ['ARRLEN none $', error("key that doesn't exist")],
  ['ARRPOP k a', '[3]', ',[3]', ''],
  ['ARRPOP k $.a -9', ['1'], '[1,', '['],
  ['ARRTRIM k a 1 -2', 1, '1,2,[3]', '2'],
  ['OBJKEYS k', ['a', 'n', 's', 't', 'o']],
  ['OBJLEN k $["o","a"]', [1, null]],
  ['RESP k $["o","t","a"]', [['{', 'n', '2'], 'true', ['[', 1, 2, ['[', 3]]]],
  ['DEBUG MEMORY k', DOCUMENT.length],
];

test('each command gives its reply, and changes only what it should', async () => {
  for (const [command, reply, before = '', after = ''] of CASES) {
    expect.soft(await client.last(`JSON.SET k . ${DOCUMENT}|JSON.${command}`), command).toEqual(reply);
    expect.soft(await client.line('JSON.GET k'), command).toBe(DOCUMENT.replace(before, after));
  }
});

test('RESP3 has numbers for arithmetic, and one more list around types', async () => {
  await client.line('HELLO 3');
  expect(await client.raw('JSON.NUMINCRBY', 'k', '$..n', '1')).toBe('*2\r\n:2\r\n,3\r\n');
  expect(await client.line('JSON.TYPE k $.t')).toEqual([['boolean']]);
  expect(await client.line('JSON.TYPE none')).toEqual([null]);
});

test('the key goes with its root, or with the last member of that', async () => {
  expect(await client.last('JSON.DEL k $.*|EXISTS k')).toBe(0);
  expect(await client.last('JSON.SET k $ {}|JSON.DEL k $.a|EXISTS k')).toBe(1);
  expect(await client.last('JSON.DEL k|EXISTS k')).toBe(0);
});

test('JSON.MGET is split over tablets on the single-endpoint port', async () => {
  const keys = Array.from({ length: 20 }, (_, index) => `key${index}`);
  for (const key of keys) await client.line(`JSON.SET ${key} $ {"a":"${key}"}`);
  const expected = [...keys.map((key) => `["${key}"]`), null];
  expect(await client.last(`SET text 1|JSON.MGET ${keys.join(' ')} text $.a`)).toEqual(expected);
  expect(await (await doors.clustered()).line('JSON.MGET key1 key2 $')).toEqual(error('CROSSSLOT'));
});

test('a document is a key like any other', async () => {
  expect(await client.line('TYPE k')).toBe('ReJSON-RL');
  expect(await client.line('OBJECT ENCODING k')).toBe('raw');
  expect(await client.line('DEBUG OBJECT k')).toContain('encoding:raw');
  expect(await client.line('MEMORY USAGE k')).toBeGreaterThan(DOCUMENT.length);
  expect(await client.last('SET s 1|SCAN 0 TYPE rejson-rl COUNT 100')).toEqual(['0', ['k']]);
  for (const line of ['GET k', 'HLEN k', 'SORT k', 'ZUNION 1 k', 'JSON.GET s', 'JSON.SET s $ 1', 'JSON.DEL s'])
    expect(await client.line(line)).toEqual(error('WRONGTYPE'));
  const moved = 'COPY k {k}2|RENAME {k}2 {k}3|MOVE {k}3 1|SELECT 1';
  expect(await client.last(`${moved}|JSON.GET {k}3`)).toBe(DOCUMENT);
  expect(await client.last('SCAN 0 TYPE ReJSON-RL')).toEqual(['0', ['{k}3']]);
  const writes = 'JSON.SET k $ [1]|JSON.MSET k $ [2]|JSON.ARRPOP k';
  expect(await client.last(`SELECT 0|EXPIRE k 9000|${writes}|PERSIST k`)).toBe(1);
  expect(await client.line("EVAL return(redis.call('JSON.ARRAPPEND',KEYS[1],'$',1)) 1 k")).toEqual([1]);
  expect(await client.last('WATCH k|JSON.ARRPOP k|MULTI|JSON.GET k|EXEC')).toBeNull();
  expect(await client.last('WATCH k|JSON.DEL k $.q|MULTI|JSON.GET k|EXEC')).toEqual(['[]']);
});

test("DUMP writes the form of Redis's module, and RESTORE checks the text in it", async () => {
  const dump = (await client.last('JSON.SET k $ [1.0]|DUMP k')) as string;
  expect(dump.slice(0, -10)).toBe('\x07\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05\x05[1.0]\0');
  const restore = (text: string) =>
    client.call('RESTORE', 'k', 0, writeDump({ type: 'json', text: Buffer.from(text) }), 'REPLACE');
  expect(await restore('[ 2 ]')).toBe('OK');
  expect(await restore('[')).toEqual(error('EOF'));
  expect(await client.line('JSON.GET k')).toBe('[2]');
});

test('a command that passes a limit has no effect, and leaves no part of a reply', async () => {
  const deep = '['.repeat(128) + ']'.repeat(128);
  expect(await client.line(`JSON.SET k $.n ${deep}`)).toBe(`-${LimitText.depth}`);
  const many = `$${`[${Array(100).fill(0)}]`.repeat(2)}`;
  const text = `"${'x'.repeat(100_000)}"`;
  await client.line(`JSON.SET k $ [[${text}]]`);
  expect(await client.line(`JSON.GET k ${many}`)).toEqual(error('too long'));
  expect(await client.line(`JSON.STRAPPEND k ${many} ${text}`)).toBe(`-${LimitText.steps}`);
  expect(await client.line(`JSON.RESP k ${many}`)).toBe(`-${LimitText.steps}`);
  expect(await client.last(`MULTI|JSON.RESP k ${many}|JSON.STRLEN k [0][0]|EXEC`)).toEqual([
    `-${LimitText.steps}`,
    100_000,
  ]);
});

test('the values that a command parses in each document count as its work', async () => {
  await client.line(`JSON.SET k $ [${Array(700).fill(`[${Array(1_000).fill(0)}]`)}]`);
  expect(await client.line('JSON.MGET k k k $[0][0]')).toEqual(['[0]', '[0]', '[0]']);
  expect(await client.line('JSON.MGET k k $[*].a')).toEqual(['[]', '[]']);
  expect(await client.line('JSON.MGET k k k $[*].a')).toBe(`-${LimitText.steps}`);
  expect(await client.line('JSON.MSET k $[*][0] 1 k $[*][1] 1 k $[*][2] 1')).toBe(`-${LimitText.steps}`);
});

test('events have the class of modules and the names of their commands', async () => {
  const listener = await doors.single();
  await client.line('CONFIG SET notify-keyspace-events Kdg');
  await listener.line('SUBSCRIBE __keyspace@0__:k');
  await client.last('JSON.SET k $.n 2|JSON.DEL k $.q|JSON.TOGGLE k t|JSON.DEL k t|JSON.FORGET k|JSON.MSET k $ 1|DEL k');
  for (const event of ['json.set', 'json.toggle', 'json.del', 'json.del', 'json.mset', 'del'])
    expect(decode(await listener.next())).toEqual(['message', '__keyspace@0__:k', event]);
});

test('rights follow the categories and the keys', async () => {
  const may = async (rules: string, command: string) =>
    (await client.last(`ACL SETUSER u reset on ${rules}|ACL DRYRUN u ${command}`)) === 'OK';
  expect(await may('~k +@json', 'JSON.SET k $ 1')).toBe(true);
  expect(await may('~k +@json', 'JSON.MGET k $')).toBe(true);
  expect(await may('~k +@json', 'JSON.MGET k other $')).toBe(false);
  expect(await may('~k +@json', 'JSON.MSET k $ 1 other $ 1')).toBe(false);
  expect(await may('~k +@json', 'JSON.DEBUG MEMORY other')).toBe(false);
  expect(await may('%R~k +@json', 'JSON.DEL k')).toBe(false);
  expect(await may('%W~k +@json', 'JSON.ARRPOP k')).toBe(false);
  expect(await may('~* +@all -@write', 'JSON.CLEAR k')).toBe(false);
  expect(await may('~* +@all -@write', 'JSON.GET k')).toBe(true);
  expect(await may('~* +@string', 'JSON.GET k')).toBe(false);
});

test('a client that caches a document is told of an edit', async () => {
  const reader = await doors.single();
  await reader.last('HELLO 3|CLIENT TRACKING on|JSON.GET k $.n');
  await client.line('JSON.NUMINCRBY k n 1');
  expect(decode(await reader.next())).toEqual(['invalidate', ['k']]);
});
