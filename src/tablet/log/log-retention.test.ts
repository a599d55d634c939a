/** What a tablet keeps of its log for replicas that lag, and where. */
import { expect, it } from 'vitest';
import { ConfChangeType } from '../../raft/types.ts';
import { put, Rig, type RigOptions, type Station, TABLET } from '../host-rig.test-support.ts';
import { replicaId } from '../replica-id.ts';

const MEMORY_BYTES = 100_000;
const VALUE = 'x'.repeat(2_000);

async function threeNodes(options: RigOptions = {}, stations = 3): Promise<Rig> {
  const rig = new Rig(stations, {
    retainedLogBytes: MEMORY_BYTES,
    backlogBytesMax: 1e9,
    flushInterval_ms: 20,
    ...options,
  });
  await rig.found([1, 2, 3]);
  await rig.elect(1);
  await rig.run(rig.leader(), put('first', '1'));
  await rig.pass(50);
  return rig;
}

/** 600 KB of log. */
async function writeMuch(rig: Rig, keyOf: (i: number) => string = (i) => `k${i}`): Promise<void> {
  for (let i = 0; i < 300; i += 5) {
    for (let j = i; j < i + 5; j++) rig.leader().tablet.submit(put(keyOf(j), `${j}${VALUE}`));
    await rig.pass(10);
  }
  await rig.run(rig.leader(), put('last', 'written'));
  await rig.pass(600);
}

async function catchUp(rig: Rig, node: number): Promise<void> {
  await rig.start(rig.station(node));
  await rig.until(() => rig.appliedAt(node, 'last') === 'written');
}

const backlogFiles = ({ disk }: Station): string[] =>
  [...disk.files.keys()].filter((path) => path.startsWith('/backlog/'));

it('a node that returns gets what it missed from the disk, and then the files go', async () => {
  const rig = await threeNodes();
  rig.crash(3);
  await writeMuch(rig);
  const { host } = rig.leader();
  expect(host.retainedLog.memoryBytes).toBeLessThanOrEqual(MEMORY_BYTES);
  expect(host.retainedLog.diskBytes).toBeGreaterThan(400_000);
  await catchUp(rig, 3);
  expect(rig.snapshotsOpened).toBe(0);
  for (let i = 0; i < 300; i++) expect(rig.appliedAt(3, `k${i}`)).toBe(`${i}${VALUE}`);
  await rig.until(() => rig.stations.every((station) => backlogFiles(station).length === 0));
});

it('a follower keeps it too, and sends it when it leads', async () => {
  const rig = await threeNodes();
  rig.crash(3);
  await writeMuch(rig);
  rig.crash(1);
  await catchUp(rig, 3);
  expect(rig.station(2).host.counters.entriesReadBack).toBeGreaterThan(0);
  expect(rig.snapshotsOpened).toBe(0);
});

it('entries that all replicas have leave memory, and nothing goes to the disk', async () => {
  const rig = await threeNodes({ retainedLogBytes: 1e9 });
  await writeMuch(rig);
  await rig.until(() => rig.stations.every(({ tablet }) => tablet.raft.firstIndex > tablet.raft.lastIndex));
  expect(rig.stations.map(({ host }) => host.retainedLog.memoryBytes)).toEqual([0, 0, 0]);
  expect(rig.stations.flatMap(backlogFiles)).toEqual([]);
});

it('a follower with a slow disk is not wiped, however small the tablet is', async () => {
  const rig = await threeNodes();
  const { disk } = rig.station(2);
  disk.holdWrites = true;
  await writeMuch(rig, () => 'one key');
  rig.leader().host.peerDown(2);
  disk.holdWrites = false;
  while (disk.heldWrites > 0) disk.completeWrite();
  await rig.until(() => rig.appliedAt(2, 'last') === 'written');
  expect(rig.snapshotsOpened).toBe(0);
});

it('a log that outgrows its tablet is given up for an absent node, and not begun again', async () => {
  const rig = await threeNodes();
  rig.crash(3);
  await writeMuch(rig, (i) => `k${i % 10}`);
  await rig.until(() => rig.leader().host.retainedLog.diskBytes === 0);
  await rig.pass(1_000);
  await writeMuch(rig, (i) => `k${i % 10}`);
  expect([1, 2].flatMap((node) => backlogFiles(rig.station(node)))).toEqual([]);
  await catchUp(rig, 3);
  expect(rig.snapshotsOpened).toBe(1);
});

it('a log that is less than its tablet is kept however long the node is away', async () => {
  const rig = await threeNodes();
  await writeMuch(rig, (i) => `old${i}`);
  rig.crash(3);
  await writeMuch(rig);
  await rig.pass(12_000);
  await catchUp(rig, 3);
  await rig.until(() => rig.appliedAt(3, 'k299') !== undefined);
  expect(rig.snapshotsOpened).toBe(0);
});

