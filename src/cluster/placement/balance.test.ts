import { expect, test } from 'vitest';
import { Prng } from '../../base/prng.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { TabletRecord } from '../metadata/metadata.ts';
import { nodesOf, outgoing } from '../metadata/tablet-record.ts';
import { misplacedTablets } from './balance.ts';
import { lost, Model, nodeIn } from './model.test-support.ts';
import { betterLeaders, betterMetadataLeaders } from './preferred-zone.ts';

const GB = 1024 ** 3;

test.each([
  ['an even cluster stays as it is', 'aaa', 3, [12, 12, 12], [4, 4, 4], 0],
  ['a fourth node gets its share, and nothing else is copied', 'aaaa', 3, [9, 9, 9, 9], [3, 3, 3, 3], 9],
  ['a node relieves only its own zone', 'abcc', 3, [12, 12, 6, 6], [3, 3, 3, 3], 6],
  ['a cluster that began alone reaches its replication factor', 'aaa', 1, [12, 12, 12], [4, 4, 4], 24],
  ['a node that came last to every tablet leads its share', 'aaa', 2, [12, 12, 12], [4, 4, 4], 12],
  ['replicas move into zones that come later', 'aaabc', 3, [4, 4, 4, 12, 12], [2, 2, 2, 3, 3], 24],
])('%s', (_what, zones, founders, replicas, leaders, copies) => {
  const settled = new Model(zones, founders).settle();
  expect({ ...settled, leaders: settled.leaders.sort() }).toMatchObject({ replicas, leaders, copies });
});

test('what an operator has placed stays until another node joins', () => {
  const model = new Model('aaaa', 3);
  for (const { id } of model.tablets) model.wish({ type: 'chooseLeader', tablet: id, node: 1 });
  expect(model.plan().changes).toEqual([]);
  model.join(nodeIn('a', 5));
  expect(model.plan().changes).not.toEqual([]);
});

test('a node takes two replicas at a time, which are not replaced again when the node that they leave is removed', () => {
  const model = new Model('aaaaa', 3);
  const { changes } = model.step();
  expect(changes).toHaveLength(4);
  expect(model.plan().changes).toEqual([]);
  model.remove(nodeOf(outgoing(changes[0] as TabletRecord)[0] ?? 0));
  expect(new Set(model.tablets.map(({ replicas }) => replicas.length))).toEqual(new Set([3]));
});

test('zones that are set later are shown as violated, and then kept', () => {
  const model = new Model('aaaaaa', 6, 24);
  for (const [index, zone] of [...'aabbcc'].entries()) model.join(nodeIn(zone, index + 1));
  expect(misplacedTablets(model.state).length).toBeGreaterThan(12);
  expect(model.settle().replicas).toEqual([12, 12, 12, 12, 12, 12]);
  expect(misplacedTablets(model.state)).toEqual([]);
});

test('nodes on one machine do not share a tablet', () => {
  const model = new Model('aaaaaa', 6, 24);
  for (let id = 1; id <= 6; id++) model.join(nodeIn('a', id, `machine-${Math.ceil(id / 2)}`));
  model.settle();
  for (const tablet of model.tablets) expect(new Set(nodesOf(tablet).map((id) => Math.ceil(id / 2))).size).toBe(3);
});

test('a drained node does not keep a new one empty, nor does a dead one', () => {
  const drained = new Model('aaaa', 3);
  drained.conditions = { isFit: (node) => node !== 3 };
  expect(drained.settle().replicas).toEqual([9, 9, 9, 9]);
  const dead = new Model('aaaaaa', 5, 20);
  dead.conditions = { ...lost(1), isLost: () => false };
  // Of the eight tablets that can move, half wait for the copyset of the dead one.
  expect(dead.settle().replicas[5]).toBe(4);
});

