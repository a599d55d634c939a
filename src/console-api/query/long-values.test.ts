import { expect, test } from 'vitest';
import type { LongValue, Rows } from '../../admin/console-api.ts';
import { inPieces } from './long-values.ts';

const rowsOf = (...cells: string[]): Rows => ({ columns: [], rows: [cells], hasMore: false });

test('the pieces of a long value make the whole, unless it has changed', () => {
  const whole = Array.from({ length: 400_000 }, (_, n) => `${n}😀`).join('');
  const result = rowsOf('short', 'x'.repeat(70_000), whole);
  const [short, , long] = (inPieces(result, {}) as Rows).rows.flat();
  const { start, index, length, digest } = long as LongValue;
  let loaded = start;
  while (loaded.length < length) {
    loaded += JSON.parse(JSON.stringify(inPieces(result, { piece: { index, digest, from: loaded.length } }))).value;
  }
  expect([short, loaded === whole]).toEqual(['short', true]);
  const piece = { index, digest, from: 0 };
  expect(() => inPieces(rowsOf('short', whole), { piece })).toThrow('has changed');
  const asLong = rowsOf('short', 'x'.repeat(70_000), whole.replace('399999', 'others'));
  expect(() => inPieces(asLong, { piece })).toThrow('has changed');
});

test('many short values are refused, so that fewer are asked for', () => {
  expect(() => inPieces({ value: Array(100).fill('x'.repeat(50_000)) }, {})).toThrow('longer than 4 MB');
});
