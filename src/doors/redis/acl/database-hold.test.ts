import { expect, test } from 'vitest';
import { heardUntil, UserRig } from './users.test-support.ts';

const rig = new UserRig();
const ALL = '~* &* +@all';
const noDatabase = (database: number): unknown => expect.stringContaining(`permissions to access database ${database}`);
const noOthers = expect.stringContaining('No permissions to access databases of others');

async function listed(): Promise<string | undefined> {
  const lines = (await rig.root.line('ACL LIST')) as string[];
  return lines.find((line) => line.startsWith('user u '))?.replace('user u on nopass ~* &* ', '');
}

test('the rules are read and shown as in Valkey, and alldbs goes without saying', async () => {
  for (const [rules, shown] of Object.entries({
    'db=3,1,3': 'db=1,3 +@all',
    'db=1 DB=02': 'db=2 +@all',
    'db=16': 'db=16 +@all',
    resetdbs: 'resetdbs +@all',
    'db=1 sanitize-payload alldbs': '+@all',
    [`db=1 reset on nopass ${ALL}`]: '+@all',
    '-select +select|2': '+@all -select +select|2',
    '-select +select|2 +select': '+@all +select',
  })) {
    await rig.setUser(`alldbs ${ALL} ${rules}`);
    expect(await listed(), rules).toBe(shown);
  }
  for (const rule of ['db=', 'db=1,', 'db=a']) expect(await rig.root.line(`ACL SETUSER u ${rule}`)).toMatch(/Syntax/);
  for (const rule of ['db=-1', 'db=99999999999'])
    expect(await rig.root.line(`ACL SETUSER u ${rule}`)).toMatch(/out of range/);
  expect(await rig.root.line('ACL SETUSER u -select|2')).toMatch(/Unknown command/);
  await rig.setUser('db=2,3');
  expect(((await rig.root.line('ACL GETUSER u')) as unknown[]).slice(-2)).toEqual(['databases', 'db=2,3']);
});

test('the rules wait for cluster version 7', async () => {
  rig.doors.cluster.upgrade = { from: 6, waitsFor: ['node-3'] };
  rig.doors.cluster.setPorts(1, rig.doors.doors[0]?.clusterPort ?? 0, rig.doors.doors[0]?.singlePort ?? 0);
  for (const rule of ['db=2', 'resetdbs', '+select|2'])
    expect(await rig.root.line(`ACL SETUSER u ${rule}`)).toMatch(/^-ERR rules for databases cannot be used until/);
  await rig.setUser(`${ALL} alldbs`);
  expect(await listed()).toBe('+@all');
});

test.each(['db=2,3', '-select +select|2 +select|3', 'db=1,2,3 -select +select|2 +select|3 +select|4'])(
  '%s closes every way into another database',
  async (rules) => {
    await rig.setUser(`${ALL} ${rules}`);
    await rig.write(0, 'a');
    const user = await rig.connect();
    for (const line of ['GET a', 'SELECT 0', 'MOVE a 2', 'COPY a b DB 2', 'SCAN 0', 'FT._LIST', 'WATCH a'])
      expect(await user.line(line), line).toEqual(noDatabase(0));
    expect(await user.last('SELECT 2|SET a 1|COPY a b DB 3')).toBe(1);
    for (const line of ['SELECT 1', 'MOVE a 1', 'COPY a b DB 3 REPLACE DB 1', 'SWAPDB 2 1', 'SWAPDB 1 2'])
      expect(await user.line(line), line).toEqual(noDatabase(1));
    expect(await user.line('SELECT 4')).toEqual(noDatabase(4));
    expect(await user.line('SELECT 16')).toMatch(/out of range/);
    expect(await user.line('FLUSHALL')).toEqual(noOthers);
    expect(await user.last('MOVE a 3|SWAPDB 2 3|DBSIZE')).toBe(2);
    expect(await user.last('MULTI|SELECT 1|EXEC')).toMatch(/^-EXECABORT/);
    expect(await user.last('RESET|AUTH u any|GET a')).toEqual(noDatabase(0));
    expect(await user.last('RESET|SELECT 1|AUTH u any|GET a')).toEqual(noDatabase(1));
    expect(await (await rig.doors.clustered(2)).last('AUTH u any|GET a')).toEqual(noDatabase(0));
    expect(await rig.root.line('GET a')).toBe('v');
  },
);

test('+select|N holds nobody who has all of SELECT, and -select alone holds nobody', async () => {
  const user = await rig.doors.single();
  for (const rules of ['+select|2', '-select +select|2 +@connection', '-select']) {
    await rig.setUser(`${ALL} ${rules}`);
    expect(await user.last('AUTH u any|GET a'), rules).toBeNull();
  }
  for (const rules of ['-select +select|2 -@connection', '-@connection +select|2 -@connection']) {
    await rig.setUser(`${ALL} ${rules}`);
    expect(await user.line('GET a'), rules).toEqual(noDatabase(0));
  }
});

test('the slots of CLUSTER belong to the spread database, whatever its number', async () => {
  await rig.setUser(`${ALL} db=0`);
  const user = await rig.connect();
  expect(await user.line('CLUSTER GETKEYSINSLOT 1 1')).toEqual([]);
  await rig.root.line('SWAPDB 0 15');
  expect(await user.line('CLUSTER GETKEYSINSLOT 1 1')).toEqual(noDatabase(15));
});

