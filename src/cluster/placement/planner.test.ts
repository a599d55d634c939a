import { expect, test } from 'vitest';
import { NO_PORTS } from '../../base/ports.ts';
import { Prng } from '../../base/prng.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { nodeOf, replicaId } from '../../tablet/replica-id.ts';
import { beginRemoval } from '../metadata/membership-changes.ts';
import type { ClusterRecord, NodeRecord, TabletRecord } from '../metadata/metadata.ts';
import { nodesOf } from './loads.ts';
import { type Conditions, misplacedTablets, pinned, planMoves } from './planner.ts';
import { addMissingReplica } from './replication-factor.ts';
import { placeTablet, slotsOf } from './spread.ts';
import { betterVoters, voterCount } from './voters.ts';

const GB = 1024 ** 3;
const WELL: Conditions = {
  isAlive: () => true,
  isFit: () => true,
  isFull: () => false,
  isLost: () => false,
  mayBalance: true,
};
const lost = (...nodes: number[]): Conditions => {
  const isAlive = (node: number): boolean => !nodes.includes(node);
  return { ...WELL, isAlive, isFit: isAlive, isLost: (node) => !isAlive(node) };
};

const nodeIn = (zone: string, id: number, host = `host-${id}`): NodeRecord => ({
  id,
  zone,
  redisId: '',
  name: '',
  host,
  ports: NO_PORTS,
  token: '',
});

/** One node for each letter of `zones`, and the tablets on the first `founders` of them. */
function clusterOf(zones: string, founders: number, count = 12) {
  const nodes = [...zones].map((zone, index) => nodeIn(zone, index + 1));
  const tablets = new Map<number, TabletRecord>();
  for (let id = 0; id < count; id++) {
    const placed = placeTablet(id, nodes.slice(0, founders), 3);
    const replicas = placed.map((node) => replicaId(node, 1));
    const generations = Object.fromEntries(placed.map((node) => [node, 1]));
    tablets.set(id, { id, ...slotsOf(id, count), founders: replicas, replicas, confirmed: replicas, generations });
  }
  const cluster = { replicationFactor: 3 } as ClusterRecord;
  return { cluster, nodes: new Map(nodes.map((node) => [node.id, node])), tablets, removed: new Map() };
}

type State = ReturnType<typeof clusterOf>;

/** In a round all moves that were planned together are completed. */
function settle(state: State, conditions = WELL) {
  let copies = 0;
  let rounds = 0;
  for (; ; rounds++) {
    const added = addMissingReplica(state, conditions.isAlive);
    const steps = added === null ? planMoves(state, conditions) : [added];
    if (steps.length === 0) break;
    if (rounds > 5_000) throw new Error('the moves do not end');
    for (const step of steps) {
      if (step.confirmed !== step.replicas) copies += 1;
      state.tablets.set(step.id, { ...step, confirmed: step.replicas });
    }
  }
  const placed = [...state.tablets.values()].map(nodesOf);
  const ids = [...state.nodes.keys()];
  const replicas = ids.map((id) => placed.filter((nodes) => nodes.includes(id)).length);
  return { replicas, leaders: ids.map((id) => placed.filter(([first]) => first === id).length), copies, rounds };
}

/** The records of the tablets that the removal changes. */
function removal(state: State, node: number): TabletRecord[] {
  const written: TabletRecord[] = [];
  const transaction = { put: (_key: string, value: Buffer) => void written.push(JSON.parse(String(value))) };
  beginRemoval(transaction as unknown as Transaction, state, node, () => true, [1, 2, 3]);
  return written.filter(({ replicas }) => replicas !== undefined);
}

function remove(state: State, node: number): void {
  for (const record of removal(state, node)) state.tablets.set(record.id, { ...record, confirmed: record.replicas });
  state.nodes.delete(node);
}

