import { afterEach, describe, expect, test } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { slotOf } from '../protocol/slot.ts';

const GET = "return redis.call('get', KEYS[1])";
const GET_SHA = '4e6d8fc8bb01276962cce5371fa795a7763657ae';

function slot(key: string): number {
  const bytes = Buffer.from(key);
  return slotOf(bytes, 0, bytes.length);
}

describe('scripts', () => {
  let doors: TestDoors;
  afterEach(() => doors.stop());

  test('are known to every node once they were sent to one', async () => {
    doors = await startDoors(3);
    const [first, second, third] = [await doors.single(1), await doors.single(2), await doors.single(3)];
    expect(await first.call('EVALSHA', GET_SHA, 1, 'a')).toBe('-NOSCRIPT No matching script. Please use EVAL.');
    expect(await first.call('EVAL', GET, 1, 'a')).toBe(null);
    await first.call('SET', 'a', 'x');
    for (const client of [first, second, third]) {
      expect(await client.call('EVALSHA', GET_SHA.toUpperCase(), 1, 'a')).toBe('x');
      expect(await client.call('SCRIPT', 'EXISTS', GET_SHA, 'nonsense')).toEqual([1, 0]);
    }
    expect(await second.call('SCRIPT', 'FLUSH')).toBe('OK');
    expect(await third.call('EVALSHA', GET_SHA, 1, 'a')).toBe('-NOSCRIPT No matching script. Please use EVAL.');
    expect(await third.call('SCRIPT', 'LOAD', GET)).toBe(GET_SHA);
    expect(await first.call('EVALSHA', GET_SHA, 1, 'a')).toBe('x');
  });

  test('that do not compile are not kept', async () => {
    doors = await startDoors();
    const client = await doors.single();
    const text = 'return (';
    const error = "-ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'";
    expect(await client.call('EVAL', text, 0)).toBe(error);
    expect(await client.call('SCRIPT', 'LOAD', text)).toBe(error);
    expect(await client.call('SCRIPT', 'EXISTS', '1c6e46cf2a3a6a4a8d7d0b3a4c0f3c0c7d0b7b53')).toEqual([0]);
  });

  test('see what the same pipeline did before, and are seen by what follows', async () => {
    doors = await startDoors(3);
    const client = await doors.clustered((await leaderOf('k')) as number);
    const replies = [
      client.call('SET', 'k', 'one'),
      client.call('EVAL', "return {redis.call('get', KEYS[1]), redis.call('set', KEYS[1], 'two')}", 1, 'k'),
      client.call('GET', 'k'),
    ];
    expect(await Promise.all(replies)).toEqual(['OK', ['one', 'OK'], 'two']);

    async function leaderOf(key: string): Promise<number> {
      return doors.cluster.tabletOf(slot(key)).leader;
    }
  });

  test('touch keys of their slot only, declared or not', async () => {
    doors = await startDoors(3);
    const client = await doors.single();
    expect(await client.call('EVAL', "return redis.call('set', '{a}x', 1)", 1, 'a')).toBe('OK');
    expect(await client.call('EVAL', "return redis.call('set', 'b', 1)", 1, 'a')).toMatch(
      /^-ERR Script attempted to access a non local key in a cluster node script: /,
    );
    expect(await client.call('EVAL', 'return 1', 2, 'a', 'b')).toMatch(/^-CROSSSLOT /);
  });

  test('without keys go to the slot of the first one that they touch', async () => {
    doors = await startDoors(3);
    const client = await doors.single();
    for (const key of ['a', 'b', 'c', 'd']) {
      expect(await client.call('EVAL', `return redis.call('incr', '${key}')`, 0)).toBe(1);
      expect(await client.call('EVAL', `redis.pcall('incr', '${key}') return redis.call('get', '${key}')`, 0)).toBe(
        '2',
      );
    }
    const far = doors.cluster.tabletOf(slot('a')).leader;
    const near = (far % 3) + 1;
    const clustered = await doors.clustered(near);
    expect(await clustered.call('EVAL', 'return 5', 0)).toBe(5);
    const address = `127.0.0.1:${doors.doors[far - 1]?.clusterPort}`;
    expect(await clustered.call('EVAL', "return redis.call('get', 'a')", 0)).toBe(`-MOVED ${slot('a')} ${address}`);
  });

  test('without keys have one slot', async () => {
    doors = await startDoors();
    const client = await doors.single();
    expect(await client.call('EVAL', "return redis.call('get', 'a' .. math.random())", 0)).toMatch(/^-CROSSSLOT /);
    expect(await client.call('EVAL', "redis.call('get', 'a') return redis.call('get', 'b')", 0)).toMatch(
      /non local key/,
    );
  });

  test('that take too long are ended, whatever they catch, and leave nothing', async () => {
    doors = await startDoors(1, 1, { configuration: { 'busy-reply-threshold': '30' } });
    const client = await doors.single();
    const endless = "redis.call('set', KEYS[1], 1) while true do pcall(function() while true do end end) end";
    const ended = '-ERR the script was ended after 30 ms (busy-reply-threshold); nothing of it was executed';
    expect(await client.call('EVAL', endless, 1, 'a')).toBe(ended);
    const busy = "while true do redis.pcall('get', KEYS[1]) end";
    expect(await client.call('EVAL', busy, 1, 'a')).toBe(ended);
    expect(await client.call('EVAL_RO', busy, 1, 'a')).toBe(ended);
    const nested =
      'local function f() coroutine.wrap(function() while true do end end)() end while true do pcall(f) end';
    expect(await client.call('EVAL', nested, 0)).toBe(ended);
    expect(await client.call('EVAL', 'return 1', 0)).toBe(1);
    expect(await client.call('SCRIPT', 'KILL')).toBe('-NOTBUSY No scripts in execution right now.');
  });

  test.each([
    "return ('a'):rep(60):find(('a*'):rep(30) .. 'b')",
    "while true do (''):rep(2e9) end",
    "local long = ('a'):rep(1e5) while true do redis.sha1hex(long) end",
    'local t = {} for i = 1, 60 do t = {t, t} end return t',
    'local t = {} for i = 1, 60 do t = {t, t} end return cjson.encode(t)',
  ])('are ended within a single call, or within their reply: %s', async (script) => {
    doors = await startDoors(1, 1, { configuration: { 'busy-reply-threshold': '30' } });
    const client = await doors.single();
    expect(await client.call('EVAL', script, 0)).toMatch(/was ended after/);
  });

  test('that want too much memory or depth get an error', async () => {
    doors = await startDoors(1, 1, { configuration: { 'busy-reply-threshold': '60000' } });
    const client = await doors.single();
    expect(await client.call('EVAL', "local s = ('x'):rep(1000) while true do s = s .. s end", 0)).toMatch(
      /^-ERR.*not enough memory/,
    );
    expect(await client.call('EVAL', 'local function f() return 1 + f() end return f()', 0)).toMatch(
      /^-ERR.*stack overflow/,
    );
    expect(await client.call('EVAL', 'local t = {} t[1] = t return t', 0)).toMatch(/^-ERR reached lua stack limit/);
    expect(
      await client.call('EVAL', 'local t = {} for i = 1, 5e4 do t = {t} end return pcall(cjson.encode, t)', 0),
    ).toBe(null);
    const callbacks = "local function f() return (('x'):gsub('x', f)) end return f()";
    expect(await client.call('EVAL', callbacks, 0)).toMatch(/^-ERR.*(stack overflow|too deeply)/);
    const unpacked = "return cmsgpack.unpack(('\\145'):rep(1e5))";
    expect(await client.call('EVAL', unpacked, 0)).toMatch(/^-ERR.*stack overflow/);
    expect(await client.call('EVAL', 'return 1', 0)).toBe(1);
  });

  test('run inside of transactions', async () => {
    doors = await startDoors(3);
    const client = await doors.single();
    await client.call('SCRIPT', 'LOAD', GET);
    await client.call('MULTI');
    await client.call('SET', 'a', 'x');
    expect(await client.call('EVALSHA', GET_SHA, 1, 'a')).toBe('QUEUED');
    expect(await client.call('EVAL', 'return redis.call("get", "a")', 0)).toBe('QUEUED');
    expect(await client.call('EVALSHA', 'nonsense', 0)).toBe('QUEUED');
    expect(await client.call('EVAL', "redis.call('append', KEYS[1], 'y') error('late')", 1, 'a')).toBe('QUEUED');
    expect(await client.call('GET', 'a')).toBe('QUEUED');
    const replies = (await client.call('EXEC')) as string[];
    expect(replies.slice(0, 4)).toEqual(['OK', 'x', 'x', '-NOSCRIPT No matching script. Please use EVAL.']);
    expect(replies[4]).toMatch(/^-ERR user_script:1: late/);
    expect(replies[5]).toBe('xy');
    await client.call('MULTI');
    await client.call('EVAL', 'return 7', 0);
    expect(await client.call('EXEC')).toEqual([7]);
  });

  test('do what their user may do, on whichever node', async () => {
    doors = await startDoors(3);
    const admin = await doors.single();
    await admin.call('ACL', 'SETUSER', 'eve', 'on', '>pw', '+@all', '-del', '~e*', '%R~a');
    await admin.call('SET', 'a', 'secret');
    const eve = await doors.single(2);
    await eve.call('AUTH', 'eve', 'pw');
    for (const key of ['e', 'e1', 'e2']) {
      expect(await eve.call('EVAL', "return redis.call('set', KEYS[1], 1)", 1, key)).toBe('OK');
      expect(await eve.call('EVAL', "return redis.call('del', KEYS[1])", 1, key)).toMatch(
        /^-ERR The user executing the script can't run this command or subcommand script/,
      );
    }
    expect(await eve.call('EVAL', GET, 1, 'x')).toMatch(/^-NOPERM /);
    expect(await eve.call('EVAL', "return redis.call('get', 'x')", 0)).toMatch(
      /^-ERR The user executing the script can't access at least one of the keys/,
    );
    expect(await eve.call('EVAL_RO', GET, 1, 'a')).toBe('secret');
    await eve.call('MULTI');
    await eve.call('EVAL', "return redis.pcall('del', KEYS[1])", 1, 'e');
    expect(await eve.call('EXEC')).toEqual(["-ERR The user executing the script can't run this command or subcommand"]);
    expect(
      await eve.call('EVAL', "return {redis.acl_check_cmd('get', 'e'), redis.acl_check_cmd('del', 'e')}", 0),
    ).toEqual([1, null]);
  });
});
