import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { Outcome, put, Rig } from '../../tablet/host-rig.test-support.ts';
import { replicaId } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import {
  type ClusterRecord,
  EMPTY_METADATA,
  METADATA_TABLET,
  type Metadata,
  type TabletRecord,
} from '../metadata/metadata.ts';
import { successorsOf } from '../reshape/records.ts';
import { slotKey, TABLE_SPACE_FIRST } from '../routing/key-spaces.ts';
import { LocalReplicas } from './local-replicas.ts';
import type { TabletSizes } from './retired-replicas.ts';

const HERE = [replicaId(1, 1)];
const SPACES = [0, 1, 2, 3].map((table) => TABLE_SPACE_FIRST + table);
const NO_SIZES: TabletSizes = {
  ask: async () => ({ tablets: new Map(), free: new Map(), sent: new Map() }),
  bytesHere: async () => 0,
};

const recordOf = (id: number, replicas = HERE): TabletRecord => ({
  id,
  slotFirst: 10 * id,
  slotLast: 10 * id + 9,
  founders: [],
  replicas,
  confirmed: replicas,
  generations: {},
});

const metadataOf = (...records: TabletRecord[]): Metadata => ({
  ...EMPTY_METADATA,
  cluster: { nextTablet: 10 } as ClusterRecord,
  tablets: new Map(records.map((record) => [record.id, record])),
});

/** One node with the tablets 2 and 3, each with a key in every one of SPACES. */
async function startNode() {
  const rig = new Rig(1);
  await rig.found([]);
  const { host, store } = rig.station(1);
  const finish = async (work: Promise<void>): Promise<void> => {
    let isDone = false;
    await Promise.all([work.finally(() => (isDone = true)), rig.until(() => isDone)]);
  };
  await finish(host.create([METADATA_TABLET, 2, 3].map((id) => ({ id, replica: replicaId(1, 1), founders: HERE }))));
  for (const id of [2, 3]) {
    const tablet = host.get(id) as Tablet;
    await rig.until(() => tablet.serving);
    for (const space of SPACES) tablet.submit(put(slotKey(space, 10 * id), 'kept'));
  }
  const keysOf = (id: number): number => SPACES.filter((space) => store.get(slotKey(space, 10 * id))).length;
  await rig.until(() => keysOf(2) + keysOf(3) === 2 * SPACES.length);
  const replicas = new LocalReplicas(silentLogger, (error) => expect.fail(error.stack), NO_SIZES);
  let newest = EMPTY_METADATA;
  const hear = (metadata: Metadata): void => {
    newest = metadata;
    replicas.sync(
      host,
      1,
      () => newest,
      () => undefined,
    );
  };
  return { rig, host, store, keysOf, hear, finish, settle: () => finish(replicas.idle()) };
}

test('what a retired replica has left is not removed by metadata that does not know the other replicas', async () => {
  const { host, keysOf, hear, finish, settle } = await startNode();
  await finish(host.succession.retire([3], []));
  hear(EMPTY_METADATA);
  await settle();
  expect(keysOf(2)).toBe(SPACES.length);
  hear(metadataOf(recordOf(2)));
  await settle();
  expect([keysOf(2), keysOf(3)]).toEqual([SPACES.length, 0]);
});

test('a split that is heard of while another replica is removed keeps its keys', async () => {
  const { host, store, keysOf, hear, settle } = await startNode();
  const moved = recordOf(3, [replicaId(2, 1)]);
  const { lastIndex: index, term } = (host.get(2) as Tablet).raft;
  const ending = { attempt: 4, ends: [{ id: 2, index, term }], leader: 1, catalogVersion: 0, now_ms: 0 };
  const halves = successorsOf([recordOf(2)], 25, ending);
  const write = store.write.bind(store);
  store.write = (ranges, ...rest) => {
    if (ranges.length > 0 && host.get(4) === undefined) hear(metadataOf(...halves, moved));
    return write(ranges, ...rest);
  };
  hear(metadataOf(recordOf(2), moved));
  await settle();
  await settle();
  expect([...host.all()].map(({ id }) => id)).toEqual([METADATA_TABLET, 4, 5]);
  expect([keysOf(2), keysOf(3)]).toEqual([SPACES.length, 0]);
});

