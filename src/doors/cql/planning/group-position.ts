/** A page of groups or of merged partitions ends behind a row. Its stored key is made of its cells where they tell it, and else read with them. */
import type { PagePosition } from '../routing/paged-read.ts';
import type { RowRead } from '../rows/commands.ts';
import { clusteringKey, placeOfValues, rowKey, SPACE_BYTES } from '../rows/layout.ts';
import type { Wanted } from '../rows/projection.ts';
import type { Column, Table } from '../schema/model.ts';
import type { Cell } from '../types/composite.ts';
import type { NativeName } from '../types/data-type.ts';
import type { Selection } from './selection.ts';

/** A value of these types, like a composite one, may be read in other bytes than those that its token was made of. */
const SEVERAL_FORMS: ReadonlySet<NativeName> = new Set(['boolean', 'decimal', 'double', 'float', 'varint']);

function hasDerivableKeys({ isSystem, partitionKey, clustering }: Table): boolean {
  return (
    !isSystem &&
    partitionKey.every(({ type }) => type.kind === 'native' && !SEVERAL_FORMS.has(type.name)) &&
    // A key may be older than a field of a user type in it.
    clustering.every(({ type }) => type.kind === 'native')
  );
}

/** What `positionBehind` needs of a row. */
export function positionItems(table: Table): Wanted[] {
  const items = [...table.partitionKey, ...table.clustering].map((column): Wanted => ({ column, what: 'value' }));
  return hasDerivableKeys(table) ? items : [...items, { column: table.partitionKey[0] as Column, what: 'key' }];
}

/** What a system table has for a key: the row's number in place of the space, and its partition. */
export function systemKey(place: number, partition: string): Buffer {
  const key = Buffer.from(partition, 'latin1');
  key.writeUInt32BE(place, 0);
  return key;
}

/** It counts the partition's groups where other positions count rows. */
export function positionBehind(
  { table, selection }: { readonly table: Table; readonly selection: Selection },
  reads: readonly RowRead[],
  cells: readonly Cell[],
  partitionRows: number,
): PagePosition {
  const key = cells[selection.projection.wanted.findIndex(({ what }) => what === 'key')];
  if (key && table.isSystem)
    return { read: key.readUInt32BE(0), after: { row: key.latin1Slice(SPACE_BYTES), partitionRows } };
  const row = key ? key.latin1Slice() : derivedKey(table, (column) => cells[selection.placeOf(column)] ?? null);
  const read = reads.findIndex(
    ({ source }) => source.kind === 'tokens' || row.startsWith(source.partition?.slice(SPACE_BYTES) ?? ''),
  );
  return { read, after: { row, partitionRows } };
}

function derivedKey(table: Table, cellOf: (column: Column) => Cell): string {
  const { prefix } = placeOfValues(table, table.partitionKey.map(cellOf) as Buffer[]);
  const clustering = table.clustering.map(cellOf);
  return rowKey(prefix, clustering[0] === null ? null : clusteringKey(table, clustering)).slice(SPACE_BYTES);
}
