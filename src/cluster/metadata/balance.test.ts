import { expect, test } from 'vitest';
import { NO_PORTS } from '../../base/ports.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { nodeOf, replicaId } from '../../tablet/replica-id.ts';
import { balanceStep, pinned } from './balance.ts';
import { beginRemoval } from './membership-changes.ts';
import type { ClusterRecord, NodeRecord, TabletRecord } from './metadata.ts';
import { placeTablet, slotsOf } from './placement.ts';
import { addMissingReplica } from './replication-factor.ts';

const nodeIn = (zone: string, id: number): NodeRecord => ({
  id,
  zone,
  redisId: '',
  name: '',
  host: '',
  ports: NO_PORTS,
  token: '',
});

/** One node for each letter of `zones`, and twelve tablets on the first `founders` of them. */
function clusterOf(zones: string, founders: number) {
  const nodes = [...zones].map((zone, index) => nodeIn(zone, index + 1));
  const tablets = new Map<number, TabletRecord>();
  for (let id = 0; id < 12; id++) {
    const replicas = placeTablet(id, nodes.slice(0, founders), 3).map((node) => replicaId(node, 1));
    tablets.set(id, { id, ...slotsOf(id, 12), founders: replicas, replicas, confirmed: replicas, generations: {} });
  }
  const cluster = { replicationFactor: 3 } as ClusterRecord;
  return { cluster, nodes: new Map(nodes.map((node) => [node.id, node])), tablets, removed: new Map() };
}

function balanced(state: ReturnType<typeof clusterOf>): { replicas: number[]; leaders: number[]; copies: number } {
  let copies = 0;
  const next = () => addMissingReplica(state, () => true) ?? balanceStep(state);
  for (let step = next(); step !== null; step = next()) {
    if (step.confirmed !== step.replicas) copies += 1;
    state.tablets.set(step.id, { ...step, confirmed: step.replicas });
  }
  const placed = [...state.tablets.values()].map(({ replicas }) => replicas.map(nodeOf));
  const ids = [...state.nodes.keys()];
  return {
    replicas: ids.map((id) => placed.filter((nodes) => nodes.includes(id)).length),
    leaders: ids.map((id) => placed.filter(([first]) => first === id).length),
    copies,
  };
}

test.each([
  ['an even cluster stays as it is', 'aaa', 3, [12, 12, 12], [4, 4, 4], 0],
  ['a fourth node gets its share, and nothing else is copied', 'aaaa', 3, [9, 9, 9, 9], [3, 3, 3, 3], 9],
  ['a node relieves only its own zone', 'abcc', 3, [12, 12, 6, 6], [3, 3, 3, 3], 6],
  ['a cluster that began alone reaches its replication factor', 'aaa', 1, [12, 12, 12], [4, 4, 4], 24],
  ['a node that came last to every tablet leads its share', 'aaa', 2, [12, 12, 12], [4, 4, 4], 12],
])('%s', (_what, zones, founders, replicas, leaders, copies) => {
  expect(balanced(clusterOf(zones, founders))).toEqual({ replicas, leaders, copies });
});

test('what an operator has placed stays until another node joins', () => {
  const state = clusterOf('aaaa', 3);
  for (const [id, tablet] of state.tablets) state.tablets.set(id, pinned(state, tablet));
  expect(balanceStep(state)).toBeNull();
  state.nodes.set(5, nodeIn('a', 5));
  expect(balanceStep(state)).not.toBeNull();
});

test('one replica moves at a time, and is not replaced again when the node that it leaves is removed', () => {
  const state = clusterOf('aaaaa', 3);
  const step = balanceStep(state) as TabletRecord;
  state.tablets.set(step.id, step);
  expect(balanceStep(state)).toBeNull();

  const written: Partial<TabletRecord>[] = [];
  const transaction = { put: (_key: string, value: Buffer) => void written.push(JSON.parse(String(value))) };
  const from = nodeOf(step.confirmed.find((replica) => !step.replicas.includes(replica)) ?? 0);
  beginRemoval(transaction as unknown as Transaction, state, from, () => true, [1, 2, 3]);
  expect(new Set(written.flatMap(({ replicas }) => replicas?.length ?? []))).toEqual(new Set([3]));
});
