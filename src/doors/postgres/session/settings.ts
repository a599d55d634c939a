import { CLIENT_ADDRESS } from '../sql/own-settings.ts';
import { createsTemporary } from '../sql/session-state.ts';

/** They say who asks, how long it may take, and what is told of it. */
const WITHOUT_MEANING = new Set([
  'application_name',
  'client_min_messages',
  CLIENT_ADDRESS,
  'idle_in_transaction_session_timeout',
  'idle_session_timeout',
  'lock_timeout',
  'statement_timeout',
]);

/** Drivers connect with these. Every role may set them, and they do nothing to a backend that is idle. */
const OF_DRIVERS = new Set([
  'application_name',
  'client_encoding',
  'datestyle',
  'extra_float_digits',
  'intervalstyle',
  'timezone',
]);

/** A setting's place in the map. Its texts are there, in the key of the settings, and in that of `ofStatements`. */
const SETTING_BYTES = 80;
const TEXT_COPIES = 3;
/** Values up to this size are always read, since the gateway acts on some. */
const SHORT_BYTES = 256;
/** About how many of PostgreSQL's own settings take any text from a session. */
const LISTED_TEXTS = 16;

/** Stands for a value that is too large to keep. Only the session's backend has it, so the session has to stay there. */
const UNKEPT = '\0\0';

/**
 * What a session has set and a new one of the same role and database has not. Connections of a pool are given a session's settings when
 * they serve it, so equal settings are one object: comparing two sessions costs nothing.
 */
export class SessionSettings {
  /** Names as PostgreSQL spells them, in order of name. */
  readonly values: ReadonlyMap<string, string>;
  /** What `createsTemporary` says of their search path; null without one. */
  readonly createsTemporary: boolean | null;
  /** What they keep in memory. */
  readonly bytes: number;
  /** Some value is known only to the backend. */
  readonly hasUnkept: boolean;
  #ofStatements: SessionSettings | null = null;
  #ofDrivers: SessionSettings | null = null;

  private constructor(values: ReadonlyMap<string, string>) {
    const searchPath = values.get('search_path');
    this.values = values;
    this.bytes = values
      .entries()
      .reduce((sum, [name, value]) => sum + SETTING_BYTES + TEXT_COPIES * (name.length + value.length), 0);
    this.hasUnkept = values.values().some((value) => value === UNKEPT);
    this.createsTemporary = searchPath === undefined ? null : createsTemporary(searchPath);
  }

  static readonly none = new SessionSettings(new Map());
  static #known = new Map<string, WeakRef<SessionSettings>>([['[]', new WeakRef(SessionSettings.none)]]);
  /** A key has all the values in it, so it goes as soon as nobody has them. */
  static #collected = new FinalizationRegistry<string>((key) => {
    if (SessionSettings.#known.get(key)?.deref() === undefined) SessionSettings.#known.delete(key);
  });

  static of(values: Iterable<readonly [string, string]>): SessionSettings {
    const entries = [...values].sort(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
    const key = JSON.stringify(entries);
    const known = SessionSettings.#known.get(key)?.deref();
    if (known !== undefined) return known;
    const made = new SessionSettings(new Map(entries));
    SessionSettings.#known.set(key, new WeakRef(made));
    SessionSettings.#collected.register(made, key);
    return made;
  }

  /** Settings of the user's own making: they have a dot. */
  get customNames(): string[] {
    return [...this.values.keys()].filter((name) => name.includes('.'));
  }

  /** Those that may make a difference to what a statement means: all but some that surely do not. */
  get ofStatements(): SessionSettings {
    this.#ofStatements ??= SessionSettings.of(
      [...this.values].filter(([name]) => !WITHOUT_MEANING.has(name.toLowerCase())),
    );
    return this.#ofStatements;
  }

  /** Of start-up settings: those that a backend may have ahead of its next client, which mostly connects as the last one did. */
  get ofDrivers(): SessionSettings {
    this.#ofDrivers ??= SessionSettings.of([...this.values].filter(([name]) => OF_DRIVERS.has(name)));
    return this.#ofDrivers;
  }

  get(name: string): string | undefined {
    return this.values.get(name);
  }

  /** As `of`, but cheaper where nothing has changed. */
  changedTo(values: ReadonlyMap<string, string>): SessionSettings {
    const isSame =
      values.size === this.values.size && values.keys().every((name) => values.get(name) === this.get(name));
    return isSame ? this : SessionSettings.of(values);
  }

  /** These, and of `others` those that are not among them. */
  with(others: SessionSettings): SessionSettings {
    const names = new Set([...this.values.keys()].map((name) => name.toLowerCase()));
    const missing = [...others.values].filter(([name]) => !names.has(name.toLowerCase()));
    return missing.length === 0 ? this : SessionSettings.of([...this.values, ...missing]);
  }

  /** SQL that makes a session that has `before` one that has these. */
  changeFrom(before: SessionSettings): string {
    return this.statementsFrom(before).join('; ');
  }

  /** The statements of `changeFrom`. */
  statementsFrom(before: SessionSettings): string[] {
    const statements: string[] = [];
    for (const [name, value] of before.values) {
      const wanted = this.get(name) ?? BLANK;
      // A DateStyle that names only the style or only the order keeps the other part.
      const needsReset = wanted === BLANK || name.toLowerCase() === 'datestyle';
      if (needsReset && value !== wanted && value !== BLANK && name !== ROLE) statements.push(`RESET ${quoted(name)}`);
    }
    for (const [name, value] of this.values) {
      if (before.values.get(name) !== value && name !== ROLE && value !== UNKEPT) statements.push(setTo(name, value));
    }
    // The others are set with the rights of the user who has logged in.
    const role = this.get(ROLE);
    if (statements.length === 0 && role === before.get(ROLE)) return [];
    if (before.values.has(ROLE)) statements.unshift(`RESET ${ROLE}`);
    if (role !== undefined) statements.push(setTo(ROLE, role));
    return statements;
  }
}

