/** What tables of the system say of materialized views: what they are, how far they are built, and how far behind. */

import { firstTokenOf } from '../../types/token.ts';
import { isView, type Table, type View } from '../model.ts';
import type { SystemRow } from './cells.ts';
import { dashed, hostIdOf } from './cluster-tables.ts';
import type { SystemContext } from './context.ts';
import { byName, keyspacesOf, tableRow } from './schema-tables.ts';

export function viewRows(table: Table): SystemRow[] {
  if (table.view === null) return [];
  const { base, baseId, hasAllColumns, where } = table.view;
  return [
    {
      ...tableRow(table),
      view_name: table.name,
      base_table_id: dashed(baseId),
      base_table_name: base,
      include_all_columns: hasAllColumns,
      where_clause: where,
    },
  ];
}

function viewsIn({ schema }: SystemContext): View[] {
  return [...keyspacesOf(schema, false, undefined)].flatMap(({ tables }) =>
    [...tables.values()].filter(isView).sort(byName),
  );
}

export function* builtViewRows(context: SystemContext): Iterable<SystemRow> {
  for (const { keyspace, name, view } of viewsIn(context)) {
    if (view.unbuilt.length === 0) yield { keyspace_name: keyspace, view_name: name, status_replicated: true };
  }
}

/** A row for each range of the base's tokens that is still to be done. */
export function* viewBuildRows(context: SystemContext): Iterable<SystemRow> {
  for (const { keyspace, name, view } of viewsIn(context)) {
    for (const [first, last] of view.unbuilt) {
      yield {
        keyspace_name: keyspace,
        view_name: name,
        start_token: firstTokenOf(first),
        end_token: firstTokenOf(last + 1) - 1n,
      };
    }
  }
}

export function* viewStatusRows(context: SystemContext): Iterable<SystemRow> {
  for (const { keyspace, name, view } of viewsIn(context)) {
    const status = view.unbuilt.length === 0 ? 'SUCCESS' : 'STARTED';
    for (const host_id of context.view.nodes.map(hostIdOf).sort())
      yield { keyspace_name: keyspace, view_name: name, host_id, status };
  }
}

export function* viewBacklogRows({ viewBacklog }: SystemContext): Iterable<SystemRow> {
  for (const { source, target, behind_ms } of viewBacklog())
    yield { from_tablet: source, to_tablet: target, behind_ms };
}
