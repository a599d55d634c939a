import { expect, test, vi } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { DamagedError, StoreFullError, StoreWriteError } from '../../storage/errors.ts';
import { MemoryStore } from '../../storage/memory-store.test-support.ts';
import { Overlay } from '../../storage/overlay/overlay.ts';
import { TableChanges } from '../../storage/overlay/table-changes.ts';
import { encodeSnapshotChunk, SliceSnapshotReader, SnapshotReader } from '../../storage/snapshot.ts';
import { encodeWriteBatch } from '../../storage/write-batch.ts';
import { StoreQueue } from '../flush/store-queue.ts';
import { RoomWaits } from '../room/room-waits.ts';
import { SnapshotInstaller } from './installer.ts';

function installer(store: MemoryStore, queue: StoreQueue, failed = vi.fn(), roomBytes = Infinity): SnapshotInstaller {
  return new SnapshotInstaller({
    store,
    queue,
    emptied: Promise.resolve(),
    usesReserve: false,
    roomBytes: () => roomBytes,
    metaKey: 'meta',
    metaWhenInstalled: () => Buffer.from('applied 16'),
    done: () => undefined,
    failed,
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

test('a store that cannot be written ends the node, and a full one only the snapshot', async () => {
  const broken = new StoreWriteError('store', new Error('EIO'));
  const failed = vi.fn();
  for (const error of [new StoreFullError('store', 1, new Error('ENOSPC')), broken]) {
    const store = new MemoryStore();
    vi.spyOn(store, 'write').mockRejectedValue(error);
    const sink = installer(store, new StoreQueue(new RoomWaits()), failed);
    expect(await new Promise((resolve) => sink.chunk(chunkOf('a1', 'new'), resolve))).toBeInstanceOf(Error);
  }
  expect(failed.mock.calls).toEqual([[broken]]);
});

test.each([
  [Infinity, [64, 36, 0]],
  [64, [32, 32, 32, 4, 0]],
])(
  'with %d MiB of room, sorted files get the chunks in tables of %j, which the store thread can take',
  async (room, counts) => {
    const store = new MemoryStore();
    const write = vi.spyOn(store, 'write');
    const sink = installer(store, new StoreQueue(new RoomWaits()), vi.fn(), room * 2 ** 20);
    const value = Buffer.alloc(256 * 1024);
    const totals = { entries: 100, bytes: 100 * (4 + value.length) };
    for (let number = 0; number < totals.entries; number += 1) {
      const chunk = encodeSnapshotChunk(number, 1, [[`a${100 + number}`, value]], number === 99 ? totals : null);
      expect(await new Promise((resolve) => sink.chunk(chunk, resolve))).toBeUndefined();
    }
    expect(await new Promise((resolve) => sink.end(resolve))).toBe(true);
    expect(write.mock.calls.map(([, entries]) => [...entries].length)).toEqual(counts);
    expect(write.mock.calls[0]?.[1]).toBeInstanceOf(TableChanges);
  },
);

test('slices are gathered while those before are written, and a write that fails then ends the snapshot', async () => {
  const overlay = new Overlay(new MemoryStore());
  const keys = ['a1', 'a2', 'a3'].map((key) => ({ key }));
  const values = keys.map(() => Buffer.alloc(600_000));
  overlay.applyEncoded(encodeWriteBatch([], keys, values), 1);
  const reader = new SliceSnapshotReader(overlay, [{ lo: 'a', hi: 'b' }]);
  const store = new MemoryStore();
  let fail: (error: Error) => void = () => undefined;
  const failing = new Promise<void>((_, reject) => {
    fail = reject;
  });
  const ingest = vi.spyOn(store, 'ingest').mockReturnValueOnce(failing);
  const sink = installer(store, new StoreQueue(new RoomWaits()), vi.fn(), 8 * 1_000_000);
  const send = () => new Promise((resolve) => sink.chunk(reader.next(), resolve));
  expect([await send(), await send(), await send()]).toEqual([undefined, undefined, undefined]);
  const last = send();
  fail(new DamagedError('a block has a wrong checksum'));
  expect(await last).toBeInstanceOf(DamagedError);
  expect(await new Promise((resolve) => sink.end(resolve))).toBe(false);
  expect([reader.done, ingest.mock.calls.length, store.entries.size]).toEqual([true, 1, 0]);
});
