/**
 * What a new primary has to make up for. Autovacuum goes by counts of changed rows, which are in no WAL: a promoted or restored server
 * has none, or those of an earlier time as primary. ANALYZE renews the planner's statistics and estimates the dead rows anew, so
 * autovacuum finds those again. Nothing estimates the inserted rows, so the visibility map stands in for them.
 *
 * Each query gives the statements that are due in one database. `since`: when the server began to serve, in seconds of its own clock.
 */

/** Catalogs count only when they are large. Nothing is done that users have taken from autovacuum. */
const TABLES = `FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace,
    LATERAL (SELECT (pg_stat_file(pg_relation_filepath(c.oid), true)).size / 8192 AS pages) first_file
  WHERE relkind IN ('r', 'm') AND relpersistence <> 't' AND c.oid <> 'pg_statistic'::regclass
    AND pages > CASE WHEN c.oid >= 16384 THEN 0 ELSE 1000 END AND current_setting('autovacuum')::bool
    AND NOT EXISTS (SELECT FROM pg_options_to_table(reloptions)
      WHERE CASE WHEN option_name = 'autovacuum_enabled' THEN NOT option_value::bool END)`;
const FILE_PAGES_MAX = 131_072;

function notSince(work: 'analyze' | 'vacuum', since: number): string {
  return `greatest(pg_stat_get_last_${work}_time(c.oid), pg_stat_get_last_auto${work}_time(c.oid), '-infinity') < to_timestamp(${since})`;
}

/** The value of one of autovacuum's settings for the table. */
function setting(name: string): string {
  const own = `SELECT option_value FROM pg_options_to_table(reloptions) WHERE option_name = '${name}'`;
  return `coalesce((${own}), current_setting('${name}'))::float8`;
}

/** Those come first that have grown most since the planner last measured them. An empty one is left out, as the planner's guess is safer. */
export function dueAnalyses(since: number): string {
  return `SELECT format('ANALYZE (SKIP_LOCKED) %I.%I', nspname, relname) ${TABLES} AND ${notSince('analyze', since)}
    ORDER BY pages / (least(relpages, ${FILE_PAGES_MAX}) + 1.0) DESC`;
}

/** After the analyses, which count the pages that are all visible. Truncation would lock readers out. */
export function dueVacuums(since: number): string {
  const threshold = setting('autovacuum_vacuum_insert_threshold');
  return `SELECT format('VACUUM (SKIP_LOCKED, TRUNCATE false, PARALLEL 0) %I.%I', nspname, relname) ${TABLES}
    AND ${notSince('vacuum', since)} AND ${threshold} >= 0
    AND reltuples * (relpages - relallvisible) / greatest(relpages, 1)
      > ${threshold} + reltuples * ${setting('autovacuum_vacuum_insert_scale_factor')}
    ORDER BY relpages`;
}
