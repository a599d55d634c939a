/** Code that may lower `synchronous_commit` where the gateway cannot refuse it. The patterns err towards yes. */

const NAMES_IT = /synchronous_commit/;
const COMPUTES_A_NAME = /\bset_config"?\s*\((?!\s*'[\w.]+'(?:::text)?\s*,)|\bupdate\s+(?:pg_catalog\.)?pg_settings\b/;
const BUILDS_A_SET = /['$;]\s*set\s+(?:local\s+|session\s+)?\w*(?:%|'\s*\|\|)/;
/** EXECUTE of a text that does not begin with a literal. */
const RUNS_ANY_SQL = /\bexecute\s+(?!\s|e?'|\$\w*\$|format\s*\(\s*(?:e?'|\$\w*\$)|(?:function|procedure|on)\b)/;

const SETS = [NAMES_IT, COMPUTES_A_NAME, BUILDS_A_SET].map(({ source }) => source).join('|');
const MAY_LOWER = new RegExp(`${SETS}|${RUNS_ANY_SQL.source}`, 'i');

export function mayLowerCommits(body: string): boolean {
  return MAY_LOWER.test(body);
}

const asLiteral = (pattern: string): string => `'${pattern.replaceAll('\\b', '\\y').replaceAll("'", "''")}'`;

/**
 * Gives a row if the database has such a function. Extensions assemble their statements in variables, and those that
 * set anything show it in their text. A SET clause of a function is harmless: it ends before the commit.
 */
export const FIND_LOWERING = `SELECT FROM pg_proc p, coalesce(pg_get_function_sqlbody(p.oid), p.prosrc) body
  WHERE p.oid >= 16384 AND p.probin IS NULL AND (body ~* ${asLiteral(SETS)} OR body ~* ${asLiteral(RUNS_ANY_SQL.source)}
    AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.deptype = 'e'))
  LIMIT 1`;
