/** The queries that read the functions of a database, and what follows from their rows (pool/function-survey.ts). */
import { type Callable, CallGraph, wordsIn } from './call-graph.ts';
import { leavesOfDynamicSql } from './dynamic-sql.ts';
import { CHANGES_ROLES } from './roles.ts';
import { dottedNamesIn, Leaves, leavesOf, type PossibleState, possibleStateOf } from './session-state.ts';
import type { Expressions } from './stored-expressions.ts';
import { IS_USERS_FUNCTION } from './subscriptions.ts';
import { LOWERS_COMMITS, QUERY_RUNNERS } from './weak-commits.ts';

/** Why the gateway may have to keep the report of a commit back, as bits. */
export const Risk = { lowersCommits: 1, changesRoles: 2, any: 3 } as const;

/** A function, or one piece of a long one. */
export interface Routine extends Callable, Pick<PossibleState, 'customSettings'> {
  readonly version: string;
  readonly risks: number;
  readonly dottedNames: readonly string[];
  /** Null but for a function of that extension. */
  readonly dblinkSchema: string | null;
}

export interface Findings {
  /** Another object after each change. */
  readonly calls: CallGraph;
  /** The settings with a dot that functions name. */
  readonly customSettings: readonly string[];
  /** Those that stored code may also read, or pass on as a name. Code that cannot be read may set any of them. */
  readonly mentionedSettings: readonly string[];
  /** Some function executes text that it composes or is given, which may be a PREPARE. */
  readonly runGivenText: boolean;
  /** Where the extension is; null without it. */
  readonly dblinkSchema: string | null;
}

/** Even a quoted name can be that of a function. */
const DYNAMIC = new RegExp(`\\b(?:execute\\b|spi_|${QUERY_RUNNERS.join('|')})`, 'i');
/** Bodies come in pieces that fit a row, and overlap by more than any call takes. */
const PIECE_CHARS = 500_000;
const OVERLAP_CHARS = 4_000;
const VERSIONS_IN_ROW_MAX = 16_384;

/** After this, nothing that a client has set or created changes the answers on its backend. A standby refuses SERIALIZABLE. */
export const NEUTRAL_SETTINGS = `SET TRANSACTION ISOLATION LEVEL READ COMMITTED; SET LOCAL statement_timeout = 0;
  SET LOCAL search_path = pg_catalog, pg_temp; SET LOCAL quote_all_identifiers = off; SET LOCAL jit = off`;

const MEMBERS = `pg_depend WHERE refclassid = 'pg_extension'::regclass AND classid = 'pg_proc'::regclass AND deptype = 'e'`;
/** Something depends on the function. A log-in trigger does not count, since no statement fires it. */
const IS_USED = `p.oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_proc'::regclass AND refobjid >= 16384
  AND (classid, objid) NOT IN (SELECT tableoid, oid FROM pg_event_trigger WHERE evtevent = 'login'))`;
/**
 * It begins with the oid, and changes with all that is read of a function. So a migration that makes thousands reads each once.
 * The length tells apart functions to which two groups have given the same numbers.
 */
const VERSION = `concat(p.oid, ' ', p.xmin, ' ', octet_length(p.prosrc), ${IS_USED}, p.oid IN (SELECT objid FROM ${MEMBERS}))`;

/** PostgreSQL calls it, and no statement does. */
const IS_CALLBACK = `(is_used OR prorettype = 'trigger'::regtype)`;

/** Each row has a list with commas. */
export const LIST_VERSIONS = `SELECT string_agg(${VERSION}, ',') FROM pg_proc p WHERE ${IS_USERS_FUNCTION}
  GROUP BY p.oid::int8 / ${VERSIONS_IN_ROW_MAX}`;

/** A row with the server's snapshot, and those of `LIST_VERSIONS` unless it equals `known`. That halves the cost of a migration. */
export const versionsQuery = (known: string): string => `SELECT pg_current_snapshot()::text, 0
  UNION ALL SELECT *, 1 FROM (${LIST_VERSIONS}) lists WHERE (SELECT pg_current_snapshot()::text <> '${known}') ORDER BY 2`;

