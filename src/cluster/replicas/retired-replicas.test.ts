import { expect, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { Outcome, Probe, put, Rig, type Station } from '../../tablet/host-rig.test-support.ts';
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
import { SlotLoad } from '../routing/slot-load.ts';
import { rangesOf } from '../routing/slot-table.ts';
import type { Rpc } from '../transport/rpc.ts';
import { LocalReplicas } from './local-replicas.ts';
import { replicaToMake } from './retired-replicas.ts';
import { SizeSurvey } from './size-survey.ts';

const ALL = [1, 2, 3].map((node) => replicaId(node, 1));
const SOURCE: TabletRecord = {
  id: 2,
  slotFirst: 0,
  slotLast: 9,
  founders: ALL,
  replicas: ALL,
  confirmed: ALL,
  generations: {},
};
const VALUE = 'v'.repeat(10_000);

const keyOf = (slot: number): string => slotKey(TABLE_SPACE_FIRST, slot);
const deletion = (first: number, last: number): Probe =>
  new Probe((transaction) => void transaction.deleteRange(keyOf(first), keyOf(last + 1)));
const idsAt = ({ host }: Station): number[] =>
  [...host.all()].map(({ id }) => id).filter((id) => id !== METADATA_TABLET);

const metadataOf = (...records: TabletRecord[]): Metadata => ({
  ...EMPTY_METADATA,
  cluster: { nextTablet: 10 } as ClusterRecord,
  tablets: new Map(records.map((record) => [record.id, record])),
});

/** Tablet 2 has a value in each slot, and is split into 4 and 5 before slot 5. The nodes `full` have no room for the last value. */
async function splitBesideFull(...full: number[]) {
  let metadata = metadataOf(SOURCE);
  const rig = new Rig(3, { rangesOf: (id, content) => rangesOf(metadata, id, content) });
  await rig.found([]);
  for (const { host, node } of rig.stations) {
    const replica = replicaId(node, 1);
    void host.create([
      { id: METADATA_TABLET, replica, founders: [replica] },
      { id: SOURCE.id, replica, founders: ALL },
    ]);
  }
  const leaderOf = (id: number): Tablet | undefined =>
    rig.stations.flatMap((station) => (station.isUp && station.host.get(id)) || []).find(({ serving }) => serving);
  const run = async (id: number, probe: Probe): Promise<void> => {
    await rig.until(() => leaderOf(id) !== undefined);
    leaderOf(id)?.submit(probe);
    await rig.until(() => probe.outcome !== null);
    expect(probe.outcome).toBe(Outcome.done);
  };
  for (let slot = 0; slot < 9; slot++) await run(SOURCE.id, put(keyOf(slot), VALUE));
  await rig.until(() => rig.stations.every(({ store }) => store.get(keyOf(8)) !== undefined));
  for (const { store } of full.map((node) => rig.station(node))) {
    store.capacity = [...store.entries.values()].reduce((sum, { length }) => sum + length, VALUE.length / 2);
  }
  await run(SOURCE.id, put(keyOf(9), VALUE));
  const { lastIndex: index, term } = (leaderOf(SOURCE.id) as Tablet).raft;
  await rig.until(() => rig.stations.every(({ host }) => host.get(SOURCE.id)?.raft.lastIndex === index));
  const ending = { attempt: 4, ends: [{ id: SOURCE.id, index, term }], leader: 1, catalogVersion: 0, now_ms: 0 };
  metadata = metadataOf(...successorsOf([SOURCE], 5, ending));

  const handlers = new Map<string, () => unknown>();
  const follow = ({ host, store, node }: Station): void => {
    const rpc = {
      serve: ({ name }: { name: string }, handler: () => unknown) => handlers.set(`${node} ${name}`, handler),
      call: async (to: number, { name }: { name: string }) => handlers.get(`${to} ${name}`)?.() ?? null,
    } as unknown as Rpc;
    const sizes = new SizeSurvey({
      clock: rig.clock,
      rpc,
      host: () => host,
      store: () => store,
      metadata: () => metadata,
      load: new SlotLoad(),
      livingNodes: () => rig.stations.filter(({ isUp }) => isUp).map((station) => station.node),
    });
    const replicas = new LocalReplicas(silentLogger, (error) => expect.fail(error.stack), sizes);
    replicas.sync(
      host,
      node,
      () => metadata,
      () => undefined,
    );
  };
  await rig.until(() => rig.stations.every(({ host }) => host.get(METADATA_TABLET)?.isCurrent));
  for (const station of rig.stations) follow(station);
  await rig.until(() => full.every((node) => rig.station(node).host.fullReason !== ''));
  return { rig, run, small: rig.station(3) };
}

test('a node without room for the last flush of a source comes back when data is deleted in the successors', async () => {
  const { rig, run, small } = await splitBesideFull(3);
  await run(4, deletion(0, 4));
  await run(5, deletion(5, 8));
  await rig.until(() => small.host.fullReason === '' && small.store.get(keyOf(9)) !== undefined);
  rig.crash(2);
  await run(4, put(keyOf(0), 'new'));
  await run(5, put(keyOf(5), 'new'));
  await rig.until(() => small.store.count(keyOf(0), keyOf(10)) === 3);
  expect([idsAt(small), small.host.succession.retired.size, small.failures]).toEqual([[4, 5], 0, []]);
});

test('it keeps the source while the successors would not fit in its place', async () => {
  const { rig, run, small } = await splitBesideFull(3);
  await run(4, deletion(0, 0));
  await rig.pass(8_000);
  expect([idsAt(small), small.store.count(keyOf(0), keyOf(10))]).toEqual([[SOURCE.id], 9]);
});

test('it keeps the source while the successors have no majority without it', async () => {
  const { rig, run, small } = await splitBesideFull(2, 3);
  await rig.pass(8_000);
  expect(rig.stations.map(idsAt)).toEqual([[4, 5], [SOURCE.id], [SOURCE.id]]);
  small.store.capacity = Number.POSITIVE_INFINITY;
  await run(5, put(keyOf(5), 'new'));
  expect([small.store.get(keyOf(9))?.toString(), small.host.counters.snapshotsInstalled]).toEqual([VALUE, 0]);
});

test('a founder that was given up before its node made it is made, since the quorum that replaces it may need it', () => {
  const record = { ...SOURCE, replicas: ALL.slice(0, 2) };
  expect(replicaToMake(metadataOf(record), record, 3)).toBe(ALL[2]);
});
