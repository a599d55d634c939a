import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { CellOrder } from './cell-order.ts';
import { HashedKey } from './hashed-key.ts';
import { KeyTable, NO_CELL } from './key-table.ts';

const hashed = new HashedKey();

const byte = fc.constantFrom('\0', 'a', 'b', '\xff');
const keyArbitrary = fc
  .tuple(fc.constantFrom('', 'aaaa', 'aaaaaa', '\xff\xff\xff\xff\xff'), fc.string({ unit: byte, maxLength: 6 }))
  .map(([head, tail]) => head + tail);

function drained(next: () => { key: string } | null) {
  const keys = [];
  for (let cell = next(); cell !== null; cell = next()) keys.push(cell.key);
  return keys;
}

it('finds and orders keys as a sorted list does, while more are added', async () => {
  const step = fc.tuple(fc.array(keyArbitrary, { maxLength: 300, size: 'max' }), keyArbitrary, keyArbitrary);
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 5 }), (steps) => {
      const table = new KeyTable();
      const order = new CellOrder(table);
      const all = [];
      const cells = new Map();
      for (const [keys, lo, hi] of steps) {
        for (const key of keys) {
          const bytes = Buffer.from(`..${key}.`, 'latin1');
          const cell = cells.get(key) ?? NO_CELL;
          expect([table.find(hashed.of(key)), table.find(hashed.ofBytes(bytes, 2, 2 + key.length))]).toEqual([
            cell,
            cell,
          ]);
          if (cell === NO_CELL) cells.set(key, table.add(all.push(key) % 2 === 0 ? hashed.of(key) : hashed));
        }
        const within = all.filter((key) => lo <= key && key < hi).sort();
        const visited: number[] = [];
        order.unlist(lo, hi, (cell) => visited.push(cell));
        expect(visited.map((cell) => table.key(cell)).sort()).toEqual(within);
        expect(drained(order.cursor(lo, hi, false))).toEqual([]);
        for (const cell of visited) order.relist(cell);
        expect(drained(order.cursor(lo, hi, false))).toEqual(within);
        expect(drained(order.cursor(lo, hi, true))).toEqual(within.toReversed());
      }
      expect([...order.ascending()].map((cell) => table.key(cell))).toEqual(all.sort());
    }),
    { numRuns: 60 },
  );
});

it('tells keys of the same hash apart', () => {
  const table = new KeyTable();
  const keys = Array.from({ length: 100 }, (_, index) => String(index));
  const colliding = (key: string) => Object.assign(hashed.of(key), { hash: 7 });
  const cells = keys.map((key) => table.add(colliding(key)));
  expect(keys.map((key) => table.find(colliding(key)))).toEqual(cells);
  for (const other of ['100', '1\0']) expect(table.find(colliding(other))).toBe(NO_CELL);
});

it('compares only a few times for each key before a large group gives its first', () => {
  const table = new KeyTable();
  for (let index = 0; index < 50_000; index++) table.add(hashed.of(`prefix${index}`));
  let comparisons = 0;
  const isBefore = table.isBefore.bind(table);
  table.isBefore = (...both) => {
    comparisons += 1;
    return isBefore(...both);
  };
  expect(table.key(new CellOrder(table).ascending().next().value)).toBe('prefix0');
  // Twice the keys on average; sorting all takes about twenty times.
  expect(comparisons).toBeLessThan(12 * table.size);
});

it('tells the size of its largest group without making any', () => {
  const table = new KeyTable();
  const order = new CellOrder(table);
  const add = (slot: number, name: number) =>
    table.add(hashed.of(`\0\0\0\x01${String.fromCharCode(slot >> 8, slot & 0xff)}${name}`));
  for (let slot = 0; slot < 16_384; slot += 1) add(slot, 0);
  expect(order.largestGroup).toBeLessThan(100);
  for (let name = 1; name < 5_000; name += 1) add(77, name);
  expect(order.largestGroup).toBeGreaterThanOrEqual(5_000);
  expect(order.largestGroup).toBeLessThan(5_100);
  expect(order.memoryBytes).toBe(0);
});
