/**
 * What the body of a function or block may leave in its session. It only says what is worth asking PostgreSQL after a
 * transaction, so it errs towards yes: strings count, which may be executed, and so does what may be no comment.
 */

export interface PossibleState {
  /** Settings with a dot in their name. PostgreSQL lists those of users nowhere, so they have to be asked for by name. */
  readonly customSettings: readonly string[];
  /** Settings that are in pg_settings. */
  readonly listedSettings: boolean;
  /** A setting whose name is computed. */
  readonly computedSetting: boolean;
  /** What cannot move to another connection: a lock, a temporary table, a role, a cursor, a link to another server. */
  readonly unmovable: boolean;
  /** A replication origin, which cannot move either. */
  readonly origin: boolean;
}

/** `PossibleState` as bits, which say what a backend is to be asked for. */
export const Leaves = {
  customSettings: 1,
  listedSettings: 2,
  settings: 3,
  unmovable: 4,
  origin: 8,
  /** Code that cannot be read may set anything. That is rare, so the backend is asked only before it changes hands. */
  unread: 1 << 16,
  /** Nobody can tell the names of the settings that it makes, and PostgreSQL does not list them. So the session is pinned. */
  unknownNames: 1 << 17,
  /** It executes a piece of SQL that it may be passed, so it sets unknown names for a caller that passes a column. */
  runsFragment: 1 << 18,
} as const;

/** The bits that mark the backend or pin the session at once. */
export const UNSEEN = Leaves.unread | Leaves.unknownNames;

/** No backend is asked for these. */
export const NEVER_DUE = UNSEEN | Leaves.runsFragment;

export function leavesOf({
  customSettings,
  computedSetting,
  listedSettings,
  unmovable,
  origin,
}: PossibleState): number {
  return (
    (customSettings.length > 0 || computedSetting ? Leaves.customSettings : 0) |
    (listedSettings ? Leaves.listedSettings : 0) |
    (unmovable ? Leaves.unmovable : 0) |
    (origin ? Leaves.origin : 0) |
    (computedSetting ? UNSEEN : 0)
  );
}

const UNMOVABLE =
  /\bpg_(?:try_)?advisory_lock|\b(?:create|into|replace|local|global)\s+temp(?:orary)?\b|\bpg_temp\b|\b(?:listen|prepare)\s|\bwith\s+hold\b|\bdblink_connect/i;
/** Where a statement can begin, unlike the SET of an UPDATE: also a string that is executed. */
const START = /^|[;$]|\b(?:begin|then|else|loop)\b|(?:\bexecute|\bselect|[(=,])\s*e?['"]/.source;
/** Also in the middle of an UPDATE: after a comment, or in a piece of a string. There a missing name says nothing. */
const POSSIBLE_START = /'|\*\/|--[^\n]{0,200}\n/.source;
const VERB = /\s*(?:re)?set\s+(?!\s|(?:local|constraints|transaction)\b(?!\.))(?:session\s+)?/.source;
const NAME = /("?\w+(?:"?\."?\w+)*(?![\w.%]))/.source;
const SET = new RegExp(`(?:${START})${VERB}${NAME}?|(?:${POSSIBLE_START})${VERB}${NAME}`, 'gi');
const SET_CONFIG = /\bset_config"?\s*\(\s*(?:'+([\w.]+)'+(?:::text)?\s*,)?/gi;
const UPDATE_SETTINGS = /\bupdate\s+(?:pg_catalog\.)?pg_settings\b|\bset_limit\s*\(/i;
const ORIGIN = /\bpg_replication_origin_session_setup\b/i;
/** A line that is all comment. With a quote in it, it may be the end of a string, and code may follow. */
const COMMENT_LINE = /^[ \t]*--[^\n\r'"$*]*$/gm;
/** Bounds the search for the end of a call. */
const ARGUMENT_CHARS_MAX = 2_000;

export function possibleStateOf(text: string): PossibleState {
  const body = text.replaceAll(COMMENT_LINE, '');
  const calls = [...body.matchAll(SET_CONFIG)].filter(({ index }) => !isLocal(body, body.indexOf('(', index)));
  const names = [...body.matchAll(SET), ...calls].map(
    ([, one, other]) => (one ?? other)?.replaceAll('"', '').toLowerCase() ?? '',
  );
  const listedSettings = names.some((name) => !name.includes('.')) || UPDATE_SETTINGS.test(body);
  const origin = ORIGIN.test(body);
  return {
    origin,
    customSettings: names.filter((name) => name.includes('.')),
    listedSettings,
    computedSetting: names.includes(''),
    // The role is one of those settings, and others may be beyond the rights of the session.
    unmovable: listedSettings || origin || UNMOVABLE.test(body),
  };
}

/** Whether a plain CREATE TABLE may make a temporary table under this search path. Few roles have a schema of their name. */
export function createsTemporary(searchPath: string): boolean {
  return /^\s*(?:"?\$user"?\s*,\s*)?"?pg_temp\b/i.test(searchPath);
}

/** Strings that could be passed to a function as the name of a setting. */
export function dottedNamesIn(body: string): string[] {
  return [...body.matchAll(/'(\w+(?:\.\w+)+)'/g)].map(([, name = '']) => name.toLowerCase());
}

/** Whether a statement or its parameters have a `set_config` that outlasts the transaction, also within a string. */
export function hasLastingSetConfig(text: string): boolean {
  return text.matchAll(SET_CONFIG).some(({ index }) => !isLocal(text, text.indexOf('(', index)));
}

/** Whether the last argument in the parentheses that open there is `true`. */
function isLocal(body: string, open: number): boolean {
  const call = body.slice(open, open + ARGUMENT_CHARS_MAX);
  let depth = 0;
  for (const { 0: mark, index } of call.matchAll(/[()]/g)) {
    depth += mark === '(' ? 1 : -1;
    if (depth === 0) return /(?:,|=>|:=)\s*true\s*$/i.test(call.slice(0, index));
  }
  return false;
}
