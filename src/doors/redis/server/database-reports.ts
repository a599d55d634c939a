/** Size, limit and traffic of each database, for INFO, the metrics, the console and `doctor`. */
import type { DatabaseReport } from '../../../base/database-report.ts';
import { DATABASE_COUNT } from '../keys/databases.ts';
import type { DoorServices } from './connection-view.ts';

/** Of those that have a limit of their own, keys that are counted, or traffic. */
export function databaseReports({ configuration, executor, phase, statistics }: DoorServices): DatabaseReport[] {
  // A standby's keys change without passing through a door.
  const meter = phase.isReadOnly ? undefined : executor.meter;
  return Array.from({ length: DATABASE_COUNT }, (_, database): DatabaseReport => {
    const physical = executor.databases.physicalOf(database);
    const own = configuration.databaseEviction[database];
    const { bytes_max, name } = own ?? configuration.eviction;
    return {
      database,
      size_bytes: meter?.bytesOfDatabase(physical) ?? null,
      hasOwnLimit: own !== undefined,
      limit_bytes: bytes_max,
      policy: name,
      isFull: meter?.limitOfDatabase(physical).isExhausted ?? false,
      commands: statistics.commandsByDatabase[database] ?? 0,
      evictedKeys: statistics.evictedByDatabase[database] ?? 0,
    };
  }).filter(
    (each) => each.hasOwnLimit || each.size_bytes || each.commands > 0 || each.evictedKeys > 0 || isStuck(each),
  );
}

/** A limit below the size of an empty cluster refuses writes before there is any key. */
function isStuck({ database, isFull }: DatabaseReport): boolean {
  return database === 0 && isFull;
}