/** Reads those functions as they are now, in ASCII, which every client_encoding has. Functions in C have no body to read. */
export function routinesQuery(versions: readonly string[]): string {
  const ascii = (text: string): string => `regexp_replace(${text}, '[^ -~' || chr(10) || ']', ' ', 'g')`;
  return `SELECT version, ${ascii('proname::text')}, ${ascii(`substr(body, at, ${PIECE_CHARS + OVERLAP_CHARS})`)},
      (SELECT encode(convert_to(nspname, 'UTF8'), 'hex') FROM pg_namespace WHERE oid = pronamespace AND prosrc = 'dblink_get_connections'),
      is_used, prorettype = 'trigger'::regtype, extname IS NOT NULL, at = 1 AND ${LOWERS_COMMITS}, at = 1 AND ${CHANGES_ROLES},
      prorettype = 'event_trigger'::regtype, probin IS NOT NULL AND provolatile = 'v' AND NOT ${IS_CALLBACK}
    FROM (SELECT *, ${VERSION} AS version, ${IS_USED} AS is_used, (SELECT lanname FROM pg_language WHERE oid = prolang),
        (SELECT extname FROM pg_extension WHERE oid = (SELECT refobjid FROM pg_depend
          WHERE classid = 'pg_proc'::regclass AND objid = p.oid AND deptype = 'e' LIMIT 1)),
        CASE WHEN probin IS NULL THEN coalesce(pg_get_function_sqlbody(oid), prosrc) ELSE '' END AS body
      FROM pg_proc p WHERE oid = ANY ('{${versions.map((version) => Number.parseInt(version, 10))}}') OFFSET 0) functions,
      generate_series(1, length(body) + 1, ${PIECE_CHARS}) at`;
}

export function routineOf([version, name, text, schema, ...flags]: readonly (string | null)[]): Routine {
  const [
    isUsed = false,
    isTrigger = false,
    isOfExtension = false,
    lowers,
    changesRoles,
    isEventTrigger,
    isVolatileInC,
  ] = flags.map((flag) => flag === 't');
  const body = text ?? '';
  const state = possibleStateOf(body);
  // An extension runs statements of its own making, and `changesRoles` is false for the extensions that are known to be harmless.
  const ofExtension = changesRoles ? Leaves.unread : 0;
  const hidden = (leavesOfDynamicSql(body) | (isVolatileInC ? Leaves.unread : 0)) & (isOfExtension ? ofExtension : ~0);
  return {
    kind: isEventTrigger ? 'eventTrigger' : 'function',
    customSettings: state.customSettings,
    version: version ?? '',
    name: name ?? '',
    words: wordsIn(body),
    leaves: leavesOf(state) | hidden,
    risks: (lowers ? Risk.lowersCommits : 0) | (changesRoles ? Risk.changesRoles : 0),
    isDynamic: DYNAMIC.test(body),
    isAttached: isUsed && !isTrigger,
    // A user's trigger function is about to get its trigger.
    isFired: isTrigger && (isUsed || !isOfExtension),
    isOfExtension,
    dottedNames: /current_setting|set_config|\bshow\b/i.test(body) || !isOfExtension ? dottedNamesIn(body) : [],
    dblinkSchema: typeof schema === 'string' ? Buffer.from(schema, 'hex').toString() : null,
  };
}

/** Sessions that may not write fire no trigger. */
export function findingsOf(
  routines: readonly Routine[],
  { relations, names }: Expressions,
  mayWrite: boolean,
): Findings {
  const functions = mayWrite ? routines : routines.map((routine) => ({ ...routine, isFired: false }));
  return {
    calls: new CallGraph([...functions, ...relations]),
    customSettings: [...new Set(routines.flatMap(({ customSettings }) => customSettings))],
    mentionedSettings: [...new Set([...names, ...routines.flatMap(({ dottedNames }) => dottedNames)])],
    runGivenText: routines.some(({ isDynamic }) => isDynamic),
    dblinkSchema: routines.findLast(({ dblinkSchema }) => dblinkSchema !== null)?.dblinkSchema ?? null,
  };
}
