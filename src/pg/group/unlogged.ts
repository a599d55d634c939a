/** The unlogged relations of a primary. Their contents are in no log, so any recovery, and any other server, has them empty. */
import type { Ask } from './ask-server.ts';

/** Gives those of `affected`, rows of pg_database, that have any. A closed database cannot be asked, but each such relation has an init fork. */
export const WITH_UNLOGGED = `SELECT datname FROM affected d WHERE EXISTS (SELECT FROM (
    SELECT 'base' UNION ALL
    SELECT format('pg_tblspc/%s/%s', oid, pg_ls_dir('pg_tblspc/' || oid, true, false)) FROM pg_tablespace
  ) folders (folder), pg_ls_dir(folder || '/' || d.oid, true, false) file
  WHERE folder ~ '^base|/PG_' AND right(file, 5) = '_init')`;

/** It looks at files. A SELECT would wait for locks, and could run the code of a table's owner with a superuser's rights. */
const FILLED = `SELECT relname FROM pg_class WHERE relpersistence = 'u' AND relkind = 'r'
  AND (pg_stat_file(pg_relation_filepath(oid), true)).size > 0 ORDER BY 1`;

export async function databasesWithUnlogged(ask: Ask): Promise<string[]> {
  const rows = await ask(`SET LOCAL jit = off; WITH affected AS (TABLE pg_database) ${WITH_UNLOGGED} ORDER BY 1`);
  return rows.map(([name]) => name ?? '');
}

/** As DATABASE.TABLE. A database that has unlogged relations and cannot be asked counts as filled. */
export async function filledUnloggedTables(ask: Ask): Promise<string[]> {
  const tables: string[] = [];
  for (const database of await databasesWithUnlogged(ask)) {
    const rows = await ask(FILLED, database).catch(() => [['*']]);
    tables.push(...rows.map(([name]) => `${database}.${name}`));
  }
  return tables;
}
