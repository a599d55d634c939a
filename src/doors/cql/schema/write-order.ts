/**
 * What decides between two writes of a cell: their time stamps, or the order in which they reach the leader. One setting for the cluster,
 * a record beside the schema. Clusters that an earlier release has formed have none until they are switched, and keep the order of arrival:
 * their clients' clocks have never mattered, and may be wrong.
 */
import type { Catalog, CatalogRecords } from '../../../cluster/catalog/catalog.ts';
import type { ClusterView } from '../../../cluster/view.ts';
import { CQL_SECTION } from './records.ts';

export const WRITE_ORDERS = ['timestamp', 'arrival'] as const;
export type WriteOrder = (typeof WRITE_ORDERS)[number];

/** Its name in `system_views.settings`, and the key of its record. */
export const WRITE_ORDER = 'write_order';

/** Clusters that were formed at this cluster version or later begin in the order of timestamps. */
const TIMESTAMPS_FORMED_VERSION = 3;

export function writeOrderOf(catalog: Pick<Catalog, 'section'>, view: ClusterView): WriteOrder {
  const stored = catalog.section(CQL_SECTION).records.get(WRITE_ORDER) as WriteOrder | undefined;
  return stored ?? (isFormedForTimestamps(view) ? 'timestamp' : 'arrival');
}

export function isFormedForTimestamps({ formedVersion = 0 }: ClusterView): boolean {
  return formedVersion >= TIMESTAMPS_FORMED_VERSION;
}

/** Writes the default of a new cluster down, so that a backup with keyspaces and without the record is known to be of an older one. */
export function recordTimestampOrder(records: CatalogRecords): void {
  if (records.get(WRITE_ORDER) === undefined) records.put(WRITE_ORDER, 'timestamp' satisfies WriteOrder);
}
