/**
 * The one rule for where replicas, metadata voters and PostgreSQL servers go: as far apart as the nodes allow, by zone and then by
 * machine. Among equals the caller's order decides, which for replicas is disk space and then bytes (loads.ts).
 */
import { assert } from '../../base/assert.ts';
import { type NodeId, SLOT_COUNT } from '../view.ts';

export interface Location {
  readonly zone: string;
  /** Nodes with one address are on one machine. */
  readonly host: string;
}

export interface PlaceableNode extends Location {
  readonly id: NodeId;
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

/** Up to `count` of the candidates, to be `beside` those that stay. Of equally good ones the earlier is taken. */
export function spread<T extends Location>(
  candidates: readonly T[],
  count: number,
  beside: readonly Location[] = [],
): T[] {
  const left = [...candidates];
  const chosen: T[] = [];
  while (chosen.length < count && left.length > 0) {
    const taken = [...beside, ...chosen];
    const added = left.map((node) => closeness(node, taken));
    chosen.push(...left.splice(added.indexOf(Math.min(...added)), 1));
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
 * The nodes for tablet `number`, the preferred leader first. Leaders go round the ring; the others follow at a distance that
 * changes with every round, so that the load of a lost node falls on all others and not on one neighbour.
 */
export function placeTablet(number: number, nodes: readonly PlaceableNode[], replicas: number): NodeId[] {
  assert(nodes.length > 0, 'a tablet needs a node');
  const ring = [...nodes].sort((a, b) => a.id - b.id);
  const first = number % ring.length;
  const round = Math.floor(number / ring.length);
  const order: PlaceableNode[] = [ring[first] as PlaceableNode];
  const others = ring.length - 1;
  for (let i = 0; i < others; i++) {
    order.push(ring[(first + 1 + ((i + round) % others)) % ring.length] as PlaceableNode);
  }
  return spread(order, replicas).map((node) => node.id);
}

/** How many voters the metadata group wants with so many nodes: odd, at most five. */
export function metadataVoters(nodes: number): number {
  if (nodes >= 5) return 5;
  return Math.min(nodes, 3);
}

/** A few, so that leaders can be spread and moved. */
export const TABLETS_A_NODE = 4;

/** Tablets for a new cluster when nobody says how many. */
export function defaultTabletCount(nodes: number): number {
  return TABLETS_A_NODE * nodes;
}
