import { expect, it, vi } from 'vitest';
import { get, Outcome, Probe, put, Rig, type Station, turns } from '../host-rig.test-support.ts';

const VALUE = 'v'.repeat(800);

/** The log of a station has no file but those that are there. */
function fill(station: Station): void {
  let used = 0;
  for (const { visible } of station.disk.files.values()) used += visible.length;
  station.disk.capacity = used;
}

async function writeUntilRefused(rig: Rig, station: Station): Promise<string[]> {
  const done: string[] = [];
  for (let n = 0; n < 500; n++) {
    const probe = await rig.run(station, put(`k${n}`, `${n}:${VALUE}`));
    if (probe.outcome === Outcome.full) return done;
    expect(probe.outcome).toBe(Outcome.done);
    done.push(`k${n}`);
  }
  throw new Error('it was never full');
}

it('refuses writes while a majority of the disks is full, reads on, and goes on when there is room', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  for (const station of rig.stations) {
    fill(station);
    // Nothing gets from memory into the store, so no file of the log is used again.
    const { store } = station;
    const write = store.write.bind(store);
    store.write = async (...change) => {
      while (station.disk.capacity < Number.POSITIVE_INFINITY) await turns(1);
      await write(...change);
    };
  }
  const tell = (): void => {
    for (const { host } of rig.stations) {
      host.fullNodes = new Set(rig.stations.filter((other) => other.host.fullReason !== '').map(({ node }) => node));
    }
  };
  const telling = rig.clock.every(50, tell);
  const done = await writeUntilRefused(rig, leader);
  expect(done.length).toBeGreaterThan(2);
  expect(leader.host.fullReason).toContain('disk is full');
  for (const key of done) expect((await rig.run(leader, get(key))).seen).toContain(VALUE);

  for (const station of rig.stations) station.disk.capacity = Number.POSITIVE_INFINITY;
  await rig.until(() => rig.stations.every(({ host }) => host.fullReason === ''));
  tell();
  expect((await rig.run(rig.leader(), put('after', 'x'))).outcome).toBe(Outcome.done);
  telling.cancel();
  await rig.until(() => rig.stations.every(({ node }) => rig.appliedAt(node, 'after') === 'x'));
  for (const { node, failures } of rig.stations) {
    expect(failures).toEqual([]);
    for (const key of done) expect(rig.appliedAt(node, key)).toContain(VALUE);
  }
});

it('drops what a follower has no room for, and has it caught up later', async () => {
  const rig = new Rig(3, { retainedLogBytes: 64 * 1024 * 1024 });
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  fill(small);
  const { store } = small;
  const write = store.write.bind(store);
  store.write = async (...change) => {
    while (small.disk.capacity < Number.POSITIVE_INFINITY) await turns(1);
    await write(...change);
  };
  for (let n = 0; n < 400; n++) {
    expect((await rig.run(leader, put(`k${n}`, `${n}:${VALUE}`))).outcome).toBe(Outcome.done);
  }
  expect(small.host.fullReason).toContain('disk is full');
  expect(small.failures).toEqual([]);
  expect(rig.appliedAt(3, 'k399')).toBeUndefined();

  small.disk.capacity = Number.POSITIVE_INFINITY;
  await rig.until(() => rig.appliedAt(3, 'k399')?.startsWith('399:') === true);
  expect(small.host.fullReason).toBe('');
});

it('a full follower keeps the reserve of its log when many entries arrive in one turn', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  fill(small);
  small.store.write = () => new Promise(() => undefined);
  for (let n = 0; small.host.fullReason === ''; n++) await rig.run(leader, put(`k${n}`, VALUE));
  const frames: [number, Buffer][] = [];
  const held = vi.spyOn(small.host, 'receive').mockImplementation((from, frame) => void frames.push([from, frame]));
  for (let n = 0; n < 120; n++) await rig.run(leader, put(`later${n}`, VALUE));
  held.mockRestore();
  for (const [from, frame] of frames) small.host.receive(from, frame);
  await rig.pass(100);
  expect(small.wal?.isStalled).toBe(false);
  expect(small.wal?.roomBytes).toBeGreaterThan(0);
});

async function alone(): Promise<{ rig: Rig; station: Station }> {
  const rig = new Rig(1);
  await rig.found([1]);
  return { rig, station: await rig.elect(1) };
}

/** As a full file system that copies what it writes: a prepared segment is no room. */
function refuseWrites({ disk }: Station): void {
  Object.defineProperty(disk, 'failNextWrite', { get: () => 'ENOSPC', set: () => undefined });
}

it('keeps room in the log of a full follower for its votes', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  fill(small);
  small.store.write = () => new Promise(() => undefined);
  for (let n = 0; n < 300; n++) await rig.run(leader, put(`k${n}`, 'v'));
  rig.crash(1);
  await rig.until(() => rig.station(2).tablet.raft.isLeader);
  expect(small.wal?.isStalled).toBe(false);
});

