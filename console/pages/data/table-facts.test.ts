import { expect, test } from 'vitest';
import { cqlSize } from './table-facts.ts';

test("the size of a CQL table is scaled from one node's ranges to the ring", () => {
  const quarter = (count: number) => [['0', String(2n ** 62n), String(count), '1024']];
  expect(cqlSize(quarter(256))).toBe('About 1,024 partitions of about 1 KB each, 1 MB in all');
  expect(cqlSize(quarter(1))).toMatch(/^Up to 4 partitions/);
  expect(cqlSize([])).toContain('no estimate');
});
