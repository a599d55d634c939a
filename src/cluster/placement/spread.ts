/**
 * The one rule for where replicas, metadata voters and PostgreSQL servers go: as far apart as the nodes allow, by zone and then by
 * machine. Among equals the caller's order decides, which for replicas is disk space and then bytes (loads.ts).
 *
 * Nodes that merely share an address may have a member each. The processes of one machine (machines.ts) never do.
 */

import { assert } from '../../base/assert.ts';
import { byMachine, hasSiblingAmong, machineOf, numberOf, type OnMachine } from '../machines.ts';
import { TABLETS_MAX } from '../metadata/metadata.ts';
import { type NodeId, SLOT_COUNT } from '../view.ts';

export interface Location extends OnMachine {
  readonly zone: string;
  /** Nodes with one address are on one machine. */
  readonly host: string;
}

/** More than the pairs that seven replicas have: no number of shared machines outweighs one shared zone. */
const ZONE_WEIGHT = 100;

/** How much `nodes` would fail together: the pairs that share a zone, then those that share a machine. */
export function crowding(nodes: readonly Location[]): number {
  return nodes.reduce((sum, node, at) => sum + closeness(node, nodes.slice(0, at)), 0);
}

/** What `node` adds to the crowding of `others`. */
export function closeness(node: Location, others: readonly Location[]): number {
  let sum = 0;
  for (const { zone, host } of others) sum += (zone === node.zone ? ZONE_WEIGHT : 0) + (host === node.host ? 1 : 0);
  return sum;
}

/** The least that a node of `zone` adds. */
export function zoneCloseness(zone: string, others: readonly Location[]): number {
  return others.reduce((sum, other) => sum + (other.zone === zone ? ZONE_WEIGHT : 0), 0);
}

/** Up to `count` of the candidates, to be `beside` those that stay, and no sibling of any. Of equally good ones the earlier is taken. */
export function spread<T extends Location>(
  candidates: readonly T[],
  count: number,
  beside: readonly Location[] = [],
): T[] {
  let left = candidates.filter((node) => !hasSiblingAmong(node, beside));
  const chosen: T[] = [];
  while (chosen.length < count && left.length > 0) {
    const taken = [...beside, ...chosen];
    const added = left.map((node) => closeness(node, taken));
    const best = left[added.indexOf(Math.min(...added))] as T;
    chosen.push(best);
    left = left.filter((node) => machineOf(node) !== machineOf(best));
  }
  return chosen;
}

/** The slots of tablet `number` of `count`, as even as integers allow; both ends inclusive. */
export function slotsOf(number: number, count: number): { slotFirst: number; slotLast: number } {
  assert(number >= 0 && number < count && count <= SLOT_COUNT, 'a tablet has at least one slot');
  const slotFirst = Math.floor((number * SLOT_COUNT) / count);
  const slotLast = Math.floor(((number + 1) * SLOT_COUNT) / count) - 1;
  return { slotFirst, slotLast };
}

/**
 * The nodes for tablet `number`, the preferred leader first. Leaders go round all processes. The other machines of the leader's copyset
 * follow at a distance that changes with every round, so that the load of a lost one falls on all of them and not on one neighbour.
 * Each takes part with its process in the leader's lane (lanes.ts).
 */
export function placeTablet(
  number: number,
  nodes: readonly Location[],
  replicas: number,
  copysets: readonly (readonly NodeId[])[] = [],
): NodeId[] {
  assert(nodes.length > 0, 'a tablet needs a node');
  const leaders = nodes.toSorted((a, b) => numberOf(a) - numberOf(b) || machineOf(a) - machineOf(b));
  const leader = leaders[number % leaders.length] as Location;
  const round = Math.floor(number / leaders.length) + numberOf(leader) - 1;
  const copyset = copysets.find((machines) => machines.includes(machineOf(leader)));
  const mates = leaders.filter((node) => copyset?.includes(machineOf(node)) ?? true);
  const ring = [...byMachine(mates).values()].map(
    (processes) =>
      (processes.find((node) => numberOf(node) === numberOf(leader)) ??
        processes[round % processes.length]) as Location,
  );
  const first = ring.indexOf(leader);
  const order = [leader];
  const others = ring.length - 1;
  for (let i = 0; i < others; i++) order.push(ring[(first + 1 + ((i + round) % others)) % ring.length] as Location);
  return spread(order, replicas).map((node) => node.id);
}

/** How many voters the metadata group wants with so many machines: odd, at most five. */
export function metadataVoters(machines: number): number {
  if (machines >= 5) return 5;
  return Math.min(machines, 3);
}

/** A few, so that leaders can be spread and moved. */
export const TABLETS_A_NODE = 4;

/** Tablets for a new cluster when nobody says how many. Half of all that it can have are left for splits. */
export function defaultTabletCount(nodes: number): number {
  return Math.min(TABLETS_A_NODE * nodes, TABLETS_MAX / 2);
}
