import { expect, test } from 'vitest';
import { MemoryDisk } from '../../storage/memory-disk.test-support.ts';
import { MemoryStore } from '../../storage/memory-store.test-support.ts';
import { recoverLog } from '../../storage/wal/recovery.ts';
import { openWal } from '../../storage/wal/wal.test-support.ts';
import { put, Rig, TABLET } from '../host-rig.test-support.ts';
import { replicaId } from '../replica-id.ts';
import { OfflineReplica, ReplicaRewriter } from './offline-replicas.ts';

test('a replica whose removal was cut short does not pass for a sound one', async () => {
  const disk = new MemoryDisk();
  const store = new MemoryStore();
  const first = await openWal(disk);
  const source = new OfflineReplica(store);
  source.change(0, (transaction) => {
    for (const key of ['a', 'b']) transaction.put(key, Buffer.from(key));
  });
  await new ReplicaRewriter({ store, wal: first.wal }).found(TABLET, replicaId(1, 1), source, 5);
  await first.durable();
  await first.wal.close();
  const { wal, recovery } = await openWal(disk);
  const read = () => OfflineReplica.readAll({ store, recovery, lastBatch: wal.durableBatch }).get(TABLET)?.term;
  expect(read()).toBe(5);

  // A write to the store may leave a prefix of its changes.
  store.write = async (ranges, entries, trailer) => {
    if (ranges.length === 0) return store.apply(ranges, entries, trailer);
    store.entries.delete('a');
    throw new Error('cut short');
  };
  const removal = new ReplicaRewriter({ store, wal }).remove(TABLET, [{ lo: 'a', hi: 'c' }]);
  await expect(removal).rejects.toThrow('cut short');
  await wal.close();
  expect(read()).toBeUndefined();
});

test('a replica that is marked as lost is read with what its store did not have yet, and never runs again', async () => {
  const rig = new Rig(3, { flushInterval_ms: 60_000 });
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  await rig.run(leader, put('key', 'applied'));
  await rig.pass(300);
  const { host, store, disk } = leader;
  host.loseAll('a read has failed');
  void host.recordLost();
  await rig.pass(100);
  rig.crash(1);
  expect(store.entries.has('key')).toBe(false);

  const { replay, damage, tornTail, nextSequence } = await recoverLog(disk, '/wal');
  const recovery = { groups: replay.groups, damage, tornTail };
  const replica = OfflineReplica.readAll({ store, recovery, lastBatch: nextSequence - 1 }).get(TABLET);
  expect(replica?.state.get('key')?.toString()).toBe('applied');
  await rig.start(leader);
  expect(leader.host.lost.get(TABLET)?.reason).toBe('it was found damaged before');
});

test('a marked replica whose log has other entries than it had applied does not pass for up to date', async () => {
  const rig = new Rig(3, { flushInterval_ms: 60_000 });
  await rig.found([1, 2, 3]);
  const deposed = await rig.elect(1);
  rig.partition([1], [2, 3]);
  for (const value of ['never', 'committed']) {
    deposed.tablet.submit(put('other', value));
    await rig.pass(20);
  }
  await rig.until(() => !deposed.tablet.raft.isLeader);
  await rig.run(await rig.elect(), put('key', 'acknowledged'));

  // What the others have committed is applied before this disk has it.
  const { host, store, disk } = deposed;
  disk.holdWrites = true;
  rig.heal();
  await rig.until(() => rig.appliedAt(1, 'key') === 'acknowledged');
  host.loseAll('a read has failed');
  await host.recordLost();
  rig.crash(1);

  const { replay, damage, tornTail, nextSequence } = await recoverLog(disk, '/wal');
  const recovery = { groups: replay.groups, damage, tornTail };
  const replica = OfflineReplica.readAll({ store, recovery, lastBatch: nextSequence - 1 }).get(TABLET);
  expect(replica && { term: replica.term, value: replica.state.get('key') }).toBeNull();
});
