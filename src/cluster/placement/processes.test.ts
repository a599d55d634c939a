/** The planner on machines with several processes. planner.slow.test.ts tries random histories of them. */
import { expect, test } from 'vitest';
import { machineOf, numberOf } from '../machines.ts';
import { withLostReplica } from '../metadata/membership-changes.ts';
import { type ClusterRecord, type NodeRecord, TABLETS_MAX } from '../metadata/metadata.ts';
import { incoming, nodesOf } from '../metadata/tablet-record.ts';
import { misplacedTablets } from './balance.ts';
import { withInitialProcesses } from './forming.ts';
import { lost, Model } from './model.test-support.ts';
import { replicasWanted } from './replication-factor.ts';
import { placeTablet } from './spread.ts';
import { chooseVoters, electorOf, voterCount } from './voters.ts';

const GB = 1024 ** 3;

/** The machines are the nodes from 1 on, and have all tablets. Their further processes follow, machine by machine. */
function modelOf(processes: readonly number[], tablets = 12): Model {
  const model = new Model('a'.repeat(processes.length), processes.length, tablets);
  for (const [at, count] of processes.entries()) for (let more = 1; more < count; more++) model.addProcess(at + 1);
  return model;
}

function lanesOf(model: Model): number[][] {
  return model.tablets.map((tablet) => [...new Set(nodesOf(tablet).map((id) => numberOf(model.node(id))))]);
}

test.each([[[4]], [[3, 3]], [[4, 2, 2]], [[32, 1, 1]], [[2, 2, 2, 2]]])(
  'on %j processes a new tablet has one replica a machine, and every process leads as many',
  (processes) => {
    const model = modelOf(processes);
    const nodes = [...model.state.nodes.values()];
    const placed = Array.from({ length: 4 * nodes.length }, (_, number) => placeTablet(number, nodes, 3));
    const count = Math.min(3, processes.length);
    for (const ids of placed) expect(new Set(ids.map((id) => machineOf(model.node(id)))).size).toBe(count);
    expect(nodes.map(({ id }) => placed.filter(([leader]) => leader === id).length)).toEqual(nodes.map(() => 4));
    expect([replicasWanted(model.state, model.tablet()), misplacedTablets(model.state)]).toEqual([count, []]);
  },
);

test('new processes get whole lanes, with no copy in vain', () => {
  const model = modelOf([3, 3, 3], 36);
  const { replicas, leaders, copies } = model.settle();
  expect([new Set(replicas), new Set(leaders), copies]).toEqual([new Set([12]), new Set([4]), 72]);
  expect(lanesOf(model).filter((lanes) => lanes.length > 1)).toEqual([]);
});

test('when one machine after the other gets them, the lanes come about too', () => {
  const model = modelOf([1, 1, 1], 24);
  for (const machine of [1, 2, 3]) {
    model.addProcess(machine);
    model.settle();
  }
  expect([new Set(model.settle().replicas), lanesOf(model).flat().length]).toEqual([new Set([12]), 24]);
});

test('a machine with more processes than the others uses all of them', () => {
  const { replicas, leaders } = modelOf([4, 2, 2], 32).settle();
  expect([replicas, new Set(leaders)]).toEqual([[8, 16, 16, 8, 8, 8, 16, 16], new Set([4])]);
});

test('a lost process is healed on its machine, and the others keep their lanes', () => {
  const model = modelOf([2, 2, 2]);
  model.settle();
  model.conditions = lost(4);
  expect(model.settle()).toMatchObject({ replicas: [12, 6, 6, 0, 6, 6], copies: 6 });
});

test('the loss of one machine of four is healed, however many processes it had', () => {
  const model = modelOf([8, 1, 1, 1]);
  model.settle();
  model.conditions = lost(1, 5, 6, 7, 8, 9, 10, 11);
  expect(model.settle().replicas.slice(0, 5)).toEqual([0, 12, 12, 12, 0]);
});

test('the processes of a machine share its room', () => {
  const model = modelOf([1, 1], 8);
  model.join({ ...model.node(1), id: 3, host: 'host-3' });
  for (let more = 0; more < 3; more++) model.addProcess(3);
  const free = new Map([3, 4, 5, 6].map((node) => [node, 5 * GB]));
  model.conditions = { sizes: { tablets: new Map(model.tablets.map(({ id }) => [id, GB])), free } };
  expect(model.step().changes.flatMap(incoming)).toHaveLength(2);
});

test('a replica is not placed by hand beside another of its machine, nor beside one that is being rebuilt', () => {
  const model = modelOf([2, 1, 1]);
  const add = (): void => model.wish({ type: 'addReplica', tablet: 0, node: 4 });
  expect(add).toThrow('another process on the machine');
  model.report((state) => withLostReplica(state, 0, { node: 1, replica: 0 }));
  expect(add).toThrow('another process on the machine');
});

test('a first process takes its machine along, unless that is the only one', () => {
  const model = modelOf([2, 2, 1, 1]);
  model.remove(1);
  expect([...model.state.nodes.values()].filter(({ leaving }) => leaving).map(({ id }) => id)).toEqual([1, 5]);
  expect(() => modelOf([3]).remove(1)).toThrow('the only one');
});

test('a further process that a recovery has left with the only vote gives it to the first ones', () => {
  const nodes = [...modelOf([4, 1, 1]).state.nodes.values()];
  const sites = nodes.map((node: NodeRecord) => electorOf(node, true, () => false));
  const staying = sites.filter(({ isLeaving }) => !isLeaving);
  const chosen = chooseVoters({
    voters: sites.slice(-1),
    ready: staying,
    begun: [],
    staying,
    count: voterCount(nodes),
  });
  expect(chosen.map(({ id }) => id)).toEqual([1, 2, 3]);
});

test('the default number of tablets follows the processes, and a chosen one does not', () => {
  const countOf = (processes: number[], isChosen: boolean): number => {
    const cluster = { initialNodes: processes.length, tabletCount: 4 * processes.length } as ClusterRecord;
    return withInitialProcesses(cluster, modelOf(processes).state, isChosen).tabletCount;
  };
  expect([countOf([2, 2, 1], false), countOf([2, 2, 1], true)]).toEqual([20, 12]);
  expect(countOf(new Array(20).fill(32), false)).toBe(TABLETS_MAX / 2);
});
