/**
 * Which tablet to split or merge next, as a pure function. In order:
 *
 *  1. one that is too large, which among very many tablets means larger than `splitBytes`;
 *  2. one that has more requests than half of what a node should have;
 *  3. the widest, while there are too few for every node to lead some;
 *  4. two small and quiet neighbours, while there are more than enough without those that operators have split off.
 *
 * The thresholds of 4 are a quarter of those of 1 and 2, and it waits an hour, so that nothing is undone at once.
 */

import { membershipVersion } from '../metadata/membership-changes.ts';
import { type Metadata, TABLETS_MAX, type TabletRecord } from '../metadata/metadata.ts';
import { nodesOf } from '../metadata/tablet-record.ts';
import type { Sizes } from '../placement/loads.ts';
import { TABLETS_A_NODE } from '../placement/spread.ts';
import type { NodeId, TabletId } from '../view.ts';
import { isAtRest, isOnSameNodes, middleBoundary, type Reshape, splitSlot } from './records.ts';

export const SPLIT_BYTES = 1024 ** 3;
export const MERGE_AFTER_MS = 3_600_000;
/** Requests a second: about a quarter of a core. */
const SPLIT_RATE = 5_000;
const MERGE_PART = 1 / 4;
/** From so many tablets on they grow larger, so that the data uses up neither `TABLETS_MAX` nor the splits for load and for new nodes. */
const GROWING_FROM_TABLETS = TABLETS_MAX / 2;
const TABLETS_A_DOUBLING = TABLETS_MAX / 20;

export interface ReshapeConditions {
  readonly sizes: Sizes;
  readonly splitBytes: number;
  readonly mergeAfter_ms: number;
  readonly now_ms: number;
  /** False: tablets are split only between their sections. */
  readonly mayDivide?: boolean | undefined;
  readonly isFit: (node: NodeId) => boolean;
  /** It is sound, but is to lead nothing. */
  readonly isDrained: (node: NodeId) => boolean;
  /** An attempt has failed a short while ago. */
  readonly isResting: (tablet: TabletId) => boolean;
}

export function planReshape(state: Metadata, conditions: ReshapeConditions): Reshape | null {
  const { sizes, splitBytes, isFit, isDrained, isResting, mayDivide = true } = conditions;
  const tablets = [...state.tablets.values()];
  const mayChange = (tablet: TabletRecord): boolean =>
    isAtRest(tablet) && nodesOf(tablet).every((node) => isFit(node) || isDrained(node)) && !isResting(tablet.id);
  const bytesOf = ({ id }: TabletRecord): number => sizes.tablets.get(id) ?? 0;
  const rateOf = ({ id }: TabletRecord): number => sizes.loads?.get(id)?.rate ?? 0;
  const widthOf = ({ slotFirst, slotLast }: TabletRecord): number => slotLast - slotFirst;
  const hasCut = (tablet: TabletRecord): boolean => (mayDivide ? widthOf(tablet) > 0 : tablet.sections !== undefined);
  const cutOf = (tablet: TabletRecord, wanted?: number): number =>
    splitSlot(tablet, mayDivide ? wanted : middleBoundary(tablet));
  const divisible = tablets.length < TABLETS_MAX ? tablets.filter((each) => hasCut(each) && mayChange(each)) : [];

  const largest = greatest(divisible, bytesOf);
  if (largest !== undefined && bytesOf(largest) > splitBytes * growthAmong(tablets.length)) {
    return { sources: [largest.id], at: cutOf(largest), ...(mayDivide && { isTooLarge: true }) };
  }

  const busiest = greatest(divisible, rateOf);
  const nodeRate = tablets.reduce((sum, tablet) => sum + rateOf(tablet), 0) / state.nodes.size;
  if (busiest !== undefined && state.nodes.size > 1 && rateOf(busiest) > Math.max(SPLIT_RATE, nodeRate / 2)) {
    return { sources: [busiest.id], at: cutOf(busiest, sizes.loads?.get(busiest.id)?.medianSlot) };
  }

  const wanted = tabletsWanted(state);
  const widest = greatest(divisible, widthOf);
  if (widest !== undefined && tablets.length < wanted && state.cluster?.mergedByHandAt !== membershipVersion(state)) {
    return { sources: [widest.id], at: cutOf(widest) };
  }
  if (tablets.filter(({ isSplitByHand }) => isSplitByHand !== true).length <= wanted) return null;

  // The first tablets have no date, but are older than all successors.
  const formedBy_ms = Math.min(...tablets.flatMap(({ origin }) => origin?.at_ms ?? []));
  const isSettled = (tablet: TabletRecord): boolean =>
    mayChange(tablet) &&
    // A merge may move replicas, and a drained node is to get none.
    nodesOf(tablet).every(isFit) &&
    sizes.tablets.has(tablet.id) &&
    conditions.now_ms - (tablet.origin?.at_ms ?? formedBy_ms) >= conditions.mergeAfter_ms;
  const pairs = neighbours(tablets).filter(
    ([left, right]) =>
      right.isSplitByHand !== true &&
      isSettled(left) &&
      isSettled(right) &&
      bytesOf(left) + bytesOf(right) < splitBytes * MERGE_PART &&
      rateOf(left) + rateOf(right) < SPLIT_RATE * MERGE_PART,
  );
  // The narrowest, so that tablets stay alike; of equals, those whose replicas need not move.
  const pair = greatest(
    pairs,
    ([left, right]) => Number(isOnSameNodes(left, right)) / 2 - widthOf(left) - widthOf(right),
  );
  return pair === undefined ? null : { sources: [pair[0].id, pair[1].id] };
}

function growthAmong(tablets: number): number {
  return 2 ** (Math.max(0, tablets - GROWING_FROM_TABLETS) / TABLETS_A_DOUBLING);
}

/** Never fewer than the cluster was formed with; for each later node as many as the first ones had, up to a few. */
function tabletsWanted({ cluster, nodes }: Metadata): number {
  if (cluster === null) return 0;
  const initialNodes = cluster.initialProcesses ?? cluster.initialNodes;
  const tabletCount = cluster.ownTabletCount ?? cluster.tabletCount;
  const staying = [...nodes.values()].filter(({ leaving }) => leaving !== true).length;
  if (staying <= initialNodes) return tabletCount;
  return Math.max(tabletCount, staying * Math.min(TABLETS_A_NODE, Math.ceil(tabletCount / initialNodes)));
}

function neighbours(tablets: readonly TabletRecord[]): (readonly [TabletRecord, TabletRecord])[] {
  const ordered = tablets.toSorted((a, b) => a.slotFirst - b.slotFirst);
  return ordered.slice(1).map((right, i) => [ordered[i] as TabletRecord, right]);
}

/** The first of those that score highest. */
function greatest<T>(items: readonly T[], score: (item: T) => number): T | undefined {
  return items.reduce<T | undefined>(
    (best, item) => (best === undefined || score(item) > score(best) ? item : best),
    undefined,
  );
}