test('a full node gives its largest replica to a node with room, and gets none back until it has room itself', () => {
  const model = new Model('aaaaa', 5, 10);
  const tablets = new Map(model.tablets.map(({ id }) => [id, GB]));
  const largest = model.tablets.findLast((tablet) => nodesOf(tablet).includes(1)) as TabletRecord;
  tablets.set(largest.id, 1.05 * GB);
  const [cramped, roomy] = [1, 2, 3, 4, 5].filter((node) => !nodesOf(largest).includes(node)) as [number, number];
  const sizes = { tablets, free: new Map([[1, 0]]).set(cramped, GB) };
  const isFull = (node: number): boolean => node === 1;
  model.conditions = { isFit: (node) => !isFull(node), isFull, staysFull: isFull, sizes };
  const [step] = model.plan().changes as [TabletRecord];
  expect([step.id, nodesOf(step).includes(roomy)]).toEqual([largest.id, true]);
  model.confirm([step]);
  sizes.free.set(1, 2 * GB);
  model.conditions = { sizes };
  expect(model.settle().replicas[0]).toBe(5);
});

test('bytes are evened out, and estimates that waver move nothing back', () => {
  const prng = new Prng(5);
  const model = new Model('aaaaaa', 3, 60);
  const tablets = new Map(model.tablets.map(({ id }) => [id, id < 6 ? 10 * GB : prng.fraction() * GB]));
  model.conditions = { sizes: { tablets, free: new Map() } };
  model.settle();
  const held = [...model.state.nodes.keys()].map((node) =>
    model.tablets.reduce(
      (sum, tablet) => sum + (nodesOf(tablet).includes(node) ? (tablets.get(tablet.id) ?? 0) : 0),
      0,
    ),
  );
  expect(Math.max(...held) / Math.min(...held)).toBeLessThan(1.2);
  for (let survey = 0; survey < 30; survey++) {
    const wavering = new Map([...tablets].map(([id, bytes]) => [id, bytes * (0.97 + 0.06 * prng.fraction())]));
    model.conditions = { sizes: { tablets: wavering, free: new Map() } };
    model.settle();
  }
  // A node that is given a tablet for the second time gets the second generation.
  expect(model.tablets.filter(({ generations }) => Math.max(...Object.values(generations)) > 1)).toEqual([]);
});

test('100 nodes with 5,000 tablets settle after growth and shrinking, and keep still when a zone is lost', {
  timeout: 300_000,
}, () => {
  const model = new Model('abc'.repeat(34).slice(0, 100), 90, 5_000);
  const grown = model.settle();
  // The zones of 33 nodes have 152 replicas on each.
  expect(Math.max(...grown.replicas)).toBeLessThanOrEqual(155);
  expect(Math.max(...grown.leaders)).toBeLessThanOrEqual(52);
  // The ten new nodes hold 1,500 replicas.
  expect(grown.copies).toBeLessThan(1_800);
  expect(grown.rounds).toBeLessThan(200);
  for (const node of [100, 50, 10]) model.remove(node);
  const shrunk = model.settle();
  // The three held 450 replicas, and there is a copyset less.
  expect(shrunk.copies).toBeLessThan(3 * 450);
  expect(shrunk.rounds).toBeLessThan(75);
  expect(misplacedTablets(model.state)).toEqual([]);
  model.conditions = lost(...[...model.state.nodes.values()].filter(({ zone }) => zone === 'c').map(({ id }) => id));
  expect(model.plan().changes).toEqual([]);
});

test('a move that is stuck on a drained node does not keep leaders from being spread', () => {
  const model = new Model('aaaa', 3);
  const [stuck] = model.plan().changes as [TabletRecord];
  for (const { id } of model.tablets) model.place(id, [1, 2, 3]);
  model.put(stuck);
  model.conditions = { isFit: (node) => node !== 4 };
  expect(model.plan().changes).not.toEqual([]);
});

/** At cluster version 6, where no replica has to move into a copyset. */
function placedOn(placed: readonly string[], zones = 'aaaaaaaaa'): Model {
  const model = new Model(zones, zones.length, placed.length, 3, 6);
  for (const [id, nodes] of placed.entries()) model.place(id, [...nodes].map(Number));
  return model;
}

test('a node that shares no tablet with the one that leads most gets its share by way of a third', () => {
  const model = placedOn(['629', '628', '384', '875', '415', '916', '754', '293', '137']);
  expect(model.settle()).toMatchObject({ leaders: Array(9).fill(1), copies: 0 });
});

