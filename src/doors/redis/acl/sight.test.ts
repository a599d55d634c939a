import { expect, test } from 'vitest';
import { slotOfString } from '../protocol/slot.ts';
import type { RawClient } from '../raw-client.test-support.ts';
import { heardUntil, UserRig } from './users.test-support.ts';

const rig = new UserRig();
const RULES = '~app:* %R~shared:* %W~drop:* &* +@all';
const SEEN = ['app:1', 'app:2', 'shared:1'];
const HIDDEN = ['drop:1', ...Array.from({ length: 40 }, (_, index) => `secret:${index}`)];

/** The cursors and the keys of a whole scan. */
async function scanned(client: RawClient, options: string): Promise<{ cursors: string[]; keys: string[] }> {
  const all = { cursors: [] as string[], keys: [] as string[] };
  while (all.cursors.at(-1) !== '0') {
    const [cursor, keys] = (await client.line(`SCAN ${all.cursors.at(-1) ?? 0} ${options}`)) as [string, string[]];
    all.cursors.push(cursor);
    all.keys.push(...keys);
  }
  return { ...all, keys: all.keys.toSorted() };
}

test.each([0, 1])(
  'SCAN, KEYS and RANDOMKEY name only keys that the user may read, in database %i',
  async (database) => {
    await rig.setUser(RULES);
    await rig.write(database, ...HIDDEN);
    const user = await rig.connect(database);
    expect(await user.line('RANDOMKEY')).toBeNull();
    await rig.write(database, ...SEEN);
    expect((await scanned(user, 'COUNT 3')).keys).toEqual(SEEN);
    expect((await scanned(user, 'MATCH *:1')).keys).toEqual(['app:1', 'shared:1']);
    expect(((await user.line('KEYS *')) as string[]).toSorted()).toEqual(SEEN);
    expect(await user.line('KEYS secret:1')).toEqual([]);
    const drawn = new Set<unknown>();
    while (drawn.size < SEEN.length) drawn.add(await user.line('RANDOMKEY'));
    expect(drawn).toEqual(new Set(SEEN));
  },
);

test('the cursors of SCAN do not tell whether a hidden key matches', async () => {
  await rig.setUser(RULES);
  await rig.write(0, ...HIDDEN);
  const user = await rig.connect();
  expect(await scanned(user, 'COUNT 1 MATCH secret:*')).toEqual(await scanned(user, 'COUNT 1 MATCH nothing:*'));
});

test('nor do transactions and scripts name other keys', async () => {
  await rig.setUser(RULES);
  await rig.write(1, 'app:1', ...HIDDEN);
  const expected = [['0', ['app:1']], ['app:1'], 'app:1'];
  const script = "return {redis.call('scan', 0, 'count', 99), redis.call('keys', '*'), redis.call('randomkey')}";
  for (const node of [1, 2, 3]) {
    const user = await rig.connect(1, node);
    expect(await user.last('MULTI|SCAN 0 COUNT 99|KEYS *|RANDOMKEY|EXEC')).toEqual(expected);
    expect(await user.call('EVAL', script, 0)).toEqual(expected);
  }
});

test('CLUSTER GETKEYSINSLOT counts only the keys that it names', async () => {
  await rig.setUser(RULES);
  await rig.write(0, 'a{t}', 'app:1{t}', 'app:2{t}', 'z{t}');
  const user = await rig.connect();
  const keys = (count: number) => user.call('CLUSTER', 'GETKEYSINSLOT', slotOfString('t'), count);
  expect([await keys(0), await keys(1), await keys(9)]).toEqual([[], ['app:1{t}'], ['app:1{t}', 'app:2{t}']]);
});

test('FT._LIST names only the indexes that the user may search', async () => {
  await rig.setUser(RULES);
  for (const name of ['app', 'secret', 'drop']) await rig.root.line(`FT.CREATE ${name} PREFIX 1 ${name}: SCHEMA n TAG`);
  expect(await (await rig.connect()).line('FT._LIST')).toEqual(['app']);
  expect(await rig.root.line('FT._LIST')).toHaveLength(3);
});

test.each(['PSUBSCRIBE __keyspace*', 'SUBSCRIBE __keyevent@1__:set', 'CLIENT TRACKING ON BCAST', 'MONITOR'])(
  '%s tells of no other keys',
  async (line) => {
    await rig.setUser(RULES);
    await rig.root.line('CONFIG SET notify-keyspace-events KEA');
    const user = await rig.connect(1, 1);
    await user.line(line);
    await rig.write(1, 'secret:1', 'app:1');
    await rig.root.last('MSET app:2 1 secret:2 1|EVAL return 1 app:1 secret:3|KEYS secret:4');
    await rig.write(1, 'app:last');
    const heard = await heardUntil(user, 'app:last');
    expect(heard).toContain('app:1');
    expect(heard).not.toContain('secret');
  },
);

test('a tracking client is not told of the keys that the scripts of others have read', async () => {
  await rig.setUser(RULES);
  const user = await rig.connect(1);
  await user.line('CLIENT TRACKING ON');
  await user.call('EVAL', "return redis.call('get', 'app:last')", 0);
  await rig.root.line('SELECT 1');
  await rig.root.call('EVAL', "return redis.call('get', 'secret:1')", 0);
  await rig.write(1, 'secret:1', 'app:last');
  expect(await heardUntil(user, 'app:last')).toBe('invalidate app:last');
});

test('PUBSUB CHANNELS leaves out the events of other keys', async () => {
  await rig.setUser(RULES);
  const listener = await rig.doors.single();
  await listener.line('SUBSCRIBE __keyspace@0__:secret:1 __keyspace@0__:app:1');
  const user = await rig.connect();
  expect(await user.line('PUBSUB CHANNELS')).toEqual(['__keyspace@0__:app:1']);
  expect(await user.call('EVAL', "return redis.call('pubsub', 'channels')", 0)).toEqual(['__keyspace@0__:app:1']);
});

test('the logs that name keys need the right to read all keys', async () => {
  await rig.setUser(RULES);
  const user = await rig.connect();
  expect(await user.line('SLOWLOG GET')).toMatch(/^-NOPERM .* needs the rule %R~\*/);
  await rig.setUser('%R~*');
  expect(await user.line('SLOWLOG GET')).toBeInstanceOf(Array);
});
