/** Tablets that sleep, and what wakes them. */
import { expect, it } from 'vitest';
import { EntryType } from '../raft/types.ts';
import type { Wal } from '../storage/wal/wal.ts';
import { get, Outcome, put, Rig } from './host-rig.test-support.ts';
import type { Tablet } from './tablet.ts';
import { Ticker } from './ticker.ts';

async function asleep(): Promise<Rig> {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  await rig.run(await rig.elect(1), put('key', 'value'));
  await rig.until(() => rig.stations.every(({ host }) => host.awakeCount === 0));
  return rig;
}

it('an idle tablet takes no turns, serves reads in its sleep, and wakes for a write', async () => {
  const rig = await asleep();
  const turns = () => rig.stations.map(({ host }) => host.counters.turns);
  await rig.pass(200);
  const before = turns();
  await rig.pass(5_000);
  expect(await rig.run(rig.leader(), get('key'))).toMatchObject({ outcome: Outcome.done, seen: 'value' });
  expect(turns()).toEqual(before);
  await rig.run(rig.leader(), put('key', 'newer'));
  await rig.until(() => rig.appliedAt(3, 'key') === 'newer');
});

it('followers that sleep replace a leader that dies, and sleep again without it', async () => {
  const rig = await asleep();
  rig.crash(1);
  await rig.until(() => [2, 3].some((node) => rig.station(node).tablet.serving), 1_000);
  await rig.until(() => [2, 3].every((node) => rig.station(node).host.awakeCount === 0));
});

it('a leader that sleeps steps down when it is cut off', async () => {
  const rig = await asleep();
  rig.partition([1], [2, 3]);
  await rig.until(() => !rig.station(1).tablet.raft.isLeader, 1_000);
});

it('a leader that sleeps brings a node up to date that returns', async () => {
  const rig = await asleep();
  rig.crash(3);
  await rig.run(rig.leader(), put('key', 'missed'));
  await rig.until(() => rig.leader().host.awakeCount === 0);
  await rig.start(rig.station(3));
  await rig.until(() => rig.appliedAt(3, 'key') === 'missed', 1_000);
});

it('a follower that sleeps after a restart does not keep the WAL from being recycled', async () => {
  const rig = await asleep();
  await rig.pass(500);
  // A batch that records the commit index, so that the restart applies nothing.
  rig.station(3).wal?.flush();
  await rig.pass(50);
  rig.crash(3);
  await rig.start(rig.station(3));
  const wal = rig.station(3).wal as Wal;
  const busyTablet = 99;
  for (let index = 1; index <= 100; index++) {
    wal.appendEntry(busyTablet, { term: 1, index, type: EntryType.normal, data: Buffer.alloc(10_000) });
    wal.flush();
    await rig.pass(10);
    wal.releaseThrough(busyTablet, index);
  }
  expect(wal.segmentCount).toBeLessThan(4);
});

it('what was seen of sleeping tablets holds until one of them wakes', async () => {
  const rig = await asleep();
  const { host } = rig.leader();
  await rig.pass(200);
  const since = host.asleepSince;
  await rig.pass(1_000);
  expect([since === null, host.asleepSince]).toEqual([false, since]);
  await rig.run(rig.leader(), put('key', 'newer'));
  expect(host.asleepSince).toBe(null);
  await rig.until(() => host.asleepSince !== null);
  expect(host.asleepSince).not.toBe(since);
});

it('many sleeping leaders send their heartbeats in turns, and each has its turn', () => {
  const beats: number[] = [];
  const sleeper = (id: number) => ({
    schedule: { isAsleep: true },
    raft: { isLeader: true, sendHeartbeats: () => beats.push(id) },
  });
  const tablets = new Map(Array.from({ length: 300 }, (_, id) => [id, sleeper(id) as unknown as Tablet]));
  const support = { supportFor: () => 1, supportFrom: () => 1 };
  const ticker = new Ticker({ clock: new Rig(0).clock, support, heartbeatTicks: 10, tablets, markDirty: () => 0 });
  while (beats.length === 0) ticker.tick();
  expect(beats).toHaveLength(100);
  while (beats.length < 300) ticker.tick();
  expect(new Set(beats).size).toBe(300);
});

it('a replica that installs a snapshot gives up a dead witness, and votes', async () => {
  const rig = await asleep();
  const { tablet } = rig.station(2);
  tablet.raft.noteWitness({ ...rig.station(1).tablet.raft.logEnd, index: 1_000 });
  tablet.beginInstall();
  rig.crash(1);
  await rig.until(() => rig.station(3).tablet.raft.isLeader);
});