/** SET ROLE. It is in no table, and RESET ALL leaves it alone. */
export const ROLE = 'role';

/**
 * The value of an empty placeholder, which is what a backend has for a name with a dot that no loaded library knows. A SET that
 * was undone leaves one too, so it must not reach a backend where an extension has that setting.
 */
export const BLANK = '\0';

const isPlaceholder = (name: string): string => `'NO_SHOW_ALL' = ANY (pg_catalog.pg_settings_get_flags(${name}))`;

/** NULL makes the placeholder without giving it a value. A loaded library may have reserved its prefix. */
function setBlank(name: string): string {
  const prefix = literal(name.slice(0, name.indexOf('.') + 1));
  return `SELECT pg_catalog.set_config(${literal(name)}, pg_catalog.left(value, 0), false)
    FROM pg_catalog.current_setting(${literal(name)}, true) value WHERE CASE WHEN value IS NULL
    THEN NOT EXISTS (SELECT FROM pg_catalog.pg_settings WHERE pg_catalog.starts_with(name, ${prefix}))
    ELSE value <> '' AND ${isPlaceholder(literal(name))} END`;
}

/** Settings that are lists of names: SET takes a text for one name, where `set_config` takes it for all. */
export const LISTS_OF_NAMES = new Set([
  'local_preload_libraries',
  'search_path',
  'session_preload_libraries',
  'shared_preload_libraries',
  'temp_tablespaces',
  'unix_socket_directories',
]);

/** A SET, which takes PostgreSQL less time than a SELECT, where it can say the same. */
function setTo(name: string, value: string): string {
  if (value === BLANK) return setBlank(name);
  if (LISTS_OF_NAMES.has(name.toLowerCase()) || !isAscii(name) || !isAscii(value))
    return `SELECT pg_catalog.set_config(${literal(name)}, ${literal(value)}, false)`;
  return `SET ${quoted(name)} TO ${literal(value)}`;
}

