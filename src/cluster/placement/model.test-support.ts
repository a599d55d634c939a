/** The metadata and the states of its nodes, changed as the leaders of the metadata and of the tablets would. */

import { NO_PORTS } from '../../base/ports.ts';
import { replicaId } from '../../tablet/replica-id.ts';
import { NEWEST_VERSION } from '../cluster-version.ts';
import { byMachine, numberOf, processesOf } from '../machines.ts';
import { leavingNode, tabletOf } from '../metadata/membership-changes.ts';
import {
  type ClusterRecord,
  type Metadata,
  type NodeRecord,
  type TabletRecord,
  withNode,
  withTablets,
} from '../metadata/metadata.ts';
import { isConfirmed, nodesOf } from '../metadata/tablet-record.ts';
import type { Conditions } from './conditions.ts';
import { emptyTablets } from './empty-tablets.ts';
import { NO_SIZES, RESERVE_BYTES } from './loads.ts';
import { type Plan, planMoves } from './planner.ts';
import { slotsOf } from './spread.ts';
import { decide, repaired, type Wish } from './wishes.ts';

export const WELL: Conditions = {
  isAlive: () => true,
  isFit: () => true,
  isFull: () => false,
  staysFull: () => false,
  isGone: () => false,
  isLost: () => false,
  mayBalance: true,
  sizes: NO_SIZES,
  reserve_bytes: RESERVE_BYTES,
  isChanging: () => false,
};

export function lost(...nodes: number[]): Partial<Conditions> {
  const isDead = (node: number): boolean => nodes.includes(node);
  return { isAlive: (node) => !isDead(node), isFit: (node) => !isDead(node), isGone: isDead, isLost: isDead };
}

export function nodeIn(zone: string, id: number, host = `host-${id}`): NodeRecord {
  return { id, zone, redisId: '', name: `node-${id}`, host, ports: NO_PORTS, token: '' };
}

export class Model {
  state: Metadata;
  conditions: Partial<Conditions> = {};

  /** One node for each letter of `zones`, and the tablets on the first `founders` of them. */
  constructor(zones: string, founders: number, count = 12, replicationFactor = 3, version: number = NEWEST_VERSION) {
    const nodes = [...zones].map((zone, index) => nodeIn(zone, index + 1));
    const cluster = { replicationFactor, nextTablet: 0, version } as ClusterRecord;
    const byId = <T extends { id: number }>(records: readonly T[]) => new Map(records.map((each) => [each.id, each]));
    const founded = { cluster, nodes: byId(nodes.slice(0, founders)), tablets: new Map(), removed: new Map() };
    const spans = Array.from({ length: count }, (_, id) => slotsOf(id, count));
    this.state = { ...founded, tablets: byId(emptyTablets(founded, spans)) };
    this.state = { ...this.state, cluster: this.plan().cluster ?? cluster, nodes: byId(nodes) };
  }

  get tablets(): TabletRecord[] {
    return [...this.state.tablets.values()];
  }

  tablet(id = 0): TabletRecord {
    return tabletOf(this.state, id);
  }

  put(...records: readonly TabletRecord[]): void {
    this.state = withTablets(this.state, records);
  }

  /** At rest on these nodes. */
  place(id: number, nodes: readonly number[]): void {
    const replicas = nodes.map((node) => replicaId(node, 1));
    const generations = Object.fromEntries(nodes.map((node) => [node, 1]));
    this.put({ ...this.tablet(id), replicas, confirmed: replicas, generations });
  }

  join(node: NodeRecord): void {
    this.state = withNode(this.state, node);
  }

  node(id: number): NodeRecord {
    return this.state.nodes.get(id) as NodeRecord;
  }

  /** A further process joins `machine`, with the lowest free number. Returns its id. */
  addProcess(machine: number): number {
    const { nodes, removed } = this.state;
    const taken = processesOf([...nodes.values()], machine).map(numberOf);
    let number = 2;
    while (taken.includes(number)) number += 1;
    const id = nodes.size + removed.size + 1;
    const { zone, host } = this.node(machine);
    this.join({ ...nodeIn(zone, id, host), sibling: { machine, number } });
    return id;
  }

  plan(): Plan {
    return planMoves(this.state, { ...WELL, ...this.conditions });
  }

  step(): Plan {
    const plan = this.plan();
    this.state = withTablets({ ...this.state, cluster: plan.cluster ?? this.state.cluster }, plan.changes);
    return plan;
  }

  wish(wish: Wish, voters = [...byMachine(this.state.nodes.values()).keys()]): void {
    this.state = decide(this.state, wish, { ...WELL, ...this.conditions }, voters).state;
  }

  remove(node: number): void {
    this.wish({ type: 'removeNode', node });
  }

  report(change: (state: Metadata) => Metadata): void {
    this.state = repaired(change(this.state), { ...WELL, ...this.conditions }).state;
  }

  /** The leaders of these tablets have reached what is asked for. Nodes that nothing counts on any more are removed. */
  confirm(tablets = this.tablets): void {
    this.put(...tablets.map((tablet) => ({ ...tablet, confirmed: tablet.replicas })));
    for (;;) {
      const left = leavingNode(this.state, () => false);
      if (left === undefined) return;
      const nodes = new Map([...this.state.nodes].filter(([id]) => id !== left.id));
      this.state = {
        ...this.state,
        nodes,
        removed: new Map(this.state.removed).set(left.id, { ...left, peerPort: 0 }),
      };
    }
  }

  /** In a round all moves that were planned together are completed. */
  settle() {
    let copies = 0;
    let rounds = 0;
    for (; this.step().changes.length > 0 || !this.tablets.every(isConfirmed); rounds++) {
      if (rounds > 5_000) throw new Error('the moves do not end');
      for (const { replicas, confirmed } of this.tablets)
        copies += replicas.filter((replica) => !confirmed.includes(replica)).length;
      this.confirm(this.tablets.filter((tablet) => !isConfirmed(tablet)));
    }
    const placed = this.tablets.map(nodesOf);
    const ids = [...this.state.nodes.keys()];
    const replicas = ids.map((id) => placed.filter((nodes) => nodes.includes(id)).length);
    return { replicas, leaders: ids.map((id) => placed.filter(([first]) => first === id).length), copies, rounds };
  }
}
