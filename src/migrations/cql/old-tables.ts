/** What one version of the schema says about tables and views that may have the keys of 0.1 or 0.2. */
import type { Table, View } from '../../doors/cql/schema/model.ts';
import { mayBeByValue } from '../../doors/cql/schema/view-keys.ts';
import { hasDecimals } from '../../doors/cql/types/decimal-scales.ts';

export class OldTables {
  /** Spaces of tables and views whose keys may still hold decimals as they were spelled. */
  readonly spelled = new Set<number>();
  /** Tables that have slots left for decimal-sweep.ts. */
  readonly migrating: Table[] = [];
  /** Tables for key-sweep.ts, the most urgent first. The tablets know which of them are done. */
  readonly toSweep: Table[] = [];
  /** Whether schema-steps.ts has a step to take. */
  isStepDue = false;
  /** False where no command can meet an old key, so that none has to ask. */
  mayHoldUp = false;

  /** `table` is no view. `hasOldTypes`: its keyspace has a user type of 0.1. */
  add(table: Table, hasOldTypes: boolean): void {
    const isUnbegun = table.spelling === undefined && table.clustering.some(({ type }) => hasDecimals(type));
    const isMigrating = Boolean(table.unmigrated?.length);
    if (isMigrating) this.migrating.push(table);
    for (const { space } of isUnbegun || isMigrating ? [table, ...table.views] : []) this.spelled.add(space);
    for (const view of table.views) if (hasSpelledKeys(table, view)) this.spelled.add(view.space);
    this.isStepDue ||= isUnbegun || table.views.some((view) => isDueForReplacement(table, view));
    if (isToWalk(table) || hasOldTypes) {
      const at = this.toSweep.findLastIndex((other) => rankOf(other) <= rankOf(table));
      this.toSweep.splice(at + 1, 0, table);
    }
    this.mayHoldUp ||= this.spelled.size > 0 || table.hasOlderKeys;
  }
}

/** Whether key-sweep.ts has to look at its rows. */
export function isToWalk(table: Table): boolean {
  return table.hasOlderKeys || table.isRestored === true || mayLackEntries(table);
}

/** First come the tables that take no time, then those that commands wait for. */
function rankOf(table: Table): number {
  if (!isToWalk(table)) return 0;
  return table.hasOlderKeys ? 1 : 2;
}

/** Release 0.1 had no entries of partitions without rows in indexes on columns of the partition key. */
function mayLackEntries({ statics, indexes, byName }: Table): boolean {
  return statics.length > 0 && indexes.some(({ column }) => byName.get(column)?.kind === 'partition_key');
}

function hasSpelledKeys(base: Table, { clustering }: View): boolean {
  return clustering.some((column) => !column.isKeyedByValue && mayBeByValue(base, column.name));
}

/** Whether the next step in the replacement of a view with spelled keys can be taken. */
export function isDueForReplacement(base: Table, view: View): boolean {
  if (view.view.replaces !== undefined) return view.view.unbuilt.length === 0;
  return (
    !base.unmigrated?.length &&
    hasSpelledKeys(base, view) &&
    !base.views.some((other) => other.view.replaces === view.name)
  );
}
