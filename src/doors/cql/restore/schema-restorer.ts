/**
 * The schema in a restore. Tables and indexes get new key spaces, are filled while no record names them, and then appear
 * together: a keyspace is never seen half restored.
 */
import { createHash } from 'node:crypto';
import { FolkmootError } from '../../../base/errors.ts';
import { notEmpty, type SectionContent, type SectionRestorer } from '../../../cluster/backup/restore-steps.ts';
import type { CatalogRecords } from '../../../cluster/catalog/catalog.ts';
import { CATALOG_KEY_BYTES_MAX } from '../../../cluster/catalog/catalog-store.ts';
import { isValidName, NAME_LENGTH_MAX, removeKeyspace, sweepSpace } from '../schema/ddl-keyspaces.ts';
import { newSpace } from '../schema/ddl-tables.ts';
import { type KeyspaceRecord, keyspaceRecord, type TableRecord } from '../schema/records.ts';
import { userKeyspacesOf } from '../schema/schema-registry.ts';
import { SYSTEM_KEYSPACES } from '../schema/system/names.ts';
import { withKeyspace } from '../schema/view-filter.ts';
import { WRITE_ORDER, type WriteOrder } from '../schema/write-order.ts';

/** The new space for each of the backup's. */
export type Spaces = Readonly<Record<number, number>>;

export const SCHEMA_RESTORER: SectionRestorer = {
  reserve(records, content, isWhole): Spaces {
    const [other] = keyspaceNames(records.entries('keyspace/'));
    if (isWhole && other !== undefined) throw notEmpty(`the keyspace ${other}`);
    check(records, content);
    const owners = tablesIn(content).flatMap((table) => [table, ...table.indexes]);
    return Object.fromEntries(owners.map(({ space }) => [space, newSpace(records)]));
  },

  publish(records, content, spaces: Spaces, isWhole) {
    // Made by statements that were under way when the doors closed. Nobody could drop them now.
    if (isWhole) for (const name of keyspaceNames(records.entries('keyspace/'))) removeKeyspace(records, name);
    check(records, content);
    if (isWhole) for (const [key, order] of unnamedOrder(records, content)) records.put(key, order);
    for (const [key, record] of content) {
      if (key.startsWith('table/')) {
        const table = record as TableRecord;
        const indexes = table.indexes.map((index) => ({ ...index, space: spaces[index.space] }));
        records.put(key, { ...table, indexes, space: spaces[table.space], version: records.nextVersion });
      } else if (!key.startsWith('sweep/')) records.put(key, record);
    }
  },

  // The cluster's own sweeps go too: they name spaces of the tablets that were replaced, and would empty tables of the backup.
  copied: (records, content) => [...unnamedOrder(records, content), ...content],

  isDropped(records, content, spaces: Spaces) {
    const own = new Set(Object.values(spaces));
    if (own.size === 0) return keyspaceNames(content).some((name) => keyspaceRecord(records, name) === undefined);
    return !tablesIn(records.entries('table/')).some(({ space }) => own.has(space));
  },

  abandon(records, spaces: Spaces) {
    for (const space of Object.values(spaces)) sweepSpace(records, space);
  },
};

/** The order of writes, unless the backup names one. If it has keyspaces all the same, an earlier release has formed its cluster. */
function unnamedOrder(records: CatalogRecords, content: SectionContent): SectionContent {
  const order = keyspaceNames(content).length > 0 ? ('arrival' satisfies WriteOrder) : records.get(WRITE_ORDER);
  return order === undefined ? [] : [[WRITE_ORDER, order]];
}

/** Also throws for records that nodes of this version could not read. */
function check(records: CatalogRecords, content: SectionContent): void {
  for (const name of userKeyspacesOf(new Map(content)).keys()) {
    if (keyspaceRecord(records, name) === undefined && !SYSTEM_KEYSPACES.has(name)) continue;
    throw new FolkmootError(
      'BAD_REQUEST',
      `the cluster already has a keyspace ${name}`,
      'Restore it under another name with --as, or drop it first.',
    );
  }
}

export function tablesIn(content: SectionContent): TableRecord[] {
  return content.filter(([key]) => key.startsWith('table/')).map(([, record]) => record as TableRecord);
}

function keyspaceNames(content: SectionContent): string[] {
  return content.filter(([key]) => key.startsWith('keyspace/')).map(([, record]) => (record as KeyspaceRecord).name);
}

/** The records of one keyspace, under the name `as`. Its tables get new ids, since the originals may still be there. They
 * are complete when they appear: the background finds its work in their rows, so nothing is left to a command that may be interrupted. */
export function oneKeyspace(content: SectionContent, name: string, as: string): SectionContent {
  const names = keyspaceNames(content);
  if (!names.includes(name)) {
    throw new FolkmootError(
      'NOT_FOUND',
      `the backup has no keyspace ${name} at that time`,
      `It has ${names.join(', ') || 'none'}. Choose an earlier restore point with --time.`,
    );
  }
  if (!isValidName(as)) throw unusable(as, `Use up to ${NAME_LENGTH_MAX} letters, digits and underscores.`);
  if (SYSTEM_KEYSPACES.has(as.toLowerCase())) throw unusable(as, "It is the system's. Choose another with --as.");
  return content.flatMap(([key, record]) => {
    const [kind, keyspace, ...rest] = key.split('/');
    if (keyspace !== name || kind === 'sweep') return [];
    const own = kind === 'table' ? movedTable(record as TableRecord, as) : (record as object);
    const moved = [kind, as, ...rest].join('/');
    if (Buffer.byteLength(moved) > CATALOG_KEY_BYTES_MAX)
      throw unusable(as, 'Choose a shorter one: together with the name of one of its types it is too long.');
    return [[moved, { ...own, [kind === 'keyspace' ? 'name' : 'keyspace']: as }] as const];
  });
}

function unusable(name: string, cure: string): FolkmootError {
  return new FolkmootError('OPTION_INVALID', `"${name}" cannot name a keyspace`, cure);
}

function movedTable(table: TableRecord, keyspace: string): TableRecord {
  const renewed = (id: string): string =>
    createHash('sha256').update(`${keyspace}/${id}`).digest('hex').slice(0, id.length);
  const { id, view } = table;
  const moved = view && { ...withKeyspace(view, table.keyspace, keyspace), baseId: renewed(view.baseId) };
  return { ...table, id: renewed(id), ...(moved ? { view: moved } : { isRestored: true }) };
}
