/** Commands that wait for the disk. Node 1 leads the slot of `b`, and node 2 that of `a`. */
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { ColdRig } from '../../../cluster/routing/cold-rig.test-support.ts';
import { Service } from '../../../cluster/view.ts';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { findNoReceipts } from '../forwarding/lost-replies.test-support.ts';
import { ServedRun } from '../forwarding/served-run.ts';
import { metaKey } from '../keys/key-layout.ts';
import { slotOfString } from '../protocol/slot.ts';
import { decode, encode, type RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let disk: ColdRig;
let release: () => void;
beforeEach(async () => {
  doors = await startDoors(2, 2);
  disk = new ColdRig(doors.cluster);
  release = disk.hold((key) => key.includes('cold'));
});
afterEach(() => {
  release();
  return doors.stop();
});

function send(client: RawClient, lines: string): Promise<unknown[]> {
  const commands = lines.split('|');
  client.write(Buffer.concat(commands.map((line) => encode(line.split(' ')))));
  return commands.reduce(
    async (before) => [...(await before), decode(await client.next())],
    Promise.resolve<unknown[]>([]),
  );
}

test.each([
  ['a flight here', 'clustered', 'b', 'b'],
  ['a forwarded run', 'single', 'a', 'a'],
  ['the share of a window that is here', 'single', 'b', 'a'],
  ['the forwarded share of a window', 'single', 'a', 'b'],
] as const)('%s keeps its order, asks for its keys at once, and holds up nobody else', async (_, port, tag, other) => {
  const replies = send(
    await doors[port](),
    `SET {${other}}x 1|RPUSH {${tag}}list 1|LMOVE {${tag}}list {${tag}}cold1 LEFT LEFT|LLEN {${tag}}list|INCR {${tag}}cold2|SET {${other}}x 2`,
  );
  await expect.poll(() => disk.asked.size).toBe(2);
  expect(await send(await doors.single(), 'INCR c|INCR d')).toEqual([1, 1]);
  release();
  expect([await replies, disk.stalls]).toEqual([['OK', 1, '1', 0, 1, 'OK'], 0]);
});

test('who sees a later write of a window waits for the earlier one that needs the disk', async () => {
  const written = send(await doors.single(), 'MSET {b}cold 1 {b}job 1|SET a name');
  const reader = await doors.single();
  await expect.poll(() => reader.line('GET a')).toBe('name');
  const read = reader.line('GET {b}job');
  await expect.poll(() => doors.doors[0]?.clients.all()[1]?.inFlightCount).toBe(1);
  release();
  expect([await written, await read]).toEqual([['OK', 'OK'], '1']);
});

test.each([
  ['GET {b}cold', null],
  ['READONLY|GET {a}cold', null],
  ['MSET b 1 {b}cold 1', 'OK'],
  ['WATCH {b}cold', 'OK'],
  ['BLPOP {b}cold 0.001', null],
  ['MULTI|INCR b|INCR {b}cold|EXEC', [1, 1]],
  ["EVAL return{redis.call('INCR',KEYS[1]),redis.call('INCR',KEYS[2])} 2 b {b}cold", [1, 1]],
])('%s waits without the thread, and is done once', async (lines, last) => {
  const replies = send(await doors.clustered(), lines);
  await expect.poll(() => disk.waits).toBe(1);
  release();
  expect([(await replies).at(-1), disk.stalls]).toEqual([last, 0]);
});

test('the thread waits for a key that a script has not named', async () => {
  const replies = await send(await doors.single(), "EVAL return(redis.call('INCR','{b}cold')) 1 b");
  expect([replies, disk.waits, disk.stalls]).toEqual([[1], 0, 1]);
});

test('a command whose blocks never stay in memory still ends', async () => {
  disk.isSlow = () => false;
  expect([await send(await doors.single(), 'INCR cold'), disk.stalls]).toEqual([[1], 1]);
});

test('commands follow a leader that has moved meanwhile, in their order', async () => {
  const replies = send(await doors.single(), 'RPUSH {b}cold 1|RPUSH {b}cold 2');
  await expect.poll(() => disk.waits).toBe(1);
  doors.cluster.setLeader(doors.cluster.tabletOf(slotOfString('b')).id, 2);
  release();
  expect(await replies).toEqual([1, 2]);
});

test('the steps of a window that have waited in the router together do not pass each other', async () => {
  const router = doors.cluster.router(1);
  const submit = router.submit.bind(router);
  const waiting: Parameters<typeof submit>[0][] = [];
  router.submit = (operation) => void waiting.push(operation);
  const replies = send(await doors.single(), 'SET a 1|MSET {b}cold 1 b 1|INCR b|GET {b}cold');
  await expect.poll(() => waiting.length).toBe(3);
  router.submit = submit;
  for (const operation of waiting) submit(operation);
  release();
  expect(await replies).toEqual(['OK', 'OK', 2, '1']);
});

test('a forwarded write is not evaluated once its link has broken, since its client may have gone on', async () => {
  const link = { isOpen: true };
  Object.assign(doors.cluster.router(2), { linkWith: () => link });
  findNoReceipts();
  doors.cluster.loseNextReply = true;
  const replies = send(await doors.single(), 'SET {a}cold 1');
  await expect.poll(() => disk.waits).toBe(1);
  link.isOpen = false;
  release();
  expect(await replies).toEqual([expect.stringMatching(/^-TIMEOUT/)]);
  expect(await (await doors.single(2)).line('GET {a}cold')).toBe(null);
});

test('a forwarded write that waits behind a silent link is cancelled, and runs once when it is sent again', async () => {
  let link = { isOpen: true };
  Object.assign(doors.cluster.router(2), { linkWith: () => link });
  const router = doors.cluster.router(1);
  const client = await doors.single();
  const call = router.call.bind(router);
  let giveUp = (): void => undefined;
  router.call = (node, service, request, onReply) => {
    if (service !== Service.redisCommand) return call(node, service, request, onReply);
    router.call = call;
    giveUp = () => onReply(null, true);
    call(node, service, request, () => undefined);
  };
  const cancelCalls = (): void => {
    link.isOpen = false;
    link = { isOpen: true };
  };
  Object.assign(router, { cancelCalls });
  doors.cluster.host.clock.monotonicOffset_ms += 3_600_000;
  const replies = send(client, 'INCR {a}cold');
  await expect.poll(() => disk.waits).toBe(1);
  giveUp();
  await expect.poll(() => disk.waits).toBe(2);
  release();
  expect([await replies, await client.line('GET {a}cold')]).toEqual([[1], '1']);
});

test('a random member is not drawn again because it is cold', async () => {
  const client = await doors.single();
  release();
  await client.call('SADD', 'b', ...Array.from({ length: 600 }, (_, at) => `${at % 2 === 0 ? 'cold' : 'warm'}${at}`));
  disk.isCold = (key) => key.includes('cold');
  expect(await send(client, Array(40).fill('SPOP b').join('|'))).toContainEqual(expect.stringMatching(/cold/));
  expect(disk.waits).toBe(0);
});

test.each([
  ['scattered keys', '', false],
  ['keys of one slot', '{b}', false],
  ['keys whose leader changes meanwhile', '', true],
])('expiry asks for many %s at once, and waits without the thread', async (_, tag, changesLeader) => {
  release();
  const client = await doors.single();
  const names = Array.from({ length: 300 }, (_, at) => `${tag}cold${at}`);
  await send(client, names.map((name) => `SET ${name} v EX 1000`).join('|'));
  const cold = new Set(names.map((name) => metaKey(slotOfString(name), name)));
  release = disk.hold((key) => cold.has(key));
  doors.clock.offset_ms += 1_000_000;
  await expect.poll(() => disk.asked.size).toBeGreaterThan(15);
  if (changesLeader) doors.cluster.setLeader(1, 2);
  release();
  for (const key of disk.asked) cold.delete(key);
  disk.isCold = (key) => cold.delete(key);
  await expect.poll(() => client.line('DBSIZE')).toBe(0);
  expect([cold.size, disk.stalls]).toEqual([0, 0]);
});

test('forwarded commands that came one by one ask for their keys at once', async () => {
  const client = await doors.single();
  const arrived = vi.spyOn(ServedRun.prototype, 'ask');
  onTestFinished(() => arrived.mockRestore());
  for (const count of [1, 2, 3, 4]) {
    client.write(encode(['GET', `{a}cold${count}`]));
    await expect.poll(() => arrived.mock.calls.length).toBe(count);
  }
  // The first key stays cold, so only reading ahead reaches the others.
  let turns = 0;
  disk.isSlow = () => turns++ > 0;
  await expect.poll(() => disk.asked.size).toBe(4);
});