export function quoted(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/**
 * Takes from a connection what a session may have left there, seen or unseen, but for its prepared statements and advisory locks: with
 * these it is DISCARD ALL. What a function has set is in no statement that the gateway could have looked at.
 */
export const MAKE_CLEAN =
  'RESET ALL; SET SESSION AUTHORIZATION DEFAULT; CLOSE ALL; UNLISTEN *; DISCARD TEMP; DISCARD SEQUENCES';
export const UNLOCK_ALL = 'SELECT pg_catalog.pg_advisory_unlock_all()';
/** Its row is the only one without a column among those of a cleaning. */
export const FIND_PREPARED = 'SELECT FROM pg_catalog.pg_prepared_statement() WHERE from_sql LIMIT 1';
/** It needs a right that few roles have, so it is asked only where an origin may have been set up. */
export const HAS_ORIGIN = 'SET LOCAL role TO DEFAULT; SELECT pg_catalog.pg_replication_origin_session_is_setup()';

/** For the gateway's queries on a client's backend. Its default may be SERIALIZABLE, which a standby refuses. */
export function readCommitted(sql: string): string {
  return sql === '' ? '' : `SET TRANSACTION ISOLATION LEVEL READ COMMITTED; ${sql}`;
}

/**
 * Whether a connection has something that a session needs it for: 't' or an error. `roleOid`: of the role it began with.
 */
export function restQuery(user: string, roleOid: string, withSettings: boolean, dblinkSchema: string | null): string {
  const sources = [
    "pg_locks WHERE locktype = 'advisory' AND pid = pg_catalog.pg_backend_pid()",
    // Whatever is in a schema depends on it, and this has an index.
    "pg_depend WHERE refclassid = 'pg_catalog.pg_namespace'::pg_catalog.regclass AND refobjid = pg_catalog.pg_my_temp_schema()",
    'pg_cursors',
    "pg_prepared_statements WHERE from_sql OR NOT pg_catalog.starts_with(name, 'S_folkmoot_')",
    'pg_listening_channels()',
  ];
  // A function with its owner's rights may have set what the session could not set again elsewhere.
  const isBeyondRights =
    "source = 'session' AND context <> 'user' AND NOT pg_catalog.has_parameter_privilege(name, 'set')";
  if (withSettings) sources.push(`pg_settings WHERE ${isBeyondRights}`);
  // So may a role that the session has switched to.
  const isByRole = "source = 'session' AND context <> 'user'";
  const isOther = `session_user <> ${literal(user)} OR CASE WHEN ${isSwitched(roleOid)} THEN EXISTS (SELECT FROM pg_catalog.pg_settings WHERE ${isByRole}) ELSE false END`;
  const sql = `SELECT ${isOther} OR ${sources.map((source) => `EXISTS (SELECT FROM pg_catalog.${source})`).join(' OR ')}`;
  return dblinkSchema === null ? sql : `${sql}; ${failWithLinks(dblinkSchema)}`;
}

const isSwitched = (roleOid: string): string => `current_user <> pg_catalog.pg_get_userbyid(${roleOid})`;

/** dblink lists only its named connections; the one without a name shows by taking an empty command. */
function failWithLinks(schema: string): string {
  const run = (call: string): string => `EXECUTE pg_catalog.format('SELECT %I.${call}', ${literal(schema)})`;
  return `DO ${literal(`DECLARE names pg_catalog.text[]; BEGIN
      ${run('dblink_get_connections()')} INTO names;
      IF names IS NULL THEN ${run("dblink_exec('''', false)")}; END IF;
      RAISE 'this session keeps its connection for dblink';
    EXCEPTION WHEN connection_does_not_exist OR insufficient_privilege OR undefined_function THEN NULL; END`)}`;
}

/** What the session of a connection has set, by rows of `settingOf`, without placeholders. Of the values, about `bytes_max` are read. */
export function settingsQuery(roleOid: string, bytes_max: number): string {
  const value = 'pg_catalog.current_setting(name)';
  const isLarge = `pg_catalog.octet_length(${value}) > ${Math.max(SHORT_BYTES, Math.floor(bytes_max / LISTED_TEXTS))}`;
  let sql =
    `SELECT ${hex('name')}, ${hexUnless(isLarge, value)} FROM pg_catalog.pg_settings WHERE source = 'session'` +
    " AND name NOT IN ('transaction_isolation', 'transaction_read_only', 'transaction_deferrable', 'session_authorization', 'role')";
  sql += ` UNION ALL SELECT ${hex(literal(ROLE))}, ${hex(`pg_catalog.current_setting(${literal(ROLE)})`)} WHERE ${isSwitched(roleOid)}`;
  return sql;
}

/** As `settingsQuery`, for those of the names that are placeholders, which are in no table. */
export function customSettingsQuery(names: readonly string[], bytes_max: number): string {
  const value = 'pg_catalog.current_setting(name, true)';
  const bytes = `pg_catalog.octet_length(${value})`;
  const isLarge = `${bytes} > ${SHORT_BYTES} AND pg_catalog.sum(${bytes}) OVER () > ${bytes_max}`;
  return `SELECT ${hex('name')}, coalesce(nullif(${hexUnless(isLarge, value)}, ''), '00')
    FROM pg_catalog.unnest(ARRAY[${names.map(literal).join(', ')}]::pg_catalog.text[]) name WHERE ${isPlaceholder('name')}`;
}

/** A row of `settingsQuery`; null where there is no such setting. */
export function settingOf([name, value]: readonly (string | null)[]): [string, string] | null {
  if (typeof name !== 'string' || typeof value !== 'string') return null;
  return [Buffer.from(name, 'hex').toString(), Buffer.from(value, 'hex').toString()];
}

function hexUnless(isLarge: string, expression: string): string {
  return `CASE WHEN ${isLarge} THEN '${Buffer.from(UNKEPT).toString('hex')}' ELSE ${hex(expression)} END`;
}

/** In letters that are the same in every client_encoding. */
function hex(expression: string): string {
  return `pg_catalog.encode(pg_catalog.convert_to(${expression}, 'UTF8'), 'hex')`;
}

/**
 * Backslashes and quotes are doubled, so that it means the same whatever `standard_conforming_strings` is; and there are only letters that
 * are the same in every `client_encoding`.
 */
export function literal(value: string): string {
  if (!isAscii(value)) {
    return `pg_catalog.convert_from(pg_catalog.decode('${Buffer.from(value).toString('hex')}', 'hex'), 'UTF8')`;
  }
  const quoted = value.replaceAll("'", "''");
  return quoted.includes('\\') ? ` E'${quoted.replaceAll('\\', '\\\\')}'` : `'${quoted}'`;
}

export function isAscii(value: string): boolean {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are the ones that are meant
  return /^[\x00-\x7f]*$/.test(value);
}