test('what all databases share is changed only by a rule that names the command', async () => {
  await rig.setUser(`${ALL} db=2`);
  const user = await rig.connect(2);
  for (const line of ['ACL SETUSER u alldbs', 'CONFIG SET db1-maxmemory 1', 'FUNCTION FLUSH'])
    expect(await user.line(line), line).toEqual(noOthers);
  await rig.setUser('+function +flushall');
  expect([await user.line('FUNCTION FLUSH'), await user.line('FLUSHALL')]).toEqual(['OK', noOthers]);
});

test('a change of rights reaches open connections, queued commands and blocked ones', async () => {
  await rig.setUser(ALL);
  const [idle, queued, blocked] = [await rig.connect(1), await rig.connect(1), await rig.connect(1, 1)];
  await queued.last('MULTI|SET a 1');
  const popped = blocked.line('BLPOP list 0');
  await expect.poll(() => rig.root.line('INFO clients')).toContain('blocked_clients:1');
  await rig.setUser('db=2');
  expect([await idle.line('GET a'), await queued.line('EXEC'), await popped]).toEqual([
    noDatabase(1),
    [noDatabase(1)],
    noDatabase(1),
  ]);
});

test('scripts and functions are held on whichever node they run', async () => {
  await rig.setUser(`${ALL} db=2`);
  const body = "return redis.pcall('publish', '__keyevent@1__:expired', 'a')";
  await rig.root.call('FUNCTION', 'LOAD', `#!lua name=lib\nredis.register_function('f', function() ${body} end)`);
  for (const node of [1, 2, 3]) {
    const user = await rig.connect(2, node);
    expect(await user.call('EVAL', "return redis.call('set', 'a', 1)", 0)).toBe('OK');
    expect(await user.call('EVAL', body, 0)).toEqual(noDatabase(1));
    expect(await user.line('FCALL f 0')).toEqual(noDatabase(1));
    const asked = "return {redis.acl_check_cmd('select', 2), redis.acl_check_cmd('select', 1) or 'no'}";
    expect(await user.call('EVAL', asked, 0)).toEqual([1, 'no']);
  }
});

test('a script does not run in another database by a key that is still watched there', async () => {
  await rig.root.last('SELECT 1|WATCH a|SELECT 0|MULTI');
  await rig.root.call('EVAL', "return redis.call('set', 'b', 1)", 0);
  expect(await rig.root.line('EXEC')).toMatch(/^-CROSSSLOT/);
  expect(await rig.root.last('SELECT 1|GET b')).toBeNull();
});

test('the cursor of an aggregation is not read from another database once its own is lost', async () => {
  await rig.setUser(`${ALL} db=1,2`);
  const user = await rig.connect(2);
  await user.last('FT.CREATE i SCHEMA n NUMERIC|SELECT 1|FT.CREATE i SCHEMA n NUMERIC|HSET a n 1|HSET b n 2');
  const [, cursor] = (await user.line('FT.AGGREGATE i * LOAD 1 n WITHCURSOR COUNT 1')) as [unknown, number];
  await rig.setUser('db=2');
  expect(await user.last(`SELECT 2|FT.CURSOR READ i ${cursor}`)).toMatch(/^-NOPERM/);
});

test('ACL DRYRUN and ACL LOG tell of databases', async () => {
  await rig.setUser(`${ALL} db=2`);
  expect(await rig.root.line('ACL DRYRUN u GET a')).toEqual(noDatabase(0));
  expect(await rig.root.last('SELECT 2|ACL DRYRUN u GET a')).toBe('OK');
  await (await rig.connect(0, 1)).last('GET a|SELECT 1');
  const entries = (await rig.root.line('ACL LOG')) as unknown[][];
  expect(entries.map((entry) => [entry[3], entry[7]])).toEqual([
    ['database', '1'],
    ['database', 'get'],
  ]);
});

test.each([
  ['keyspace events', 'PSUBSCRIBE *'],
  ['broadcast invalidations', 'CLIENT TRACKING ON BCAST'],
  ['MONITOR', 'MONITOR'],
])('%s: nothing is told of other databases', async (_name, line) => {
  await rig.setUser(`${ALL} db=2`);
  await rig.root.line('CONFIG SET notify-keyspace-events KEA');
  const user = await rig.connect(2, 1);
  await user.line(line);
  await rig.write(0, 'foreign');
  await rig.write(1, 'foreign');
  await rig.write(2, 'own');
  await rig.root.line('COPY own foreign DB 1');
  await rig.write(2, 'last');
  const heard = await heardUntil(user, 'last');
  expect(heard).toContain('own');
  expect(heard).not.toContain('foreign');
});

test('a cached key is not invalidated from another database, and the cache is void when the databases change', async () => {
  await rig.setUser(`${ALL} db=2`);
  const user = await rig.connect(2);
  await user.last('CLIENT TRACKING ON|GET a|GET last');
  await rig.write(1, 'a');
  await rig.write(2, 'last');
  expect(await heardUntil(user, 'last')).toBe('invalidate last');
  await rig.setUser('db=1,2');
  expect(await heardUntil(user, 'invalidate')).toBe('invalidate null');
});
