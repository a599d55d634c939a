/** What programs that were written for one current Redis or Valkey expect of several nodes. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startDoors, type TestDoors } from './door.test-support.ts';
import type { RawClient } from './raw-client.test-support.ts';

let doors: TestDoors;
beforeAll(async () => {
  doors = await startDoors(3);
});
afterAll(() => doors.stop());

const send = (client: RawClient, lines: string) => Promise.all(lines.split('|').map((line) => client.line(line)));
const next = async (client: RawClient) => (await client.next()).latin1Slice();
const library = (name: string, entry: string) =>
  `#!lua name=${name}\nserver.register_function('${entry}', function() return 1 end)`;

test('a script in a database above 0 works on all its keys', async () => {
  const client = await doors.single(2);
  await send(client, 'SELECT 3|MSET a 1 b 2');
  const script = `local call = redis.call
    return { call('select', 3), call('keys', 'a*'), call('scan', 0, 'match', 'b'), call('dbsize'), call('del', 'b'), call('randomkey'),
      call('get', 'a'), call('flushdb'), call('exists', 'a'), call('pubsub', 'numpat'), call('wait', 0, 0) >= 0,
      call('info', 'server'):match('redis_version:(%d)'), redis.pcall('select', 4).err }`;
  expect(await client.call('EVAL', script, 0)).toEqual([
    ...['OK', ['a'], ['0', ['b']], 2, 1, 'a', '1', 'OK', 0, 0, 1, '7'],
    expect.stringContaining('stays in one database'),
  ]);
});

test('so does a transaction, which may also load a script and ask for INFO', async () => {
  const client = await doors.single(3);
  const sha = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db';
  await send(client, 'SELECT 4|MULTI|SET a 1|KEYS *|SCAN 0|FLUSHDB|SET b 1|DBSIZE|INFO keyspace|UNSUBSCRIBE');
  await client.call('SCRIPT', 'LOAD', 'return 1');
  await client.call('EVALSHA', sha, 0);
  expect(await client.line('EXEC')).toEqual([
    ...['OK', ['a'], ['0', ['a']], 'OK', 'OK', 1],
    ...[expect.stringContaining('db4:keys=1'), ['unsubscribe', null, 0], sha, 1],
  ]);
});

test.each([
  ['declared', "return redis.call('get', KEYS[1])", 1],
  ['undeclared', "return redis.call('get', ARGV[1])", 0],
])('tracking sees a script read the %s key', async (key, script, keyCount) => {
  const [reader, writer] = [await doors.single(1), await doors.single(2)];
  await send(reader, 'HELLO 3|CLIENT TRACKING ON');
  await reader.call('EVAL', script, keyCount, key);
  await writer.call('SET', key, 'new');
  expect(await next(reader)).toContain('invalidate');
  reader.close();
});

test('the id of a client names it alone, and other nodes say where it is', async () => {
  const [first, third] = [await doors.single(1), await doors.single(3)];
  const id = await first.line('CLIENT ID');
  for (const line of [`TRACKING ON REDIRECT ${id}`, `KILL ID ${id}`, `UNBLOCK ${id}`]) {
    expect(JSON.stringify(await third.line(`CLIENT ${line}`))).toContain('belongs to node 1');
  }
});

test('a cluster client loads and deletes a library on every master', async () => {
  const masters = [await doors.clustered(1), await doors.clustered(2), await doors.clustered(3)];
  for (const master of masters) expect(await master.call('FUNCTION', 'LOAD', library('all', 'one'))).toBe('all');
  expect(JSON.stringify(await masters[0]?.call('FUNCTION', 'LOAD', library('all', 'two')))).toContain('already exists');
  for (const master of masters) expect(await master.line('FUNCTION DELETE all')).toBe('OK');
});

test('a cluster client that subscribes on every master gets each keyspace event once', async () => {
  const masters = [await doors.clustered(1), await doors.clustered(2), await doors.clustered(3)];
  const writer = await doors.single();
  await writer.line('CONFIG SET notify-keyspace-events E$h');
  for (const master of masters) await master.line('PSUBSCRIBE *');
  await send(writer, 'SET a 1|SET b 1|HSET c f v|HEXPIRE c 0 FIELDS 1 f|PUBLISH end now');
  const events: string[] = [];
  for (const master of masters) {
    for (let text = await next(master); !text.includes('now'); text = await next(master)) {
      events.push(/__:(\w+)/.exec(text)?.[1] ?? text);
    }
    master.close();
  }
  expect(events.sort()).toEqual(['hexpired', 'hset', 'set', 'set']);
  await writer.call('CONFIG', 'SET', 'notify-keyspace-events', '');
});

test('with keyspace-events-scope cluster, a subscriber on any master gets the events of all tablets, each once', async () => {
  const masters = [await doors.clustered(1), await doors.clustered(2), await doors.clustered(3)];
  const writer = await doors.single();
  const keys = Array.from({ length: 20 }, (_, index) => `session${index}`).sort();
  async function heardBy(master: RawClient): Promise<string[]> {
    const heard: string[] = [];
    for (let text = await next(master); !text.includes('now'); text = await next(master))
      heard.push(/session\d+/.exec(text)?.[0] ?? text);
    return heard.sort();
  }
  async function heardOf(lines: readonly string[]): Promise<string[][]> {
    await send(writer, [...lines, 'PUBLISH end now'].join('|'));
    return Promise.all(masters.map(heardBy));
  }
  for (const master of masters) await send(master, 'PSUBSCRIBE __keyevent@*|SUBSCRIBE end');
  const sets = keys.map((key) => `SET ${key} 1`);

  expect(await writer.line('CONFIG SET notify-keyspace-events E$ keyspace-events-scope cluster')).toBe('OK');
  expect(await heardOf(sets)).toEqual([keys, keys, keys]);

  // These have no client, and come from each leader's background.
  await writer.line('CONFIG SET notify-keyspace-events Ex');
  for (const key of keys) await writer.line(`PEXPIRE ${key} 1`);
  for (const master of masters) {
    const expired: string[] = [];
    while (expired.length < keys.length) expired.push(/session\d+/.exec(await next(master))?.[0] ?? '');
    expect(expired.sort()).toEqual(keys);
  }

  await writer.line('CONFIG SET notify-keyspace-events E$ keyspace-events-scope node');
  expect((await heardOf(sets)).flat().sort()).toEqual(keys);
  for (const master of masters) master.close();
  await writer.call('CONFIG', 'SET', 'notify-keyspace-events', '');
});

test('the names of functions have no case', async () => {
  const client = await doors.single();
  await client.call('FUNCTION', 'LOAD', library('first', 'myFn'));
  expect(await client.line('FCALL MYfn 0')).toBe(1);
  expect(JSON.stringify(await client.call('FUNCTION', 'LOAD', library('second', 'MYFN')))).toContain('already exists');
});

test('Lua has os.clock, and tables from cjson.new have settings of their own', async () => {
  const script = `local own = cjson.new() own.encode_max_depth(1) own.encode_keep_buffer(false)
    return { type(os.clock()), pcall(own.encode, {{1}}) or 'deep', cjson.encode({{1}}), own.encode_max_depth(), cjson.new().encode({{2}}) }`;
  expect(await (await doors.single()).call('EVAL', script, 0)).toEqual(['number', 'deep', '[[1]]', 1, '[[2]]']);
});

test('cjson encodes invalid numbers as it is told', async () => {
  const client = await doors.single();
  const encoded = (setting: string) =>
    client.call('EVAL', `return { cjson.encode_invalid_numbers(${setting}), cjson.encode({1/0, -1/0, 0/0}) }`, 0);
  for (const setting of ['true', "'on'"]) expect(await encoded(setting)).toEqual([1, '[inf,-inf,nan]']);
  expect(await encoded("'null'")).toEqual(['null', '[null,null,null]']);
  for (const setting of ['', 'nil', 'false', "'off'"])
    expect(await encoded(setting)).toContain('must not be NaN or Inf');
  expect(await encoded("'x'")).toContain("bad argument #1 to 'encode_invalid_numbers' (invalid option 'x')");
  expect(await client.call('EVAL', "return cjson.decode_invalid_numbers('off')", 0)).toBeNull();
});

test('MAXLEN ~ keeps few large entries', async () => {
  const client = await doors.single();
  for (let count = 0; count < 20; count += 1) await client.line(`XADD large MAXLEN ~ 5 * f ${'v'.repeat(5_000)}`);
  expect(await client.line('XLEN large')).toBe(5);
});

test('subscriptions are confirmed also without replies, and an own message follows its reply', async () => {
  const client = await doors.single();
  await send(client, 'HELLO 3|SUBSCRIBE own');
  client.write(Buffer.from('PUBLISH own x\r\n'));
  expect([await next(client), await next(client)]).toEqual([':1\r\n', expect.stringContaining('message')]);
  client.write(Buffer.from('CLIENT REPLY OFF\r\nSSUBSCRIBE a b\r\n'));
  expect(await next(client)).toContain('ssubscribe');
});

test('tracking may become OPTIN, prefixes may not overlap, and INFO counts errors by prefix', async () => {
  const client = await doors.single(2);
  expect(await send(client, 'CLIENT TRACKING ON|CLIENT TRACKING ON OPTIN|CLIENT TRACKING OFF')).toEqual([
    'OK',
    'OK',
    'OK',
  ]);
  expect(JSON.stringify(await client.line('CLIENT TRACKING ON BCAST PREFIX a PREFIX ab'))).toContain('overlaps');
  expect((await send(client, 'ZADD z 1 m|GET z|ZSCAN z 0 NOSCORES'))[2]).toEqual(['0', ['m']]);
  expect(await client.line('INFO errorstats')).toContain('errorstat_WRONGTYPE:count=1');
});

test('FLUSHDB in a transaction or script needs its right, spoils a WATCH, and stays in its database', async () => {
  const [client, watcher, limited] = [await doors.single(1), await doors.single(2), await doors.single(3)];
  await send(client, 'SET outside 1|SELECT 5|HSET h f v|ACL SETUSER limited on >secret ~* +@all -flushdb -keys');
  await send(watcher, 'SELECT 5|WATCH h');
  await send(limited, 'AUTH limited secret|SELECT 5');
  expect(JSON.stringify(await send(limited, 'MULTI|FLUSHDB|EXEC'))).toMatch(/NOPERM.*EXECABORT/);
  for (const call of ["'flushdb'", "'keys', '*'"])
    expect(JSON.stringify(await limited.call('EVAL', `return redis.call(${call})`, 0))).toMatch(/permission|can't run/);
  expect(JSON.stringify(await client.call('EVAL_RO', "return redis.call('flushdb')", 0))).toContain('read-only');
  expect((await send(client, 'MULTI|DBSIZE|FLUSHDB|HSET h g w|HGETALL h|EXEC')).at(-1)).toEqual([
    1,
    'OK',
    1,
    ['g', 'w'],
  ]);
  expect((await send(watcher, 'MULTI|SET h 1|EXEC')).at(-1)).toBeNull();
  expect((await send(client, 'MULTI|FLUSHDB|EXEC|DBSIZE|SELECT 0|GET outside')).slice(2)).toEqual([
    ['OK'],
    0,
    'OK',
    '1',
  ]);
});
