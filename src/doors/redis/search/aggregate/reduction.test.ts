import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { ClusterVersion } from '../../../../cluster/cluster-version.ts';
import { answerShare } from '../../../common/gathering.ts';
import { startDoors, type TestDoors } from '../../door.test-support.ts';
import type { RawClient } from '../../raw-client.test-support.ts';
import { PIECE } from '../piece-codec.ts';

const DOCUMENTS = 300;
const REDUCERS = ['SUM', 'MIN', 'MAX', 'AVG', 'STDDEV'].map((name) => `REDUCE ${name} 1 @n`).join(' ');
let doors: TestDoors;
let client: RawClient;

/** One kind has no numbers, one an infinite one, and one a single one. Some documents have no kind. */
function fieldsOf(at: number): string {
  const kind = at % 6;
  const number = [`n ${(at * 37) % 101}.25`, `n ${1e6 + at}`, '', `n ${at === 3 ? '-inf' : at}`, at === 4 ? 'n 7' : ''][
    kind
  ];
  return `id ${at} ${kind === 5 ? 'n 1' : `kind ${at % 4 ? 'k' : 'K'}${kind} ${number}`}`.trim();
}

beforeEach(async () => {
  doors = await startDoors(2, 4, { deadline_ms: 20_000 });
  client = await doors.single();
  await client.line('FT.CREATE i SCHEMA kind TAG SORTABLE n NUMERIC id NUMERIC');
  await client.last(Array.from({ length: DOCUMENTS }, (_, at) => `HSET d${at} ${fieldsOf(at)}`).join('|'));
});
afterEach(async () => {
  vi.restoreAllMocks();
  await doors.stop();
  expect(answerShare.used_bytes).toBe(0);
});

/** The reply, and the rows that the other node has sent for it. */
async function aggregate(steps: string): Promise<{ reply: unknown; sent: number }> {
  const write = vi.spyOn(PIECE, 'write');
  const reply = await client.line(`FT.AGGREGATE i * ${steps}`);
  const sent = write.mock.calls.reduce((sum, [, { hits }]) => sum + hits.length, 0);
  write.mockRestore();
  return { reply, sent };
}

test.each([
  `GROUPBY 1 @kind REDUCE COUNT 0 ${REDUCERS}`,
  `LOAD 1 kind GROUPBY 1 @kind ${REDUCERS} REDUCE COUNT 0 AS c FILTER @c>25`,
  `LOAD * GROUPBY 0 REDUCE COUNT 0 REDUCE MAX 1 @n`,
  'GROUPBY 1 @kind GROUPBY 0 REDUCE COUNT 0',
])('leaders send only groups for %s, but all rows during an upgrade', async (steps) => {
  const reduced = await aggregate(steps);
  doors.cluster.upgrade = { from: ClusterVersion.v0_6, waitsFor: ['n2'], older: ['n2'] };
  doors.cluster.version += 1;
  const whole = await aggregate(steps);
  expect(reduced.reply).toBeInstanceOf(Array);
  expect(reduced.reply).toEqual(whole.reply);
  expect([reduced.sent < 30, whole.sent > 100]).toEqual([true, true]);
});

test.each([
  ['FILTER @id<10 GROUPBY 0 REDUCE COUNT 0 AS c', '10'],
  ['GROUPBY 0 REDUCE COUNT_DISTINCT 1 @id AS c', `${DOCUMENTS}`],
])('%s gets every row', async (steps, count) => {
  expect((await aggregate(steps)).reply).toEqual([1, ['c', count]]);
});

test('leaders stop grouping when each match is a group', async () => {
  await client.last(Array.from({ length: 3_000 }, (_, at) => `HSET {a}${at} id ${DOCUMENTS + at}`).join('|'));
  const other = await doors.single(doors.cluster.tabletOf(15_495).leader === 1 ? 2 : 1);
  const write = vi.spyOn(PIECE, 'write');
  expect(
    await other.line('FT.AGGREGATE i * GROUPBY 1 @id REDUCE COUNT 0 AS c GROUPBY 1 @c REDUCE COUNT 0 AS all'),
  ).toEqual([1, ['c', '1', 'all', '3300']]);
  expect(write.mock.calls.filter(([, { hits }]) => hits.length > 256 && hits[0]?.state !== undefined)).toHaveLength(1);
});