test.each([
  ['an even cluster stays as it is', 'aaa', 3, [12, 12, 12], [4, 4, 4], 0],
  ['a fourth node gets its share, and nothing else is copied', 'aaaa', 3, [9, 9, 9, 9], [3, 3, 3, 3], 9],
  ['a node relieves only its own zone', 'abcc', 3, [12, 12, 6, 6], [3, 3, 3, 3], 6],
  ['a cluster that began alone reaches its replication factor', 'aaa', 1, [12, 12, 12], [4, 4, 4], 24],
  ['a node that came last to every tablet leads its share', 'aaa', 2, [12, 12, 12], [4, 4, 4], 12],
  ['replicas move into zones that come later', 'aaabc', 3, [4, 4, 4, 12, 12], [2, 2, 2, 3, 3], 24],
])('%s', (_what, zones, founders, replicas, leaders, copies) => {
  const settled = settle(clusterOf(zones, founders));
  expect({ ...settled, leaders: settled.leaders.sort() }).toMatchObject({ replicas, leaders, copies });
});

test('what an operator has placed stays until another node joins', () => {
  const state = clusterOf('aaaa', 3);
  for (const [id, tablet] of state.tablets) state.tablets.set(id, pinned(state, tablet));
  expect(planMoves(state, WELL)).toEqual([]);
  state.nodes.set(5, nodeIn('a', 5));
  expect(planMoves(state, WELL)).not.toEqual([]);
});

test('a node takes two replicas at a time, which are not replaced again when the node that they leave is removed', () => {
  const state = clusterOf('aaaaa', 3);
  const steps = planMoves(state, WELL);
  expect(steps).toHaveLength(4);
  for (const step of steps) state.tablets.set(step.id, step);
  expect(planMoves(state, WELL)).toEqual([]);
  const from = nodeOf(steps[0]?.confirmed.find((replica) => !steps[0]?.replicas.includes(replica)) ?? 0);
  expect(new Set(removal(state, from).map(({ replicas }) => replicas.length))).toEqual(new Set([3]));
});

test('a removal keeps every tablet in three zones', () => {
  const state = clusterOf('abcabc', 6, 24);
  remove(state, 6);
  for (const tablet of state.tablets.values()) expect(nodesOf(tablet)).toContain(3);
  expect(misplacedTablets(state)).toEqual([]);
});

test('zones that are set later are shown as violated, and then kept', () => {
  const state = clusterOf('aaaaaa', 6, 24);
  for (const [index, zone] of [...'aabbcc'].entries()) state.nodes.set(index + 1, nodeIn(zone, index + 1));
  expect(misplacedTablets(state).length).toBeGreaterThan(12);
  expect(settle(state).replicas).toEqual([12, 12, 12, 12, 12, 12]);
  expect(misplacedTablets(state)).toEqual([]);
});

test('nodes on one machine do not share a tablet', () => {
  const state = clusterOf('aaaaaa', 6, 24);
  for (let id = 1; id <= 6; id++) state.nodes.set(id, nodeIn('a', id, `machine-${Math.ceil(id / 2)}`));
  settle(state);
  for (const tablet of state.tablets.values())
    expect(new Set(nodesOf(tablet).map((id) => Math.ceil(id / 2))).size).toBe(3);
});

test('the replicas of a lost node are rebuilt in its zone, also where nothing else is to move', () => {
  const state = clusterOf('abcabc', 6);
  expect(settle(state, { ...lost(6), mayBalance: false })).toMatchObject({ replicas: [6, 6, 12, 6, 6, 0], copies: 6 });
});

test('nothing is rebuilt while a third of the nodes is away', () => {
  expect(planMoves(clusterOf('abcabc', 6), lost(3, 6))).toEqual([]);
});

test('a move to a node that is lost on the way goes elsewhere', () => {
  const state = clusterOf('aaaaa', 3);
  for (const step of planMoves(state, { ...WELL, isFit: (node) => node === 5 })) state.tablets.set(step.id, step);
  expect(settle(state, lost(5)).replicas).toEqual([9, 9, 9, 9, 0]);
});

test('a node that has lost a replica and dies before it gets a new one is replaced too', () => {
  const state = clusterOf('aaaa', 3, 1);
  const tablet = state.tablets.get(0) as TabletRecord;
  const replicas = tablet.replicas.filter((replica) => nodeOf(replica) !== 3);
  state.tablets.set(0, { ...tablet, replicas, confirmed: replicas, rebuilding: { 3: 2 } });
  expect(settle(state, lost(3)).replicas).toEqual([1, 1, 0, 1]);
  expect(state.tablets.get(0)?.rebuilding).toEqual({});
});

