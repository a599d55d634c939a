import { expect, test } from 'vitest';
import type { ClusterRecord } from '../metadata/metadata.ts';
import { nodesOf } from '../metadata/tablet-record.ts';
import { misplacedTablets } from './balance.ts';
import type { Conditions } from './conditions.ts';
import { lost, Model, nodeIn } from './model.test-support.ts';

const GB = 1024 ** 3;

/** With four tablets for each of the founders. */
const modelOf = (zones: string, founders = zones.length, factor = 3): Model =>
  new Model(zones, founders, 4 * founders, factor);

const copysetsOf = (model: Model): string => (model.state.cluster?.copysets ?? []).map(String).join(' ');

/** As a leader of the metadata sees a lost node after its own restart. */
const dead = (node: number): Partial<Conditions> => ({ ...lost(node), isLost: () => false });

/** How many others each node shares a tablet with. */
function peersOf(model: Model): number[] {
  const placed = model.tablets.map(nodesOf);
  return [...model.state.nodes.keys()].map((id) => new Set(placed.filter((ids) => ids.includes(id)).flat()).size - 1);
}

test.each([
  ['aaaaa', 3, ''],
  ['aaaaaaaaa', 3, '1,2,3 4,5,6 7,8,9'],
  ['aaaaaaaa', 3, '1,2,3,7 4,5,6,8'],
  ['aaabbbccc', 3, '1,4,7 2,5,8 3,6,9'],
  ['abcaabbdd', 3, '1,2,8 3,4,6 5,7,9'],
  ['aaaaaaaab', 3, ''],
  ['aaaaaa', 2, '1,2,3 4,5,6'],
  ['aaaaaaaaa', 5, ''],
  ['aaaaaaaaaa', 5, '1,2,3,4,5 6,7,8,9,10'],
])(
  'a new cluster in the zones %s with %i replicas has the copysets "%s", and copies nothing',
  (zones, factor, sets) => {
    const model = modelOf(zones, zones.length, factor);
    expect([copysetsOf(model), misplacedTablets(model.state)]).toEqual([sets, []]);
    if (sets !== '') expect(model.settle().copies).toBe(0);
  },
);

test('a cluster that grows node by node to 16 has at most four peers for each, and stays even', () => {
  const model = new Model('aaa', 3, 64);
  for (let id = 4; id <= 16; id++) {
    model.join(nodeIn('a', id));
    const { replicas } = model.settle();
    expect(Math.max(...peersOf(model))).toBeLessThanOrEqual(4);
    expect(Math.max(...replicas) - Math.min(...replicas)).toBeLessThanOrEqual(3);
  }
});

test('three nodes that join together get their share, and nothing else is copied', () => {
  const model = modelOf('abcabcabc', 6);
  expect(model.settle()).toMatchObject({ replicas: Array(9).fill(8), copies: 24 });
  expect(peersOf(model)).toEqual(Array(9).fill(2));
});

test('a cluster of version 6 has none, and gets there two replicas a node at a time', () => {
  const model = new Model('aaaaaaaaa', 9, 72, 3, 6);
  expect([model.settle().copies, copysetsOf(model), Math.min(...peersOf(model))]).toEqual([0, '', 8]);
  model.state = { ...model.state, cluster: { ...(model.state.cluster as ClusterRecord), version: 7 } };
  expect(model.plan().changes.length).toBeLessThanOrEqual(18);
  const { replicas, copies } = model.settle();
  expect([replicas, peersOf(model)]).toEqual([Array(9).fill(24), Array(9).fill(2)]);
  expect(copies).toBeLessThan(216 / 2);
});

test('all other nodes share the healing of a lost one, whose replacement then takes its place', () => {
  const model = modelOf('aaaaaaaaa');
  model.conditions = lost(9);
  expect(model.settle()).toMatchObject({ replicas: [13, 13, 14, 14, 14, 14, 13, 13, 0], copies: 14 });
  model.join(nodeIn('a', 10));
  model.settle();
  model.remove(9);
  model.confirm();
  expect(model.settle()).toMatchObject({ replicas: Array(9).fill(12), copies: 0 });
  expect(copysetsOf(model)).toBe('1,2,3 4,5,6 7,8,10');
});

