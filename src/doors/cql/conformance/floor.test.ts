/** floor() in selections and in GROUP BY. The expected values follow from Cassandra's sources, and are not recorded answers. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { encodeText } from '../types/constant.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import { type Prepared, rowsOf, type WireClient } from './wire-client.test-support.ts';

let door: TestDoor;
let client: WireClient;

beforeAll(async () => {
  door = await startDoor(2);
  client = await door.connect();
  await client.run(
    "CREATE KEYSPACE f WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'USE f',
  );
  for (const [name, order] of [
    ['up', 'ASC'],
    ['down', 'DESC'],
  ]) {
    await client.run(
      `CREATE TABLE ${name} (k int, t timestamp, c int, s int STATIC, v timestamp, PRIMARY KEY (k, t, c)) WITH CLUSTERING ORDER BY (t ${order}, c ASC)`,
      `INSERT INTO ${name} (k, s) VALUES (3, 0)`,
    );
    for (const k of [1, 2])
      for (const t of [0, 9, 10, 15, 19, 40])
        await client.run(`INSERT INTO ${name} (k, t, c) VALUES (${k}, ${t}, ${t})`);
  }
});
afterAll(() => door.stop());

const TIME = "(timestamp) '2026-05-17 16:12:34Z'";

test.each([
  [`${TIME}, 5m`, '2026-05-17T16:10:00.000Z'],
  [`${TIME}, 0s`, '2026-05-17T16:12:34.000Z'],
  [`${TIME}, 2h, '2026-05-01 01:30Z'`, '2026-05-17T15:30:00.000Z'],
  [`${TIME}, 3mo`, '2026-04-01T00:00:00.000Z'],
  [`${TIME}, 1y, '1900-02-01Z'`, '2026-02-01T00:00:00.000Z'],
  [`${TIME}, 1mo, '2026-01-20Z'`, '2026-05-20T00:00:00.000Z'],
  [`${TIME}, 1mo10d, '2026-01-01Z'`, '2026-05-01T00:00:00.000Z'],
  [`min_timeuuid(${TIME}), 1d`, '2026-05-17T00:00:00.000Z'],
  [`min_timeuuid(${TIME}), 1d, '2026-01-01 17:00Z'`, '2026-05-16T17:00:00.000Z'],
  ["(date) '2026-05-17', 1mo", "'2026-05-01'"],
  ["(date) '1969-12-31', 1w, '1969-12-01'", "'1969-12-29'"],
  ["(time) '16:12:34', 10m", '16:10:00.000000000'],
  ['(timestamp) 9223372036854775807, 1mo1000d, -9223372036854775808', '= '],
  ['blob_as_timestamp(0x), 1h', '= null'],
  [`${TIME}, null`, '= null'],
  [`${TIME}, -1h`, 'Negative durations are not supported'],
  [`${TIME}, 1us`, 'for the 1us duration as precision is below 1 millisecond'],
  [`${TIME}, 1h, '2027-01-01'`, 'starting time is greater than the provided time'],
  ["(date) '2026-05-17', 24h", 'precision is below 1 day'],
  ["(time) '16:12:34', 1d", 'durations smaller that a day'],
])('floor(%s)', async (args, expected) => {
  expect((await client.query(`SELECT floor(${args}) FROM system.local`)).at(-1)).toContain(expected);
});

test.each([
  ['up WHERE k = 1 GROUP BY floor(t, 10ms)', [9, 44, 40]],
  ['up WHERE k = 4 GROUP BY floor(t, 10ms)', []],
  ['up WHERE k = 1 AND t > 5 GROUP BY k, floor(t, 10ms, 5)', [19, 34, 40]],
  ['up WHERE k = 1 GROUP BY floor(t, 10ms) ORDER BY t DESC', [40, 44, 9]],
  ['down WHERE k = 1 GROUP BY floor(t, 10ms)', [40, 44, 9]],
  ['up GROUP BY k, floor(t, 10ms)', [9, 44, 40, 9, 44, 40, 0]],
  ['down GROUP BY k, floor(t, 10ms) PER PARTITION LIMIT 2 LIMIT 3', [40, 44, 40]],
  ['up WHERE k IN (1, 2) GROUP BY k, floor(t, 10ms) ORDER BY t DESC LIMIT 3', [40, 40, 44]],
  ['up WHERE k IN (1, 2) GROUP BY k, floor(to_date(t), 1mo)', [93, 93]],
])('the groups of %s are the same in pages of any size', async (rest, sums) => {
  for (const size of [1, 2, 100])
    expect((await client.pages(`SELECT sum(c) FROM ${rest}`, size)).flat()).toEqual(sums.map((sum) => `= ${sum}`));
});

test('the duration and the start can be bound', async () => {
  const prepared = await client.prepare(
    'SELECT to_unix_timestamp(floor(t, ?)), count(*) FROM up WHERE k = 1 GROUP BY floor(t, ?, ?)',
  );
  const answer = async (text: string): Promise<string[]> => {
    const step = encodeText('duration', text);
    return rowsOf(await client.execute(prepared as Prepared, [step, step, Buffer.alloc(8)]));
  };
  expect(await answer('20ms')).toEqual(['= 0 | 5', '= 40 | 1']);
  expect(await answer('1h')).toEqual(['= 0 | 6']);
});

test.each([
  ['k, floor(t, 1h), c', 'only supported on the last element'],
  ['floor(t, 1h)', 'following their declared order'],
  ['k, floor(v, 1h)', 'only supported on clustering columns, got v'],
  ['k, floor(t, 1h, v)', 'only one clustering column as parameter, got: t,v'],
  ['k, now()', 'must have one clustering column'],
  ['k, max(t)', 'Aggregate functions are not supported'],
  ['k, floor(t, 1h, current_timestamp() - 2d)', 'Only monotonic functions'],
  ['k, t, abs(c)', 'Only monotonic functions'],
  ['k, floor(t, -1h)', 'Negative durations'],
])('GROUP BY %s is refused', async (groups, text) => {
  expect((await client.query(`SELECT count(*) FROM up GROUP BY ${groups}`)).join()).toContain(text);
});

test("a user's function named floor is still called without its keyspace", async () => {
  await client.run(
    "CREATE FUNCTION floor(t timestamp, d duration) CALLED ON NULL INPUT RETURNS int LANGUAGE javascript AS '7'",
  );
  expect(await client.run('SELECT floor(t, 1h) FROM up WHERE k = 1 GROUP BY system.floor(t, 1h)')).toEqual(['= 7']);
});