it('a damaged file costs a snapshot and nothing else', async () => {
  const rig = await threeNodes();
  rig.crash(3);
  await writeMuch(rig);
  const { disk } = rig.leader();
  const path = backlogFiles(rig.leader())[0] as string;
  const file = await disk.readFile(path);
  file[1_000] = (file[1_000] as number) ^ 1;
  await disk.replaceFile(path, file);
  await catchUp(rig, 3);
  expect(rig.snapshotsOpened).toBe(1);
  for (let i = 0; i < 300; i++) expect(rig.appliedAt(3, `k${i}`)).toBe(`${i}${VALUE}`);
});

it('after a restart of all nodes a follower that lacks a few entries needs no snapshot', async () => {
  const rig = await threeNodes();
  rig.crash(3);
  for (const key of ['b', 'c', 'last']) await rig.run(rig.leader(), put(key, 'written'));
  await rig.pass(200);
  for (const node of [1, 2]) rig.crash(node);
  for (const node of [1, 2]) await rig.start(rig.station(node));
  await catchUp(rig, 3);
  expect(rig.snapshotsOpened).toBe(0);
});

it('what a start has read from the WAL leaves memory too', async () => {
  const rig = await threeNodes();
  rig.crash(3);
  await rig.start(rig.station(3));
  const { tablet, recovery } = rig.station(3);
  await rig.until(() => tablet.raft.firstIndex > tablet.raft.lastIndex);
  expect(recovery?.groups.get(TABLET)?.entries ?? []).toEqual([]);
});

it('a value that takes more than a minute on its way does not end a snapshot', async () => {
  const rig = await threeNodes({}, 4);
  await rig.run(rig.leader(), put('large', 'x'.repeat(1_000_000)));
  const replica = replicaId(4, 1);
  const created = rig.station(4).host.create([{ id: TABLET, replica, founders: null }]);
  await rig.until(() => rig.station(4).host.get(TABLET) !== undefined);
  await created;
  const delays_ms = [62_000];
  rig.chunkDelay_ms = () => delays_ms.pop() ?? 1;
  rig
    .leader()
    .tablet.proposeConfChange({ transition: 'auto', changes: [{ type: ConfChangeType.addLearner, replica }] });
  await rig.until(() => rig.appliedAt(4, 'first') === '1', 90_000);
  expect(rig.snapshotsOpened).toBe(1);
});

it('a snapshot that makes no progress pins no memory, and ends', async () => {
  const rig = await threeNodes({}, 4);
  const replica = replicaId(4, 1);
  const created = rig.station(4).host.create([{ id: TABLET, replica, founders: null }]);
  await rig.until(() => rig.station(4).host.get(TABLET) !== undefined);
  await created;
  rig.chunkDelay_ms = () => 1e9;
  rig
    .leader()
    .tablet.proposeConfChange({ transition: 'auto', changes: [{ type: ConfChangeType.addLearner, replica }] });
  await rig.until(() => rig.snapshotsOpened === 1);
  await writeMuch(rig);
  const { raft } = rig.leader().tablet;
  expect(raft.lastIndex - raft.firstIndex).toBeLessThan(MEMORY_BYTES / (5 * VALUE.length) + 5);
  rig.chunkDelay_ms = () => 1;
  await rig.until(() => rig.appliedAt(4, 'last') === 'written', 90_000);
  expect(rig.snapshotsOpened).toBe(2);
});

it('overwrites of one key count as the memory that the log holds for them', async () => {
  const rig = await threeNodes({ flushInterval_ms: 1_000, overlayBytesMax: 800_000, retainedLogBytes: 1 });
  let most = 0;
  for (let i = 0; i < 150; i++) {
    await rig.run(rig.leader(), put('one key', `${i}${VALUE}`.repeat(5)));
    const { raft, overlay } = rig.leader().tablet;
    most = Math.max(most, (raft.appliedIndex - overlay.flushedIndex) * 5 * VALUE.length);
  }
  expect(most).toBeLessThan(300_000);
});

it('small entries hold nothing but each other', async () => {
  const rig = await threeNodes({ flushInterval_ms: 60_000 });
  for (let i = 0; i < 100; i++) {
    Buffer.allocUnsafe(3_000);
    await rig.run(rig.leader(), put('small', String(i)));
  }
  for (const {
    tablet: { raft },
  } of rig.stations) {
    const blocks = new Set();
    for (let index = raft.lastIndex - 90; index <= raft.lastIndex; index++) blocks.add(raft.entryAt(index).data.buffer);
    expect(blocks.size).toBeLessThanOrEqual(2);
  }
});