test('the successors of a replica that needs all votes need them too', async () => {
  const { host, finish } = await startNode();
  const { raft } = host.get(2) as Tablet;
  const sources = [{ id: 2, index: raft.lastIndex, term: raft.term }];
  Object.defineProperty(raft, 'needsAllVotes', { get: () => true, set: () => undefined });
  const heir = { id: 4, replica: replicaId(1, 1), founders: [...HERE, replicaId(2, 1), replicaId(3, 1)], term: 100 };
  await finish(host.succession.inherit(sources, [heir]).then(() => undefined));
  expect(host.get(4)?.raft.needsAllVotes).toBe(true);
});

/** Tablet 2 has applied a write for which the store has no room, and is split into 4 and 5. */
async function splitOnFullNode() {
  const node = await startNode();
  const { rig, host, store } = node;
  const key = slotKey(TABLE_SPACE_FIRST, 21);
  store.capacity = 0;
  const source = host.get(2) as Tablet;
  const write = put(key, 'late');
  source.submit(write);
  await rig.until(() => write.outcome === Outcome.done);
  const { lastIndex: index, term } = source.raft;
  const ending = { attempt: 4, ends: [{ id: 2, index, term }], leader: 1, catalogVersion: 0, now_ms: 0 };
  const halves = successorsOf([recordOf(2)], 25, ending);
  node.hear(metadataOf(...halves, recordOf(3)));
  await rig.until(() => host.fullReason !== '');
  return { ...node, key, halves };
}

test('a split on a full node keeps its source, uses up no log, and ends when there is room', async () => {
  const { rig, host, store, key, settle } = await splitOnFullNode();
  await rig.pass(500);
  const room = rig.station(1).wal?.roomBytes;
  await rig.pass(3_000);
  expect([host.get(2)?.id, host.get(4), rig.station(1).wal?.roomBytes]).toEqual([2, undefined, room]);
  store.capacity = Number.POSITIVE_INFINITY;
  await settle();
  expect([...host.all()].map(({ id }) => id)).toEqual([METADATA_TABLET, 3, 4, 5]);
  expect(store.get(key)?.toString()).toBe('late');
  await rig.until(() => host.fullReason === '');
});

test('a split on a full node does not hold up the removal that makes room for it', async () => {
  const { host, store, key, halves, keysOf, hear, settle } = await splitOnFullNode();
  store.capacity = [...store.entries.values()].reduce((sum, { length }) => sum + length, 0);
  hear(metadataOf(...halves, recordOf(3, [replicaId(2, 1)])));
  await settle();
  expect([...host.all()].map(({ id }) => id)).toEqual([METADATA_TABLET, 4, 5]);
  expect([keysOf(2), keysOf(3), store.get(key)?.toString()]).toEqual([SPACES.length, 0, 'late']);
});

test('a split on a full node loses nothing through a crash', async () => {
  const { rig, key, halves } = await splitOnFullNode();
  await rig.pass(1_500);
  rig.crash(1);
  const station = rig.station(1);
  station.store.capacity = Number.POSITIVE_INFINITY;
  await rig.start(station);
  const { host, store } = station;
  await rig.until(() => host.get(METADATA_TABLET)?.isCurrent === true);
  const metadata = metadataOf(...halves, recordOf(3));
  new LocalReplicas(silentLogger, (error) => expect.fail(error.stack), NO_SIZES).sync(
    host,
    1,
    () => metadata,
    () => undefined,
  );
  await rig.until(() => host.get(4) !== undefined);
  expect([host.lost.size, store.get(key)?.toString()]).toEqual([0, 'late']);
});

test('a source without room is removed when its successors have moved away', async () => {
  const { rig, host, halves, hear, keysOf } = await splitOnFullNode();
  const away = [replicaId(2, 1)];
  hear(metadataOf(...halves.map((h) => ({ ...h, replicas: away, confirmed: away })), recordOf(3)));
  await rig.until(() => keysOf(2) === 0 && host.get(2) === undefined, 5000);
});
