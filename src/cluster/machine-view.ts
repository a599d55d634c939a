/** The cluster for clients that know one address and port for each machine, as CQL drivers and sentinels do. */
import { byMachine, machineOf } from './machines.ts';
import type { ClusterView, NodeId } from './view.ts';

const machineViews = new WeakMap<ClusterView, ClusterView>();

/** Each machine is one node, which has the replicas of all its processes and is alive while any of them is. */
export function machineView(view: ClusterView): ClusterView {
  const known = machineViews.get(view) ?? (view.nodes.some(({ sibling }) => sibling) ? merged(view) : view);
  machineViews.set(view, known);
  return known;
}

function merged(view: ClusterView): ClusterView {
  const machines = byMachine(view.nodes);
  const machineIds = new Map(view.nodes.map((node) => [node.id, machineOf(node)]));
  const machine = (node: NodeId): NodeId => machineIds.get(node) ?? node;
  const all = (nodes: readonly NodeId[]): NodeId[] => [...new Set(nodes.map(machine))];
  const nodes = view.nodes
    .filter(({ sibling }) => sibling === undefined)
    .map((first) => {
      const processes = machines.get(first.id) ?? [];
      const [alive, connected] = [processes.some(({ alive }) => alive), processes.some(({ connected }) => connected)];
      return { ...first, alive, connected };
    });
  const tablets = view.tablets.map((tablet) => ({
    ...tablet,
    leader: machine(tablet.leader),
    replicas: all(tablet.replicas),
    rebuilding: all(tablet.rebuilding),
  }));
  return { ...view, self: machine(view.self), nodes, tablets };
}
