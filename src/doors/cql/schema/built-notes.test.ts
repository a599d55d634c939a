import { expect, test } from 'vitest';
import { TransactionRecords } from '../../../cluster/catalog/catalog-store.ts';
import { MemoryStore } from '../../../storage/memory-store.test-support.ts';
import { Overlay } from '../../../storage/overlay/overlay.ts';
import { LeaderTransaction } from '../../../tablet/tablet-transaction.ts';
import { markIndexBuilt } from './ddl-indexes.ts';
import { markViewBuilt } from './ddl-views.ts';
import { CQL_SECTION, tableKey } from './records.ts';

const SPACE = 40;
const unbuilt = [[0, 9]];

test.each([
  { built: 'an index', mark: markIndexBuilt, table: { indexes: [{ space: SPACE, unbuilt }] } },
  { built: 'a view', mark: markViewBuilt, table: { space: SPACE, view: { base: 'base', unbuilt } } },
])('only the note that completes $built is fenced, so that no node can miss it', ({ mark, table }) => {
  const transaction = new LeaderTransaction(new Overlay(new MemoryStore()), { wall_ms: () => 0 });
  transaction.begin();
  const records = new TransactionRecords(transaction, CQL_SECTION);
  records.put(tableKey('ks', 'base'), { keyspace: 'ks', name: 'base', indexes: [] });
  records.put(tableKey('ks', 't'), { keyspace: 'ks', name: 't', ...table });
  mark(records, SPACE, [[0, 4]]);
  expect(records.isFenced).toBe(false);
  mark(records, SPACE, [[5, 9]]);
  expect(records.isFenced).toBe(true);
});
