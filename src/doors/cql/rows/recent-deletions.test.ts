import { expect, it, vi } from 'vitest';
import type { Table } from '../schema/model.ts';
import type { RowWrite } from './commands.ts';
import { headOfToken } from './layout.ts';
import { noteDeletions, withoutDeleted } from './recent-deletions.ts';
import { TestTablet } from './test-tablet.test-support.ts';

function deletion(token: bigint): RowWrite {
  const table = { isCounter: false } as Table;
  const changes = [{ kind: 'deletePartition', stamp: null }] as const;
  return { kind: 'write', conditions: null, mutations: [{ table, partition: headOfToken(100, token), changes }] };
}

it('a late part does not walk over the tombstones of other partitions', () => {
  const tablet = new TestTablet();
  for (let token = 0n; token <= 500n; token += 1n) {
    if (token === 500n) tablet.flush();
    tablet.run((transaction) => noteDeletions(transaction, deletion(token), 0, 0));
  }
  const count = vi.spyOn(tablet.store, 'count');
  tablet.store.scanned = 0;
  tablet.run((transaction) => withoutDeleted(transaction, deletion(7n), 0, 1_000));
  expect(count.mock.results.reduce((sum, { value }) => sum + value, tablet.store.scanned)).toBeLessThan(50);
});