it.each(['removals', 'metadata'])(
  'logs that take no more writes take %s, on the leader and its followers',
  async (kind) => {
    let isMetadata = false;
    const rig = new Rig(3, { isMetadata: () => isMetadata });
    await rig.found([1, 2, 3]);
    const leader = await rig.elect(1);
    for (const station of rig.stations) {
      fill(station);
      station.store.write = () => new Promise(() => undefined);
    }
    // Nobody knows of the others, so the logs are used up to their reserve.
    for (let n = 0; (await rig.run(leader, put(`k${n}`, 'v'))).outcome === Outcome.done; n++) await rig.pass(250);
    isMetadata = kind === 'metadata';
    for (const { host } of rig.stations) host.fullNodes = new Set([1, 2, 3]);
    const change = Object.assign(put('k0', 'changed'), { usesReserve: !isMetadata });
    expect((await rig.run(leader, change)).outcome).toBe(Outcome.done);
    await rig.until(() => rig.stations.every(({ node }) => rig.appliedAt(node, 'k0') === 'changed'));
  },
);

it('with one node down and another full, writes are refused and removals go on', async () => {
  const rig = new Rig(3);
  await rig.found([1, 2, 3]);
  const leader = await rig.elect(1);
  const small = rig.station(3);
  rig.crash(2);
  fill(small);
  small.store.write = () => new Promise(() => undefined);
  let outcome: Outcome | null = Outcome.done;
  for (let n = 0; outcome === Outcome.done; n++) {
    ({ outcome } = await rig.run(leader, put(`k${n}`, VALUE)));
    await rig.pass(250);
    leader.host.fullNodes = new Set(small.host.fullReason === '' ? [] : [3]);
  }
  expect(outcome).toBe(Outcome.full);
  const removal = new Probe((transaction) => void transaction.deleteRange('k', 'l'));
  expect((await rig.run(leader, Object.assign(removal, { usesReserve: true }))).outcome).toBe(Outcome.done);
});

it('refuses a removal that is larger than the reserve, and takes smaller ones after it', async () => {
  const { rig, station } = await alone();
  fill(station);
  station.store.write = () => new Promise(() => undefined);
  for (let n = 0; (await rig.run(station, put(`k${n}`, VALUE))).outcome === Outcome.done; n++) await rig.pass(250);
  const remove = async (keys: number): Promise<Outcome | null> => {
    const removal = new Probe((transaction) => {
      for (let n = 0; n < keys; n++) transaction.delete(`k${n}`);
      return undefined;
    });
    await rig.until(() => station.tablet.serving);
    return (await rig.run(station, Object.assign(removal, { usesReserve: true }))).outcome;
  };
  expect([await remove(10_000), await remove(1)]).toEqual([Outcome.full, Outcome.done]);
  expect([rig.appliedAt(1, 'k0'), rig.appliedAt(1, 'k1'), station.wal?.isStalled]).toEqual([undefined, VALUE, false]);
});

it('answers writes that were taken just before the log found no room', async () => {
  const { rig, station } = await alone();
  refuseWrites(station);
  station.tablet.submit(put('a', '1'));
  await rig.until(() => station.wal?.isStalled === true);
  expect((await rig.run(station, put('b', '2'))).outcome).toBe(Outcome.unknown);
});

it('stops when the last flush finds no room in the log', async () => {
  const { rig, station } = await alone();
  await rig.run(station, put('a', '1'));
  refuseWrites(station);
  let stopped = false;
  void station.host.stop().then(() => {
    stopped = true;
  });
  await rig.until(() => stopped);
  expect([station.wal?.isStalled, station.failures]).toEqual([true, []]);
});

it('stops while a flush waits for room in the store', async () => {
  const { rig, station } = await alone();
  station.store.capacity = 0;
  await rig.run(station, put('a', '1'));
  await rig.until(() => station.host.counters.flushesAborted > 0);
  await station.host.stop();
  expect(station.failures).toEqual([]);
});

it('keeps the reserve from a burst of writes between two polls of the disk', async () => {
  const rig = new Rig(1);
  await rig.found([1]);
  const station = await rig.elect(1);
  fill(station);
  // The clock stands still, as it seems to for an event loop under load.
  const run = async (probe: Probe): Promise<Outcome | null> => {
    station.tablet.submit(probe);
    for (let turn = 0; turn < 50 && probe.outcome === null; turn++) {
      rig.clock.advance(0);
      await turns(1);
    }
    return probe.outcome;
  };
  let outcome: Outcome | null = Outcome.done;
  for (let n = 0; n < 500 && outcome === Outcome.done; n++) outcome = await run(put(`k${n}`, VALUE));
  expect(outcome).toBe(Outcome.full);
  const removal = new Probe((transaction) => void transaction.delete('k0'));
  expect(await run(Object.assign(removal, { usesReserve: true }))).toBe(Outcome.done);
});

it('asks a roomy disk once a second while nothing is written, and four times otherwise', async () => {
  const rig = new Rig(1);
  await rig.found([1]);
  const station = await rig.elect(1);
  const freeBytes = vi.fn(async () => 2 ** 40);
  Object.assign(station.store, { freeBytes });
  const questionsIn = async (duration_ms: number): Promise<number> => {
    freeBytes.mockClear();
    await rig.pass(duration_ms);
    return freeBytes.mock.calls.length;
  };
  await rig.pass(1_000);
  expect(await questionsIn(2_000)).toBe(2);
  freeBytes.mockResolvedValue(2 ** 30);
  await rig.pass(1_000);
  expect(await questionsIn(1_000)).toBe(4);
  freeBytes.mockResolvedValue(2 ** 40);
  await rig.pass(1_000);
  await rig.run(station, put('key', VALUE));
  expect(await questionsIn(250)).toBe(1);
});
