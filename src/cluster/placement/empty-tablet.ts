import { replicaId } from '../../tablet/replica-id.ts';
import type { ClusterRecord, Metadata, TabletRecord } from '../metadata/metadata.ts';
import type { SlotSpan } from '../view.ts';
import { placeTablet } from './spread.ts';

/** One of the tablets that a cluster begins with. `number` counts them from 0, and the caller moves `nextTablet` on. */
export function emptyTablet({ cluster, nodes }: Metadata, number: number, slots: SlotSpan): TabletRecord {
  const { nextTablet, replicationFactor } = cluster as ClusterRecord;
  const staying = [...nodes.values()].filter(({ leaving }) => leaving !== true);
  const placed = placeTablet(number, staying, replicationFactor);
  const replicas = placed.map((node) => replicaId(node, 1));
  return {
    id: nextTablet + number,
    ...slots,
    founders: replicas,
    replicas,
    confirmed: replicas,
    generations: Object.fromEntries(placed.map((node) => [String(node), 1])),
  };
}
