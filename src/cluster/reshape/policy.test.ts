import { expect, test } from 'vitest';
import { NO_PORTS } from '../../base/ports.ts';
import { replicaId } from '../../tablet/replica-id.ts';
import { membershipVersion } from '../metadata/membership-changes.ts';
import type { Metadata, TabletRecord } from '../metadata/metadata.ts';
import { slotsOf } from '../placement/spread.ts';
import { SlotLoad } from '../routing/slot-load.ts';
import { planReshape, type ReshapeConditions } from './policy.ts';
import { successorsOf } from './records.ts';

const GIB = 1024 ** 3;
const HOUR_MS = 3_600_000;

function formed(initialNodes: number, tabletCount: number, nodes = initialNodes): Metadata {
  const replicas = [replicaId(1, 1)];
  const tablets = Array.from({ length: tabletCount }, (_, i): TabletRecord => {
    return {
      id: 2 + i,
      ...slotsOf(i, tabletCount),
      founders: replicas,
      replicas,
      confirmed: replicas,
      generations: {},
    };
  });
  const node = (id: number) => ({ id, redisId: '', name: '', host: '', zone: '', ports: NO_PORTS, token: '' });
  const counts = { initialNodes, tabletCount, replicationFactor: 1, nextNode: nodes + 1, nextTablet: 2 + tabletCount };
  return {
    cluster: { clusterId: '', initialMembers: [], ...counts },
    nodes: new Map(Array.from({ length: nodes }, (_, i) => [i + 1, node(i + 1)])),
    tablets: new Map(tablets.map((tablet) => [tablet.id, tablet])),
    removed: new Map(),
  };
}

/** Carries out the plans until there is none. Bytes are spread evenly over the slots. */
function settle(from: Metadata, bytes: number, now_ms = 0, load = new SlotLoad()): Metadata {
  for (let state = from, steps = 0; steps < 5_000; steps += 1) {
    const all = [...state.tablets.values()];
    const sizes = {
      tablets: new Map(all.map(({ id, slotFirst, slotLast }) => [id, (bytes * (slotLast - slotFirst + 1)) / 16_384])),
      loads: new Map(all.map((tablet) => [tablet.id, load.of(tablet)])),
      free: new Map(),
    };
    const conditions: ReshapeConditions = {
      sizes,
      splitBytes: GIB,
      mergeAfter_ms: HOUR_MS,
      now_ms,
      isFit: () => true,
      isDrained: () => false,
      isResting: () => false,
    };
    const plan = planReshape(state, conditions);
    if (plan === null || state.cluster === null) return state;
    const attempt = state.cluster.nextTablet;
    const sources = plan.sources.map((id) => state.tablets.get(id) as TabletRecord);
    const ends = sources.map(({ id }) => ({ id, index: 1, term: 1 }));
    const made = successorsOf(sources, plan.at, { attempt, ends, leader: 1, catalogVersion: 0, now_ms });
    const tablets = new Map([...all.filter((each) => !sources.includes(each)), ...made].map((each) => [each.id, each]));
    state = { ...state, tablets, cluster: { ...state.cluster, nextTablet: attempt + 2 } };
  }
  throw new Error('it does not settle');
}

const spans = ({ tablets }: Metadata) =>
  [...tablets.values()].map(({ slotFirst, slotLast }) => [slotFirst, slotLast] as const).sort((a, b) => a[0] - b[0]);

test.each([
  [1, 4, 9, 36],
  [3, 12, 3, 12],
  [3, 1, 3, 1],
  [3, 1, 5, 5],
  [3, 256, 9, 256],
  [1, 4, 100, 400],
])('%i nodes with %i tablets that become %i have %i', (initial, tablets, nodes, wanted) => {
  expect(settle(formed(initial, tablets, nodes), 0).tablets.size).toBe(wanted);
});

