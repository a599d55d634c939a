/**
 * What the functions of a pool's database may leave in a session. To ask a backend for all that it has costs more than most
 * transactions do, so a session asks only for what its statements can reach (sql/call-graph.ts).
 *
 * The catalog is read when a client of any gateway defines a function, and once a second for those that functions define.
 */
import { fieldOf } from '../protocol/messages.ts';
import { CallGraph, wordsIn } from '../sql/call-graph.ts';
import { dottedNamesIn, leavesOf, type PossibleState, possibleStateOf } from '../sql/session-state.ts';
import { IS_USERS_FUNCTION } from '../sql/subscriptions.ts';
import { QUERY_RUNNERS } from '../sql/weak-commits.ts';
import type { PoolKind } from './kinds.ts';
import type { PoolContext } from './pool-context.ts';
import type { Rows, ServerConnection } from './server-connection.ts';

const EVERY_MS = 1_000;
const INSUFFICIENT_PRIVILEGE = '42501';
/** A function is known by the transaction that wrote it, so each is read once, also during a migration that makes thousands. */
const VERSIONS = `SELECT DISTINCT p.xmin::pg_catalog.text FROM pg_catalog.pg_proc p WHERE ${IS_USERS_FUNCTION}`;
const dependencies = (
  side: string,
  condition: string,
): string => `(SELECT pg_catalog.string_agg(DISTINCT ${side}objid::pg_catalog.text, ',')
  FROM pg_catalog.pg_depend WHERE ${side}classid = 'pg_catalog.pg_proc'::pg_catalog.regclass AND ${side}objid >= 16384 AND ${condition})`;
/** Two lists of oids: the functions that something depends on, and those of extensions. */
const USES = `SET LOCAL statement_timeout = 0; SELECT ${dependencies('ref', 'true')}, ${dependencies('', "deptype = 'e'")}`;
/** Even a quoted name can be that of a function. */
const DYNAMIC = new RegExp(`\\b(?:execute\\b|spi_|${QUERY_RUNNERS.join('|')})`, 'i');
/** Bodies come in pieces that fit a row, and overlap by more than any call takes. */
const PIECE_CHARS = 500_000;
const OVERLAP_CHARS = 4_000;

interface Routine extends PossibleState {
  readonly oid: string;
  readonly name: string;
  readonly words: readonly number[];
  readonly leaves: number;
  readonly isDynamic: boolean;
  readonly isTrigger: boolean;
  readonly dottedNames: readonly string[];
  /** Null but for a function of that extension. */
  readonly dblinkSchema: string | null;
}

export class FunctionSurvey {
  /** Another object after each change. */
  calls = new CallGraph([]);
  /** The settings with a dot that functions name. */
  customSettings: readonly string[] = [];
  /** Finds the names of functions that compute the name of a setting; null when there are none. */
  blindSetters: RegExp | null = null;
  /** Where the extension is; null without it. */
  dblinkSchema: string | null = null;
  readonly #host: PoolContext;
  #byVersion = new Map<string, readonly Routine[]>();
  /** When the last survey began. */
  #surveyedAt_ms = Number.NEGATIVE_INFINITY;
  #changingUntil_ms = 0;
  #running = 0;
  /** What `calls` was made from. */
  #source = '';
  readonly #kind: PoolKind;

  constructor(host: PoolContext, kind: PoolKind) {
    this.#kind = kind;
    this.#host = host;
  }

  /** Functions are known to have changed. */
  get isOutdated(): boolean {
    return this.#surveyedAt_ms < this.#changingUntil_ms;
  }

  /** In a busy pool, one session's survey does for all. */
  get isDue(): boolean {
    return this.isOutdated || this.#host.now_ms - this.#surveyedAt_ms >= (this.#running > 0 ? 2 : 1) * EVERY_MS;
  }

  /** Nothing short of closing a connection ends the links that a client may have opened on it. */
  get mayHaveLinks(): boolean {
    return this.dblinkSchema !== null || this.isOutdated;
  }

  /** For a while, since the change may not be committed yet, or not have reached a standby. */
  changed(): void {
    this.#changingUntil_ms = this.#host.now_ms + EVERY_MS;
  }

