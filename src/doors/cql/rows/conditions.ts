/** IF: conditions on rows of one partition, evaluated in the transaction of the write that they guard. */

import type { Transaction } from '../../../tablet/operation.ts';
import { rowLimit } from '../answer-limit.ts';
import type { Column } from '../schema/model.ts';
import { afterPrefix } from '../types/key-format.ts';
import type { Conditions, ElementPick, Predicate, RowCondition, RowMutation, RowPage } from './commands.ts';
import { ROW_AREA, rowKey } from './layout.ts';
import { loadRow, loadStatics } from './load-row.ts';
import { PageWriter } from './page-writer.ts';
import { holds } from './predicates.ts';
import { collectionsAmong } from './projection.ts';
import { isElementValue } from './row-value.ts';
import { NO_PICKS, RowView } from './row-view.ts';

const view = new RowView({ limit: rowLimit });
const page = new PageWriter();

/** Null when all conditions hold; else the rows as they are. */
export function unmetConditions(
  transaction: Transaction,
  conditions: Conditions,
  mutations: readonly RowMutation[],
): RowPage | null {
  const { rows, projection } = conditions;
  const predicates = rows.flatMap((row) => row.predicates);
  const looked = predicates.map(({ column }) => column);
  begin(transaction, conditions, looked, picksOf(predicates));
  if (rows.every((row) => isMet(transaction, row))) return null;
  begin(transaction, conditions, [...projection.wanted.map(({ column }) => column), ...looked], NO_PICKS);
  return currentRows(transaction, conditions, mutations);
}

function begin(
  transaction: Transaction,
  { table, partition }: Conditions,
  looked: readonly Column[],
  picks: readonly ElementPick[],
): void {
  view.begin(table, transaction.now_ms, collectionsAmong(looked));
  view.picks = picks;
  view.enterPartition(partition);
  if (table.statics.length > 0) loadStatics(transaction, view);
}

/** The maps of which the predicates ask for single entries only. */
function picksOf(predicates: readonly Predicate[]): ElementPick[] {
  const ofMaps = predicates.filter(({ column }) => column.type.kind === 'map');
  return [...Map.groupBy(ofMaps, ({ column }) => column.id).values()]
    .filter((own) => own.every(({ element }) => element !== null))
    .map((own) => ({ column: (own[0] as Predicate).column, keys: own.map(({ element }) => element as Buffer) }));
}

function isMet(transaction: Transaction, { clustering, existence, predicates }: RowCondition): boolean {
  const exists = enter(transaction, clustering);
  if (existence !== null && exists !== (existence === 'exists')) return false;
  for (const predicate of predicates) if (!holds(view, predicate)) return false;
  return true;
}

/** Whether there is such a row; the static row for null. */
function enter(transaction: Transaction, clustering: string | null): boolean {
  if (clustering === null) {
    view.enterStaticOnly(rowKey(view.partition, null));
    return view.hasStatics;
  }
  loadRow(transaction, view, rowKey(view.partition, clustering));
  return view.exists;
}

/** As Cassandra chooses them: the rows that are named, or else the partition's first; without any, the static columns. */
function currentRows(
  transaction: Transaction,
  { rows, projection }: Conditions,
  mutations: readonly RowMutation[],
): RowPage {
  page.begin();
  const shown = new Set<string>();
  for (const { clustering } of [...rows].sort(byClustering)) {
    if (clustering === null || shown.has(clustering)) continue;
    shown.add(clustering);
    if (enter(transaction, clustering)) view.write(projection, page);
  }
  if (shown.size === 0 && enterFirst(transaction)) view.write(projection, page);
  if (page.rowCount === 0 && enter(transaction, null) && showsStatics(rows, mutations)) view.write(projection, page);
  return page.take(null, false);
}

/** If one that the statement is about has a value. A change of any is about all. */
function showsStatics(rows: readonly RowCondition[], mutations: readonly RowMutation[]): boolean {
  const changesStatics = mutations.some(({ changes }) =>
    changes.some((change) =>
      change.kind === 'upsert' ? change.clustering === null : change.kind === 'deletePartition',
    ),
  );
  if (changesStatics) return true;
  return rows.some(({ predicates }) =>
    predicates.some(({ column }) => column.kind === 'static' && view.value(column) !== null),
  );
}

/** More rows that have expired are not looked at for a row to show. */
const ROWS_LOOKED_AT = 100;

function enterFirst(transaction: Transaction): boolean {
  const rows: string[] = [];
  const start = view.partition + ROW_AREA;
  transaction.scan(start, afterPrefix(start), false, (key, value) => {
    if (!isElementValue(value)) rows.push(key.slice(0, -1));
    return rows.length < ROWS_LOOKED_AT;
  });
  return rows.some((key) => loadRow(transaction, view, key) && view.exists);
}

function byClustering(a: RowCondition, b: RowCondition): number {
  const left = a.clustering ?? '';
  const right = b.clustering ?? '';
  if (left === right) return 0;
  return left < right ? -1 : 1;
}
