import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { startDoors, type TestDoors } from '../door.test-support.ts';
import { type Decoded, decode, encode, type RawClient } from '../raw-client.test-support.ts';

let doors: TestDoors;
let client: RawClient;
beforeEach(async () => {
  doors = await startDoors(2, 1, { deadline_ms: 30_000 });
  doors.clock.standStill = true;
  client = await doors.single();
});
afterEach(() => doors.stop());

/** From now on every evaluation takes 5 ms. */
function slowDown(): void {
  let now_ms = 0;
  vi.spyOn(doors.clock, 'monotonic_ms').mockImplementation(() => {
    now_ms += 5;
    return now_ms;
  });
}

test.each([1, 2])('a slow pipeline through node %i lets the event loop turn, and keeps its order', async (node) => {
  const sender = await doors.single(node);
  slowDown();
  const runs = vi.spyOn(doors.cluster, 'run');
  const numbers = Array.from({ length: 200 }, (_, index) => index + 1);
  sender.write(Buffer.concat(numbers.map(() => encode(['INCR', 'n']))));
  for (let seen = 0; seen < numbers.length; seen = runs.mock.calls.length) {
    await new Promise(setImmediate);
    expect(runs.mock.calls.length - seen).toBeLessThan(20);
  }
  expect((await Promise.all(numbers.map(() => sender.next()))).map(decode)).toEqual(numbers);
});

test('LATENCY and INFO report the times of commands', async () => {
  slowDown();
  expect(await client.last('GET a|LATENCY LATEST')).toEqual([]);
  expect(await client.last('CONFIG SET latency-monitor-threshold 5|GET a|LATENCY LATEST')).toEqual([
    ['command', expect.any(Number), 5, 5],
  ]);
  expect(await client.line('LATENCY GRAPH command')).toMatch(/#+ 5\n$/);
  expect(await client.line('LATENCY HISTOGRAM get set')).toEqual(['get', ['calls', 2, 'histogram_usec', [8_192, 2]]]);
  expect(await client.line('INFO commandstats latencystats')).toMatch(/get:calls=2,usec=10000,.*get:p50=8192/s);
  expect(await client.line('LATENCY RESET')).toBe(1);
  expect(await client.last('CONFIG RESETSTAT|LATENCY HISTOGRAM')).toEqual([]);
});

test('CLUSTER SLOT-STATS finds the full and the busy slots', async () => {
  expect(await client.last('MSET {a}1 v {a}2 v|SET b v|CLUSTER SLOT-STATS ORDERBY key-count LIMIT 2')).toEqual([
    [15_495, ['key-count', 2]],
    [3_300, ['key-count', 1]],
  ]);
  expect(await client.line('CLUSTER SLOT-STATS SLOTSRANGE 5 7')).toHaveLength(3);
  for (const bad of ['ORDERBY cpu-usec', 'ORDERBY key-count LIMIT x', 'SLOTSRANGE 7 5'])
    expect(await client.line(`CLUSTER SLOT-STATS ${bad}`)).toMatch(/^-ERR/);
  slowDown();
  await client.last('CONFIG SET cluster-slot-stats-enabled yes|GET b');
  expect(String(await client.line('CLUSTER SLOT-STATS ORDERBY cpu-usec LIMIT 1'))).toMatch(
    /^3300,key-count,1,cpu-usec,5000,/,
  );
});

test('DEBUG serves test suites and refuses the rest', async () => {
  expect(await client.last('SET k:1 old|DEBUG POPULATE 2 k 8|DEBUG RELOAD|MGET k:0 k:1 k:2')).toEqual([
    'value:0\0',
    'old',
    null,
  ]);
  expect(await client.line('DEBUG OBJECT k:1')).toContain('encoding:embstr');
  expect(await client.line('DEBUG SLEEP 0')).toBe('OK');
  for (const bad of ['SEGFAULT', 'SLEEP x', 'POPULATE -1', 'POPULATE 9999999999'])
    expect(await client.line(`DEBUG ${bad}`)).toMatch(/^-ERR/);
});

test('COMMAND knows sub-commands, arguments and the keys of options', async () => {
  expect(await client.line('COMMAND LIST')).toContain('client|list');
  expect(await client.line('COMMAND GETKEYS SORT a BY w* STORE b')).toEqual(['a', 'b']);
  const [, docs] = (await client.line('COMMAND DOCS copy')) as Decoded[][][];
  expect(docs?.at(-1)?.map(String)).toEqual([
    'name,source,type,key,display_text,source,key_spec_index,0',
    'name,destination,type,key,display_text,destination,key_spec_index,1',
    'name,database,type,integer,token,DB,display_text,database,flags,optional',
    'name,replace,type,pure-token,token,REPLACE,display_text,replace,flags,optional',
  ]);
  expect(await client.call('SCRIPT', 'SHOW', String(await client.line('SCRIPT LOAD return')))).toBe('return');
});

test('ACL LOG has what scripts were denied, up to acllog-max-len', async () => {
  await client.last(
    "CONFIG SET acllog-max-len 1|ACL SETUSER u on nopass +@all|AUTH u x|GET a|EVAL redis.call('get','b') 0",
  );
  expect(((await client.last('RESET|ACL LOG')) as Decoded[]).map(String)).toEqual([
    expect.stringContaining('reason,key,context,lua,object,b,username,u'),
  ]);
});
