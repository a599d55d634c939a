import { expect, test } from 'vitest';
import { IdTable } from './id-table.ts';

test('values stay under their ids while others come and go, the table grows and the ids wrap around', () => {
  const table = new IdTable<number>(2 ** 31 - 100);
  const isKept = (value: number): boolean => value % 7 === 0;
  const ids = Array.from({ length: 700 }, (_, value) => {
    const id = table.add(value);
    if (!isKept(value)) table.remove(id);
    return id;
  });
  expect(ids.map((id) => table.get(id))).toEqual(ids.map((_, value) => (isKept(value) ? value : undefined)));
  expect([table.remove(0), table.size, table.removeAll().length, table.size]).toEqual([undefined, 100, 100, 0]);
});