test.each(['aaaaaa', 'abcabcabc', 'aaaaaaa'])('a leader that forgets a lost node copies nothing: %s', (zones) => {
  const model = modelOf(zones);
  model.conditions = lost(6);
  const { replicas } = model.settle();
  model.conditions = dead(6);
  expect(model.settle()).toMatchObject({ replicas, copies: 0 });
});

test('nor does it found a copyset with that node', () => {
  const model = modelOf('aaaaa');
  model.conditions = lost(5);
  model.settle();
  model.join(nodeIn('a', 6));
  model.settle();
  model.conditions = dead(5);
  expect([model.settle().copies, copysetsOf(model)]).toEqual([0, '']);
});

test('tablets wait for a node that restarts while they move into its copyset', () => {
  const [undisturbed, model] = [modelOf('aaaaaa', 5), modelOf('aaaaaa', 5)];
  for (const each of [undisturbed, model]) {
    each.step();
    each.confirm();
  }
  model.conditions = dead(6);
  const meanwhile = model.settle().copies;
  model.conditions = {};
  expect(meanwhile + model.settle().copies).toBeLessThanOrEqual(undisturbed.settle().copies + 2);
});

test('the copysets are stored once, also where addresses span zones', () => {
  const model = new Model('dcbbaccbabc', 11, 12, 2);
  for (const [at, host] of [...'11100110011'].entries()) model.join({ ...model.node(at + 1), host });
  model.wish({ type: 'setPreferredZone', zone: 'a', fallbacks: ['b'] });
  model.conditions = lost(6);
  model.state = { ...model.state, cluster: { ...(model.state.cluster as ClusterRecord), copysets: [] } };
  model.step();
  expect(model.plan().cluster).toBeUndefined();
});

test('the replacement of a living node changes no other copyset', () => {
  const model = modelOf('abc'.repeat(4));
  model.join(nodeIn('b', 13));
  model.step();
  model.remove(5);
  model.settle();
  expect(copysetsOf(model)).toBe('1,2,3 4,6,13 7,8,9 10,11,12');
  expect(peersOf(model)).toEqual(Array(12).fill(2));
});

test('the rest of a copyset that has become too small joins others', () => {
  const model = modelOf('aaaaaaaaa');
  model.remove(1);
  model.settle();
  expect([copysetsOf(model), peersOf(model)]).toEqual(['2,4,5,6 3,7,8,9', Array(8).fill(3)]);
});

test('a further node in one zone makes no other node fuller', () => {
  expect(Math.max(...modelOf('abcabcabca', 9).settle().replicas)).toBe(12);
});

test('each copyset has the preferred zone', () => {
  const model = modelOf('abcabdabcabd');
  model.wish({ type: 'setPreferredZone', zone: 'd' });
  model.settle();
  expect(model.state.cluster?.copysets).toHaveLength(2);
  expect(new Set(model.tablets.map((tablet) => model.node(nodesOf(tablet)[0] as number).zone))).toEqual(new Set('d'));
});

test('a full node gives a replica to another copyset, and nothing brings it back', () => {
  const model = modelOf('aaaaaa');
  const isFull = (node: number): boolean =>
    node === 1 && model.tablets.filter((t) => nodesOf(t).includes(1)).length > 11;
  const sizes = { tablets: new Map(model.tablets.map(({ id }) => [id, GB])), free: new Map([[1, 0]]) };
  model.conditions = { isFit: (node) => !isFull(node), isFull, staysFull: isFull, sizes };
  expect(model.settle().replicas[0]).toBe(11);
});

test('the processes of a machine keep to their lanes within its copyset', () => {
  const model = new Model('aaaaaa', 3, 48);
  for (let machine = 1; machine <= 6; machine++) model.addProcess(machine);
  expect([new Set(model.settle().replicas), peersOf(model)]).toEqual([new Set([12]), Array(12).fill(2)]);
});
