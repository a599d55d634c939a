/** `system.size_estimates` and `system.table_estimates`: each table's share in the ranges of the ring that this node owns. */

import { SLOT_COUNT } from '../../../../cluster/view.ts';
import type { Keyspace, Table } from '../model.ts';
import type { SystemRow } from './cells.ts';
import type { SystemContext } from './context.ts';
import { byName } from './schema-tables.ts';
import { lastTokenOf } from './tokens.ts';

export function isEstimateTable({ keyspace, name }: Table): boolean {
  return keyspace === 'system' && (name === 'size_estimates' || name === 'table_estimates');
}

export function* estimateRows(table: Table, keyspace: Keyspace, { view, sizeOf }: SystemContext): Iterable<SystemRow> {
  const rangeTypes = table.byName.has('range_type') ? ['local_primary', 'primary'] : ['primary'];
  const ranges = view.tablets
    .filter(({ replicas }) => replicas[0] === view.self)
    .map(({ slotFirst, slotLast }) => ({
      start: String(slotFirst === 0 ? -(2n ** 63n) : lastTokenOf(slotFirst - 1)),
      end: String(lastTokenOf(slotLast)),
      share: (slotLast - slotFirst + 1) / SLOT_COUNT,
    }))
    .sort((a, b) => (a.start < b.start ? -1 : 1));
  for (const described of [...keyspace.tables.values()].sort(byName)) {
    const size = sizeOf(described);
    if (size === undefined) continue;
    for (const rangeType of rangeTypes) {
      yield* ranges.map(({ start, end, share }) => ({
        keyspace_name: keyspace.name,
        table_name: described.name,
        range_type: rangeType,
        range_start: start,
        range_end: end,
        mean_partition_size: size.partitionBytes,
        partitions_count: Math.ceil(size.partitions * share),
      }));
    }
  }
}