test('with as many tablets as nodes every node leads one, however long the way from the busiest to the idlest', () => {
  // Node 5 leads two and node 4 none; no two handovers connect them.
  const model = placedOn(['318', '796', '215', '678', '849', '174', '934', '526', '532']);
  expect(model.settle().leaders).toEqual(Array(9).fill(1));
});

test('leaders move for a load that was uneven before too, not for one that some nodes have yet to report', () => {
  const model = new Model('aaa', 3);
  const ofFirst = model.tablets.filter((tablet) => nodesOf(tablet)[0] === 1);
  const loads = new Map(ofFirst.map(({ id }) => [id, { rate: 3_000, medianSlot: 0 }]));
  const moves = (earlierLoads: typeof loads): number => {
    model.conditions = { sizes: { tablets: new Map(), free: new Map(), loads, earlierLoads } };
    return model.plan().changes.length;
  };
  expect(moves(new Map())).toBe(0);
  expect(moves(loads)).toBeGreaterThan(0);
});

test('a load that has just begun on one node does not keep the others from evening out their leaders', () => {
  const model = placedOn([...Array(3).fill('123'), ...Array(6).fill('213'), ...Array(3).fill('312')], 'aaa');
  const loads = new Map([0, 1, 2].map((id) => [id, { rate: 3_000, medianSlot: 0 }]));
  model.conditions = { sizes: { tablets: new Map(), free: new Map(), loads, earlierLoads: new Map() } };
  expect(model.plan().changes.map(({ id }) => nodesOf(model.tablet(id))[0])).toEqual([2]);
});

test('a preferred zone also gets the tablets that were placed by hand before it was named', () => {
  const model = new Model('abcd', 3, 1);
  model.wish({ type: 'chooseLeader', tablet: 0, node: 2 });
  model.wish({ type: 'setPreferredZone', zone: 'd' });
  expect(model.settle().leaders).toEqual([0, 0, 0, 1]);
});

test('a lower replication factor keeps the replicas in the preferred zone', () => {
  const model = new Model('abc', 3);
  model.wish({ type: 'setPreferredZone', zone: 'c' });
  model.settle();
  model.wish({ type: 'setReplicationFactor', factor: 1 });
  expect(model.settle()).toMatchObject({ replicas: [0, 0, 12], copies: 0 });
});

test.each(['abc', 'aabbc', 'abcde', 'aabccde'])(
  'among the zones %s, each tablet is led in the first that is named, and next in the second',
  (zones) => {
    const model = new Model(zones, zones.length);
    model.wish({ type: 'setPreferredZone', zone: 'c', fallbacks: ['b'] });
    model.settle();
    const orders = model.tablets.map((tablet) =>
      nodesOf(tablet)
        .map((id) => model.node(id).zone)
        .join(''),
    );
    expect(orders.filter((order) => !/^cb[ade]$/.test(order))).toEqual([]);
  },
);

test('a leader hands over only to better zones, the best first, and that of the metadata only if several are named', () => {
  const model = new Model('abc', 3, 1);
  model.wish({ type: 'setPreferredZone', zone: 'c', fallbacks: ['b'] });
  model.settle();
  const voters = model.tablet().replicas.toReversed();
  const ofMetadata = () => [1, 2, 3].map((leader) => betterMetadataLeaders(model.state, voters, leader).map(nodeOf));
  expect([1, 2].map((leader) => betterLeaders(model.state, model.tablet(), leader).map(nodeOf))).toEqual([[3, 2], [3]]);
  expect(ofMetadata()).toEqual([[3, 2], [3], []]);
  model.join({ ...model.node(3), leaving: true });
  expect(ofMetadata()).toEqual([[2], [], []]);
  model.wish({ type: 'setPreferredZone', zone: 'b' });
  expect(ofMetadata()).toEqual([[], [], []]);
  expect(JSON.stringify(model.state.cluster)).toBe(
    '{"replicationFactor":3,"nextTablet":0,"version":7,"preferredZone":"b","inheritsZones":false}',
  );
});
