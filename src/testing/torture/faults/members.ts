/** Orders of an operator: leadership handed over, a node added or removed, replicas moved, tablets split and merged. */
import type { TabletStatus } from '../../../admin/cluster-status.ts';
import { machineOf } from '../../../cluster/machines.ts';
import type { Fault } from '../fault.ts';
import { untilInPlace } from '../last-reads.ts';
import { removeNode, untilGroupsAreWhole } from '../sql-groups.ts';

/** Nodes that a run adds at most. */
const ADDED_MAX = 2;
const RESHAPE_WAIT = { timeout_ms: 3_000 };

export const transfer: Fault = async ({ cluster, key, node, say }) => {
  const target = node(0);
  if (key !== undefined && target.running) {
    say(`leadership of ${key} to ${target.name}`);
    // It may be refused while other faults are in force: an order that cannot be carried out is no defect.
    await cluster.transfer(key, target).catch((error: unknown) => say(`not handed over: ${String(error)}`));
  }
  return async () => undefined;
};

/** Other faults go on meanwhile, and may keep it from happening. */
export const reshape: Fault = async ({ cluster, disruption: { draw }, say }) => {
  const change = async (): Promise<string> => {
    const { tablets } = await cluster.status();
    const isMerge = tablets.length > 1 && draw % 3 === 0;
    const { id } = tablets[Math.floor(draw / 3) % (tablets.length - Number(isMerge))] as TabletStatus;
    if (isMerge) return `tablet ${id} merged into ${await cluster.merge(id, RESHAPE_WAIT)}`;
    return `tablet ${id} split into ${(await cluster.split(id, undefined, RESHAPE_WAIT)).join(' and ')}`;
  };
  const changed = change().then(say, (error: unknown) => say(`not split or merged: ${String(error)}`));
  return () => changed;
};

/** The first ones add a node; all of them move a replica of a tablet to a node that has none of it. */
export const move: Fault = async ({ cluster, disruption, added, say }) => {
  const { order, draw } = disruption;
  await untilInPlace(cluster);
  if (added < ADDED_MAX) say(`${(await cluster.addNode()).name} has joined`);
  const { tablets, nodes: members } = await cluster.status();
  const tablet = tablets[draw % tablets.length] as TabletStatus;
  const holders = members.filter(({ id }) => tablet.replicas.includes(id)).map(machineOf);
  const nodes = order.map((index) => cluster.nodes[index]).concat(cluster.nodes.slice(order.length));
  const to = nodes.findLast((node) => node !== undefined && !holders.includes(node.id));
  const from = nodes.find((node) => node !== undefined && holders.includes(node.id));
  if (to === undefined || from === undefined) return async () => undefined;
  say(`replica of tablet ${tablet.id} from ${from.name} to ${to.name}`);
  const find = async () => (await cluster.status()).tablets.find(({ id }) => id === tablet.id);
  // A cluster that has grown splits its tablets by itself.
  const unlessSplit = async (error: unknown): Promise<void> => {
    if ((await find()) !== undefined) throw error;
  };
  await cluster.changeReplicas(tablet.id, { add: to }).catch(unlessSplit);
  return async () => {
    // The balancer may have come first, and has taken another replica away then.
    if (((await find())?.replicas.length ?? 0) <= tablet.replicas.length) return;
    await cluster.changeReplicas(tablet.id, { remove: from }).catch(unlessSplit);
    say(`replica of tablet ${tablet.id} moved`);
  };
};

/** There are never fewer nodes than at the start: the first one adds a node before it removes one. */
export const remove: Fault = async ({ cluster, added, node, say }) => {
  await untilInPlace(cluster);
  if (added === 0) say(`${(await cluster.addNode()).name} has joined`);
  const victim = node(0);
  say(`${victim.name} is removed`);
  await removeNode(cluster, victim);
  return async () => {
    await untilInPlace(cluster);
    await untilGroupsAreWhole(cluster);
    say(`${victim.name} is gone, and all replicas are in place`);
  };
};
