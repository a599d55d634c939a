import { expect, test, vi } from 'vitest';
import { MemoryStore } from '../../storage/memory-store.test-support.ts';
import { Overlay } from '../../storage/overlay/overlay.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { LeaderTransaction } from '../../tablet/tablet-transaction.ts';
import { type CatalogOptions, ClusterCatalog } from './catalog.ts';
import { encode } from './catalog-messages.ts';
import { TransactionRecords } from './catalog-store.ts';

interface Replica {
  readLocal(read: (transaction: Transaction) => void): void;
}

function storeWithOneRecord(): Transaction {
  const stored = new LeaderTransaction(new Overlay(new MemoryStore()), { wall_ms: () => 0 });
  stored.begin();
  const records = new TransactionRecords(stored, 'section');
  records.put('key', 1);
  records.commit();
  return stored;
}

function catalogOn(get: () => Replica | undefined): ClusterCatalog {
  const options = { rpc: { serve: () => undefined }, calls: { serve: () => undefined }, host: () => ({ get }) };
  return new ClusterCatalog(options as unknown as CatalogOptions);
}

test('at start-up a listener hears of a stored section that somebody else has read first', () => {
  const stored = storeWithOneRecord();
  let replica: Replica | undefined;
  const catalog = catalogOn(() => replica);
  const listener = vi.fn();
  catalog.watch('section', listener);
  replica = { readLocal: (read) => read(stored) };
  expect(catalog.section('section').records.get('key')).toBe(1);
  catalog.refresh();
  catalog.refresh();
  expect(listener).toHaveBeenCalledOnce();
});

test('a node has not caught up while its replica is lost, or new and empty', async () => {
  let replica: object | undefined;
  const call = (_node: number, _service: number, _request: Buffer, onReply: (reply: Uint8Array) => void) =>
    onReply(encode({ type: 'done', version: 0, reply: null }));
  const catalog = new ClusterCatalog({
    rpc: { serve: () => undefined },
    calls: { serve: () => undefined, call },
    host: () => ({ get: () => replica }),
    metadata: { leading: false },
    leader: () => 1,
    self: () => 2,
  } as unknown as CatalogOptions);
  expect(await catalog.catchUp('section')).toBe(false);
  replica = { readLocal: () => false, raft: { appliedIndex: 0 } };
  expect(await catalog.catchUp('section')).toBe(false);
  replica = { readLocal: () => false, raft: { appliedIndex: 9 } };
  expect(await catalog.catchUp('section')).toBe(true);
});

test('a section that is first asked for while a snapshot is installed has its records', () => {
  const stored = storeWithOneRecord();
  let isInstalling = false;
  const catalog = catalogOn(() => ({ readLocal: (read) => void (isInstalling || read(stored)) }));
  catalog.refresh();
  isInstalling = true;
  expect(catalog.section('section').records.get('key')).toBe(1);
});