test('tablets follow their data, and are merged only after an hour, back to those of the first day', () => {
  const grown = settle(formed(3, 4), 100 * GIB);
  expect(grown.tablets.size).toBe(128);
  expect(settle(grown, 20 * GIB, 2 * HOUR_MS).tablets.size).toBe(128);
  expect(settle(grown, 0, HOUR_MS - 1).tablets.size).toBe(128);
  let shrunk = grown;
  for (let hour = 1; hour <= 6; hour += 1) shrunk = settle(shrunk, 0, hour * HOUR_MS);
  expect(spans(shrunk)).toEqual(spans(formed(3, 4)));
  // The second time no section has to be divided.
  expect([...settle(shrunk, 100 * GIB, 7 * HOUR_MS).tablets.values()].filter(({ sections }) => sections)).toEqual([]);
});

test('ten nodes of a terabyte leave tablets to spare, none of which is large beside its node', () => {
  // With three replicas, and files that take half of their keys and values.
  const bytes = (10 * 2e12) / 3;
  const grown = settle(formed(10, 1_000), bytes);
  expect(grown.tablets.size).toBeLessThan(1_400);
  const widest = Math.max(...spans(grown).map(([first, last]) => last - first + 1));
  expect((bytes * widest) / 16_384).toBeLessThan(8 * GIB);
  expect(settle(grown, bytes, 2 * HOUR_MS).tablets.size).toBe(grown.tablets.size);
});

test('a hot slot gets a tablet of its own, and is then left alone', () => {
  const load = new SlotLoad();
  for (const _window of [1, 2]) {
    for (let i = 0; i < 200_000; i += 1) load.count(i % 100 === 0 ? i % 16_384 : 777);
    load.nextWindow(0);
  }
  expect(spans(settle(formed(3, 4), 0, 0, load)).slice(0, 3)).toEqual([
    [0, 776],
    [777, 777],
    [778, 4_095],
  ]);
});

test.for([
  ['stays', 0, 5],
  ['moves on, as that of a scan does,', 2_000, 4],
] as const)('a load that %s is judged by what a split would gain', ([, step, tablets]) => {
  const load = new SlotLoad();
  for (const window of [0, 1]) {
    for (let i = 0; i < 120_000; i += 1) load.count(window * step + (i % 2_000));
    for (let slot = 0; slot < 16_384; slot += 1) load.count(slot);
    load.nextWindow(0);
  }
  expect(settle(formed(3, 4), 0, 0, load).tablets.size).toBe(tablets);
});

test('what an operator has merged is not split for its number until the members change', () => {
  const state = formed(1, 4, 3);
  const cluster = { ...(state.cluster as NonNullable<Metadata['cluster']>), mergedByHandAt: membershipVersion(state) };
  expect(settle({ ...state, cluster }, 0).tablets.size).toBe(4);
  expect(settle({ ...formed(1, 4, 4), cluster }, 0).tablets.size).toBe(16);
});

/** The first tablet has been split at that time. */
function splitOnce(now_ms: number, isByHand: boolean): Metadata {
  const state = formed(3, 8);
  const [source, ...others] = state.tablets.values();
  const ending = { attempt: 10, ends: [{ id: 2, index: 1, term: 1 }], leader: 1, catalogVersion: 0, now_ms };
  const [first, second] = successorsOf([source as TabletRecord], 100, ending) as [TabletRecord, TabletRecord];
  const all = [first, { ...second, isSplitByHand: isByHand }, ...others];
  const cluster = { ...(state.cluster as NonNullable<Metadata['cluster']>), nextTablet: 12 };
  return { ...state, cluster, tablets: new Map(all.map((tablet) => [tablet.id, tablet])) };
}

test('the first tablets are not merged before their time either', () => {
  const now_ms = Date.UTC(2026, 0);
  expect(settle(splitOnce(now_ms, false), 0, now_ms + HOUR_MS - 1).tablets.size).toBe(9);
  expect(settle(splitOnce(now_ms, false), 0, now_ms + HOUR_MS).tablets.size).toBe(8);
});

test('a split by hand is not made up for by a merge of others', () => {
  expect(settle(splitOnce(0, true), 0, 100 * HOUR_MS).tablets.size).toBe(9);
});
