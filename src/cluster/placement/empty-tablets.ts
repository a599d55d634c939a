import { replicaId } from '../../tablet/replica-id.ts';
import type { ClusterRecord, Metadata, TabletRecord } from '../metadata/metadata.ts';
import type { SlotSpan } from '../view.ts';
import { sitesOf } from './conditions.ts';
import { copysetsOf } from './copysets.ts';
import { placeTablet } from './spread.ts';

const ALL_WELL = { isAlive: () => true, isGone: () => false, isLost: () => false };

/** The tablets that a cluster begins with. The caller moves `nextTablet` on. */
export function emptyTablets(state: Metadata, spans: readonly SlotSpan[]): TabletRecord[] {
  const { nextTablet, replicationFactor } = state.cluster as ClusterRecord;
  const staying = [...sitesOf(state, ALL_WELL).values()].filter(({ isLeaving }) => !isLeaving);
  const copysets = copysetsOf(state.cluster, staying);
  return spans.map(({ slotFirst, slotLast }, number) => {
    const placed = placeTablet(number, staying, replicationFactor, copysets);
    const replicas = placed.map((node) => replicaId(node, 1));
    return {
      id: nextTablet + number,
      slotFirst,
      slotLast,
      founders: replicas,
      replicas,
      confirmed: replicas,
      generations: Object.fromEntries(placed.map((node) => [String(node), 1])),
    };
  });
}
