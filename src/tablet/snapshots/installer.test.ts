import { expect, test, vi } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { MemoryStore } from '../../storage/memory-store.test-support.ts';
import { Overlay } from '../../storage/overlay/overlay.ts';
import { SnapshotReader } from '../../storage/snapshot.ts';
import { encodeWriteBatch } from '../../storage/write-batch.ts';
import { StoreQueue } from '../flush/store-queue.ts';
import { RoomWaits } from '../room/room-waits.ts';
import { SnapshotInstaller } from './installer.ts';

function installer(store: MemoryStore, queue: StoreQueue): SnapshotInstaller {
  return new SnapshotInstaller({
    store,
    queue,
    emptied: Promise.resolve(),
    usesReserve: false,
    metaKey: 'meta',
    metaWhenInstalled: () => Buffer.from('applied 16'),
    done: () => undefined,
    logger: silentLogger,
  });
}

function chunkOf(key: string, value: string): Buffer {
  const overlay = new Overlay(new MemoryStore());
  overlay.applyEncoded(encodeWriteBatch([], [{ key }], [Buffer.from(value)]), 1);
  return new SnapshotReader(overlay, [{ lo: 'a', hi: 'b' }]).next();
}

test('a chunk that waited for its turn is not written into the state of the next snapshot', async () => {
  const store = new MemoryStore();
  const queue = new StoreQueue(new RoomWaits());
  let free: () => void = () => undefined;
  const busy = new Promise<void>((resolve) => {
    free = resolve;
  });
  void queue.run(() => busy);
  const first = installer(store, queue);
  first.chunk(chunkOf('abandoned', 'old'), () => undefined);
  await vi.waitUntil(() => queue.waiting > 0);
  first.abort();
  const second = installer(store, queue);
  free();
  await new Promise<void>((resolve) => second.chunk(chunkOf('arrived', 'new'), () => resolve()));
  await queue.idle();
  expect(store.get('arrived')?.toString()).toBe('new');
  expect(store.get('abandoned')).toBeUndefined();
});