test('a drained node does not keep a new one empty, nor does a dead one', () => {
  expect(settle(clusterOf('aaaa', 3), { ...WELL, isFit: (node) => node !== 3 }).replicas).toEqual([9, 9, 9, 9]);
  expect(settle(clusterOf('aaaaaa', 5, 20), { ...lost(1), isLost: () => false }).replicas[5]).toBeGreaterThan(5);
});

test('a full node gives its largest replica to a node with room, and gets none back until it has room itself', () => {
  const state = clusterOf('aaaaa', 5, 10);
  const tablets = new Map([...state.tablets.keys()].map((id) => [id, GB]));
  const largest = [...state.tablets.values()].findLast((tablet) => nodesOf(tablet).includes(1)) as TabletRecord;
  tablets.set(largest.id, 1.05 * GB);
  const [cramped, roomy] = [1, 2, 3, 4, 5].filter((node) => !nodesOf(largest).includes(node)) as [number, number];
  const sizes = {
    tablets,
    free: new Map([
      [1, 0],
      [cramped, GB],
    ]),
  };
  const [step] = planMoves(state, { ...WELL, isFit: (node) => node !== 1, isFull: (node) => node === 1, sizes }) as [
    TabletRecord,
  ];
  expect([step.id, nodesOf(step).includes(roomy)]).toEqual([largest.id, true]);
  state.tablets.set(step.id, { ...step, confirmed: step.replicas });
  sizes.free.set(1, 2 * GB);
  expect(settle(state, { ...WELL, sizes }).replicas[0]).toBe(5);
});

test('bytes are evened out, and estimates that waver move nothing back', () => {
  const prng = new Prng(5);
  const state = clusterOf('aaaaaa', 3, 60);
  const tablets = new Map([...state.tablets.keys()].map((id) => [id, id < 6 ? 10 * GB : prng.fraction() * GB]));
  settle(state, { ...WELL, sizes: { tablets, free: new Map() } });
  const held = [...state.nodes.keys()].map((node) =>
    [...state.tablets.values()].reduce(
      (sum, tablet) => sum + (nodesOf(tablet).includes(node) ? (tablets.get(tablet.id) as number) : 0),
      0,
    ),
  );
  expect(Math.max(...held) / Math.min(...held)).toBeLessThan(1.2);
  for (let survey = 0; survey < 30; survey++) {
    const wavering = new Map([...tablets].map(([id, bytes]) => [id, bytes * (0.97 + 0.06 * prng.fraction())]));
    settle(state, { ...WELL, sizes: { tablets: wavering, free: new Map() } });
  }
  // A node that is given a tablet for the second time gets the second generation.
  expect([...state.tablets.values()].filter(({ generations }) => Math.max(...Object.values(generations)) > 1)).toEqual(
    [],
  );
});

test('100 nodes with 5,000 tablets settle after growth and shrinking, and keep still when a zone is lost', {
  timeout: 300_000,
}, () => {
  const state = clusterOf('abc'.repeat(34).slice(0, 100), 90, 5_000);
  const grown = settle(state);
  expect(Math.max(...grown.replicas) - Math.min(...grown.replicas)).toBeLessThanOrEqual(5);
  expect(Math.max(...grown.leaders) - Math.min(...grown.leaders)).toBeLessThanOrEqual(2);
  // The ten new nodes hold 1,500 replicas.
  expect(grown.copies).toBeLessThan(1_800);
  expect(grown.rounds).toBeLessThan(200);
  for (const node of [100, 50, 10]) remove(state, node);
  expect(settle(state).rounds).toBeLessThan(50);
  expect(misplacedTablets(state)).toEqual([]);
  const zone = [...state.nodes.values()].filter((node) => node.zone === 'c').map(({ id }) => id);
  expect(planMoves(state, lost(...zone))).toEqual([]);
});

const located = (zones: string) => [...zones].map((zone, index) => nodeIn(zone, index + 1));
const zonesOf = (nodes: readonly NodeRecord[] | null) =>
  nodes
    ?.map(({ zone }) => zone)
    .sort()
    .join('');

