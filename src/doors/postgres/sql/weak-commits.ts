/**
 * Code that may lower `synchronous_commit` where the gateway cannot raise it (commit-level.ts), or hide the warning by which
 * PostgreSQL tells that a commit's wait was cancelled. The patterns err towards yes.
 */

const SHOWING = /(?:debug[1-5]?|log|info|notice|warning|default)/.source;
const SHOWING_LEVEL = new RegExp(`^${SHOWING}$`, 'i');
/** After the name, in SET or in `set_config`, where a bare word is a variable. */
const SHOWING_VALUE = `"?\\s*(?:=|to\\b)\\s*'*${SHOWING}\\b|'+(?:::text)?\\s*,\\s*'+${SHOWING}'+(?:::text)?\\s*,`;
const NAMES_IT = new RegExp(`synchronous_commit|client_min_messages(?!${SHOWING_VALUE})`);
const COMPUTES_A_NAME =
  /\bset_config"?\s*\((?!\s*'[\w.]+'(?:::text)?\s*,)|\bupdate\s+(?:only\s+)?(?:"?pg_catalog"?\.)?"?pg_settings\b/;
const BUILDS_A_SET = /['$;]\s*set\s+(?:local\s+|session\s+)?\w*(?:%|'\s*\|\|)/;
/** The SET of an UPDATE that is put together from pieces, as in PostGIS. No semicolon has come since the UPDATE began. */
const BUILDS_AN_UPDATE = /'update\s[^;]*\|\|\s*'\s+set\s/;

const LITERAL = /e?'[^']*(?:''[^']*)*'|\$\w*\$[^$]*(?:\$\d[^$]*)*\$\w*\$/.source;
/** Without %s. */
const QUOTING_FORMAT = /e?'[^'%]*(?:(?:''|%(?:\d\$)?[%IL])[^'%]*)*'|\$\w*\$[^$%]*(?:(?:\$\d|%[%IL])[^$%]*)*\$\w*\$/
  .source;
const ARGUMENTS = /[^()]*(?:\([^()]*\)[^()]*)*/.source;
const PIECE = `(?:${LITERAL}|quote_\\w+\\s*\\(${ARGUMENTS}\\)|format\\s*\\(\\s*(?:${QUOTING_FORMAT})\\s*(?:,${ARGUMENTS})?\\))`;
/** Whatever goes into it is quoted. */
const FIXED_TEXT = `${PIECE}(?:\\s*\\|\\|\\s*${PIECE})*\\s*(?:;|(?:into|using|loop)\\b)`;
/** PostgreSQL's own functions that run the query that they are given. */
export const QUERY_RUNNERS = ['query_to_xml', 'query_to_xml_and_xmlschema', 'ts_stat', 'ts_rewrite'];
const RUNS_ANY_SQL = `\\bexecute\\b\\s*(?!\\s|${FIXED_TEXT}|(?:function|procedure|on)\\b)|\\b(?:${QUERY_RUNNERS.join('|')})\\b`;

const NAMES_OR_COMPUTES = `${NAMES_IT.source}|${COMPUTES_A_NAME.source}`;
const MAY_LOWER = new RegExp(`${NAMES_OR_COMPUTES}|${BUILDS_A_SET.source}|${RUNS_ANY_SQL}`, 'i');

/** `level`: a value of `client_min_messages`. */
export const hidesWarnings = (level: string): boolean => !SHOWING_LEVEL.test(level);

export function mayLowerCommits(body: string): boolean {
  return MAY_LOWER.test(body);
}

/** Dollar quotes mean the same whatever the session has set. */
export const asLiteral = (pattern: string): string => `$pattern$${pattern.replaceAll('\\b', '\\y')}$pattern$`;

/** Catalogs with stored expressions: the table, their trees, and how they are shown. */
const EXPRESSIONS = [
  ['pg_rewrite', 'ev_qual, ev_action', 'pg_get_ruledef(oid)'],
  ['pg_attrdef', 'adbin', 'pg_get_expr(adbin, adrelid)'],
  ['pg_constraint', 'conbin', 'pg_get_constraintdef(oid)'],
  ['pg_policy', 'polqual, polwithcheck', 'concat(pg_get_expr(polqual, polrelid), pg_get_expr(polwithcheck, polrelid))'],
  ['pg_trigger', 'tgqual', 'pg_get_triggerdef(oid)'],
  ['pg_type', 'typdefaultbin', 'typdefault'],
  ['pg_proc', 'proargdefaults', 'pg_get_function_arguments(oid)'],
];
/** To show an expression locks its table, so only those are shown whose tree has one of these. */
const SUSPECTS = `(SELECT ':funcid (' || string_agg(oid::text, '|') || ') |:relid ' || 'pg_settings'::regclass::oid || ' '
  FROM pg_proc WHERE proname = ANY ('{set_config,${QUERY_RUNNERS.join(',')}}'))`;
/** Gives a row for each stored expression that may lower commits. */
export const LOWERING_EXPRESSIONS = EXPRESSIONS.map(
  ([table, trees, shown]) => `SELECT FROM ${table} WHERE oid >= 16384
    AND CASE WHEN concat(${trees}) ~ ${SUSPECTS} THEN ${shown} ~* ${asLiteral(MAY_LOWER.source)} END`,
).join(' UNION ALL ');

/**
 * An SQL condition on a function's `body` and `extname` (routines.ts). Extensions assemble their statements in variables, and those
 * that set anything show it in their text. A SET clause of a function is harmless: it ends before the commit.
 */
export const LOWERS_COMMITS = `CASE WHEN extname IS NULL THEN body ~* ${asLiteral(MAY_LOWER.source)}
  ELSE body ~* ${asLiteral(NAMES_OR_COMPUTES)}
    OR regexp_replace(body, ${asLiteral(BUILDS_AN_UPDATE.source)}, '', 'gi') ~* ${asLiteral(BUILDS_A_SET.source)} END`;