  /** The connection may be closed when `done` is called. */
  refresh(connection: ServerConnection, done: () => void): void {
    const { now_ms } = this.#host;
    this.#running += 1;
    const end = (error: Buffer | null): void => {
      this.#running -= 1;
      // Any other failure passes: a lost connection, or the statement_timeout of its last client.
      const isFinal = error === null || fieldOf(error, 0, error.length, 'C') === INSUFFICIENT_PRIVILEGE;
      if (isFinal) this.#surveyedAt_ms = Math.max(this.#surveyedAt_ms, now_ms);
      done();
    };
    const finish = (error: Buffer | null, byVersion: Map<string, readonly Routine[]>): void => {
      const adopt = (failure: Buffer | null, [uses]: Rows): void => {
        if (!connection.isClosed) this.#adopt(byVersion, uses);
        end(failure);
      };
      if (error !== null) end(error);
      else if ([...byVersion.values()].flat().some(({ leaves }) => leaves !== 0)) connection.work(USES, adopt);
      else adopt(null, []);
    };
    connection.work(VERSIONS, (error, rows) => {
      const versions = rows.map(([version]) => String(Number(version)));
      const byVersion = new Map(versions.map((version) => [version, this.#byVersion.get(version) ?? []]));
      const unread = versions.filter((version) => !this.#byVersion.has(version));
      if (error !== null || unread.length === 0) finish(error, byVersion);
      else connection.work(bodiesQuery(unread), (failure, bodies) => finish(failure, withRoutines(byVersion, bodies)));
    });
  }

  /** Without the row of `USES`, every function counts as attached. */
  #adopt(byVersion: Map<string, readonly Routine[]>, uses: Rows[number] | undefined): void {
    const source = JSON.stringify([[...byVersion.keys()].sort(), uses]);
    if (source === this.#source) return;
    this.#source = source;
    this.#byVersion = byVersion;
    const routines = [...byVersion.values()].flat();
    const setters = routines.filter(({ computedSetting }) => computedSetting);
    const names = routines.flatMap((each) => [...each.customSettings, ...(setters.length > 0 ? each.dottedNames : [])]);
    const [attached, ofExtensions] = uses?.map((oids) => new Set(oids?.split(','))) ?? [];
    this.calls = new CallGraph(
      routines.map((routine) => {
        const isOfExtension = ofExtensions?.has(routine.oid) ?? false;
        const isUsed = attached?.has(routine.oid) ?? true;
        // A user's trigger function is about to get its trigger, which no read fires.
        const isFired = routine.isTrigger && this.#kind === 'primary' && (isUsed || !isOfExtension);
        return { ...routine, isAttached: isUsed && !routine.isTrigger, isFired, isOfExtension };
      }),
    );
    this.customSettings = [...new Set(names)];
    this.blindSetters = callsOf(setters);
    this.dblinkSchema = routines.find(({ dblinkSchema }) => dblinkSchema !== null)?.dblinkSchema ?? null;
  }
}

function callsOf(routines: readonly Routine[]): RegExp | null {
  const words = routines.map(({ name }) => name.replaceAll(/\W/g, '.{1,4}'));
  return words.length === 0 ? null : new RegExp(`(?<!\\w)(?:${words.join('|')})"?\\s*\\(`, 'i');
}

/** In ASCII, which every client_encoding has. Functions in C have no body to read. */
function bodiesQuery(versions: readonly string[]): string {
  const ascii = (text: string): string =>
    `pg_catalog.regexp_replace(${text}, '[^ -~' || pg_catalog.chr(10) || ']', ' ', 'g')`;
  return `SET LOCAL statement_timeout = 0; SELECT p.xmin, ${ascii('p.proname::pg_catalog.text')}, ${ascii(`pg_catalog.substr(body, at, ${PIECE_CHARS + OVERLAP_CHARS})`)},
      CASE WHEN p.prosrc = 'dblink_get_connections' THEN pg_catalog.encode(pg_catalog.convert_to(n.nspname, 'UTF8'), 'hex') END,
      p.oid, p.prorettype = 'pg_catalog.trigger'::pg_catalog.regtype
    FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace,
      coalesce(pg_catalog.pg_get_function_sqlbody(p.oid), p.prosrc) body,
      pg_catalog.generate_series(1, pg_catalog.length(body), ${PIECE_CHARS}) at
    WHERE ${IS_USERS_FUNCTION} AND p.xmin::pg_catalog.text = ANY ('{${versions.join(',')}}')
      AND (p.probin IS NULL OR p.prosrc = 'dblink_get_connections')`;
}

function withRoutines(byVersion: Map<string, readonly Routine[]>, rows: Rows): Map<string, readonly Routine[]> {
  const found = new Map<string, Routine[]>();
  for (const [version, name, body, schema, oid, isTrigger] of rows) {
    const routines = found.get(version ?? '') ?? [];
    found.set(version ?? '', routines);
    const state = possibleStateOf(body ?? '');
    routines.push({
      ...state,
      oid: oid ?? '',
      words: wordsIn(body ?? ''),
      leaves: leavesOf(state),
      isDynamic: DYNAMIC.test(body ?? ''),
      isTrigger: isTrigger === 't',
      name: name ?? '',
      dottedNames: dottedNamesIn(body ?? ''),
      dblinkSchema: typeof schema === 'string' ? Buffer.from(schema, 'hex').toString() : null,
    });
  }
  return new Map([...byVersion, ...found]);
}