test.each([
  ['aaabcbc', 'aabbc'],
  ['aaabc', 'abc'],
  ['aaaabb', 'aaabb'],
  ['abcabc', undefined],
])('of the zones %s, in the order of joining, the metadata voters become %s', (zones, expected) => {
  const nodes = located(zones);
  const better = betterVoters(nodes.slice(0, 5), nodes.slice(5), voterCount(nodes), () => false);
  expect(zonesOf(better)).toBe(expected);
});

test('the vote of a node that is gone passes on, if there is somebody to take it', () => {
  const nodes = located('aaaa');
  const isGone = ({ id }: NodeRecord): boolean => id === 2;
  expect(betterVoters(nodes.slice(0, 3), nodes.slice(3), 3, isGone)?.map(({ id }) => id)).toEqual([1, 3, 4]);
  expect(betterVoters(nodes.slice(0, 3), [], 3, isGone)).toBeNull();
});

test('a move that is stuck on a full node does not keep leaders from being spread', () => {
  const state = clusterOf('aaaa', 3);
  const [stuck] = planMoves(state, WELL) as [TabletRecord];
  for (const [id, tablet] of state.tablets) {
    const replicas = tablet.replicas.toSorted((a, b) => a - b);
    state.tablets.set(id, id === stuck.id ? stuck : { ...tablet, replicas, confirmed: replicas });
  }
  expect(planMoves(state, { ...WELL, isFit: (node) => node !== 4 })).not.toEqual([]);
});

test('a node that shares no tablet with the one that leads most gets its share by way of a third', () => {
  const placed = ['629', '628', '384', '875', '415', '916', '754', '293', '137'];
  const state = clusterOf('aaaaaaaaa', 9, placed.length);
  for (const [id, tablet] of state.tablets) {
    const replicas = [...(placed[id] as string)].map((node) => replicaId(Number(node), 1));
    state.tablets.set(id, { ...tablet, replicas, confirmed: replicas });
  }
  expect(settle(state)).toMatchObject({ leaders: placed.map(() => 1), copies: 0 });
});

test('with as many tablets as nodes every node leads one, however long the way from the busiest to the idlest', () => {
  const state = clusterOf('aaaaaaaaa', 9, 9);
  // Node 5 leads two and node 4 none; no two handovers connect them.
  for (const [id, nodes] of ['318', '796', '215', '678', '849', '174', '934', '526', '532'].entries()) {
    const replicas = [...nodes].map((node) => replicaId(Number(node), 1));
    state.tablets.set(id, { ...(state.tablets.get(id) as TabletRecord), replicas, confirmed: replicas });
  }
  expect(settle(state).leaders).toEqual(Array(9).fill(1));
});

test('leaders move for a load that was uneven before too, not for one that some nodes have yet to report', () => {
  const state = clusterOf('aaa', 3);
  const ofFirst = [...state.tablets.values()].filter((tablet) => nodesOf(tablet)[0] === 1);
  const loads = new Map(ofFirst.map(({ id }) => [id, { rate: 3_000, medianSlot: 0 }]));
  const moves = (earlierLoads: typeof loads) =>
    planMoves(state, { ...WELL, sizes: { tablets: new Map(), free: new Map(), loads, earlierLoads } }).length;
  expect(moves(new Map())).toBe(0);
  expect(moves(loads)).toBeGreaterThan(0);
});

test('a load that has just begun on one node does not keep the others from evening out their leaders', () => {
  const state = clusterOf('aaa', 3, 12);
  for (const [id, leader] of [...'111222222333'].map(Number).entries()) {
    const replicas = [leader, ...[1, 2, 3].filter((node) => node !== leader)].map((node) => replicaId(node, 1));
    state.tablets.set(id, { ...(state.tablets.get(id) as TabletRecord), replicas, confirmed: replicas });
  }
  const loads = new Map([0, 1, 2].map((id) => [id, { rate: 3_000, medianSlot: 0 }]));
  const sizes = { tablets: new Map(), free: new Map(), loads, earlierLoads: new Map() };
  const moved = planMoves(state, { ...WELL, sizes });
  expect(moved.map(({ id }) => nodesOf(state.tablets.get(id) as TabletRecord)[0])).toEqual([2]);
});
