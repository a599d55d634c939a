import { expect, test } from 'vitest';
import type { RedisValue } from '../../../src/admin/console-api.ts';
import { replySheet } from './reply-sheet.ts';

const ZONE = new Intl.DateTimeFormat().resolvedOptions().timeZone;

/** The titles and the rows, each as one text. */
function linesOf(command: string, reply: RedisValue): string[] | undefined {
  const sheet = replySheet(command.split(' '), reply);
  return sheet && [sheet.columns, ...sheet.rows].map((cells) => cells.join('|'));
}

test.each<[string, RedisValue, string[] | undefined]>([
  ['ft.search i *', [9, 'a', ['x', '1'], 'b', ['y', '2', 'x', '3']], ['Key|x|y', 'a|1|', 'b|3|2']],
  ['FT.SEARCH i * WITHSCORES', [1, 'a', '0.5', ['x', null]], ['Key|Score|x', 'a|0.5|']],
  ['FT.SEARCH i * NOCONTENT withscores', [1, 'a', '0.5'], ['Key|Score', 'a|0.5']],
  ['FT.SEARCH i withscores NOCONTENT', [2, 'a', 'b'], ['Key', 'a', 'b']],
  ['FT.SEARCH i * RETURN 1 withscores', [1, 'a', []], ['Key', 'a']],
  ['FT.SEARCH i * LIMIT 0 0', [7], undefined],
  ['FT.AGGREGATE i *', [1, ['city', 'Oulu', 'all', ['a', 'b']]], ['city|all', 'Oulu|a\nb']],
  ['FT.AGGREGATE i *', [2, [], []], undefined],
  ['FT.CURSOR DEL i 1', 'OK', undefined],
  ['XRANGE s - +', [['1-1', ['f', 'a', 'f', 'b']]], [`ID|Time (${ZONE})|f|f`, '1-1||a|b']],
  ['ZRANGE z 0 -1 REV WITHSCORES', ['a', '2', 'b', '1'], ['Member|Score', 'a|2', 'b|1']],
  ['ZRANGE withscores 0 -1', ['a', 'b'], undefined],
  ['HGETALL h', ['f', 'v'], ['Field|Value', 'f|v']],
])('%s with the reply %j', (command, reply, lines) => {
  expect(linesOf(command, reply)).toEqual(lines);
});

test('a search tells its matches and its columns of numbers, and an aggregation its cursor', () => {
  expect(replySheet(['FT.SEARCH'], [9, 'a', ['x', '-1', 'y', 'b']])).toMatchObject({ matches: 9, numeric: [1] });
  expect(replySheet(['FT.AGGREGATE'], [[1, ['x', '1']], 77])).toMatchObject({ rows: [['1']], cursor: '77' });
  expect(replySheet(['FT.CURSOR'], [[1, ['x', '1']], 0])).not.toHaveProperty('cursor');
});

test("an entry has the time of its ID, in the browser's zone", () => {
  const id = `${new Date(2026, 2, 1, 9, 5, 7, 42).getTime()}-0`;
  expect(linesOf('XRANGE s - +', [[id, ['f', 'v']]])?.[1]).toBe(`${id}|2026-03-01 09:05:07.042|v`);
});

test('entries with ever new names share a last column, but a long value keeps its cell', () => {
  const long = { start: 'x', length: 9, digest: '', index: 0 };
  const entries = Array.from({ length: 100 }, (_, at) => [`1-${at}`, [`f${at}`, at === 99 ? long : 'v']]);
  const { columns = [], rows = [] } = replySheet(['XRANGE'], entries) ?? {};
  expect(columns.slice(-3)).toEqual(['f39', 'f99', 'Other fields']);
  expect(rows[50]?.at(-1)).toBe('f50: v');
  expect(rows[99]?.at(-2)).toBe(long);
});
