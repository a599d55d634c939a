/**
 * What a session has set. To read that from its backend, instead of following the statements, makes rollbacks, SET LOCAL and
 * functions right by themselves. PostgreSQL builds a row for each of its settings to answer that, so where all changes have
 * names (named-changes.ts), only those are read, and none that PostgreSQL reports by itself or that a SET has plainly stated.
 */
import { keptText } from '../../../base/kept-text.ts';
import { Mark } from '../pool/backend-marks.ts';
import type { Pool } from '../pool/pool.ts';
import type { Rows, ServerConnection } from '../pool/server-connection.ts';
import { fieldOf } from '../protocol/messages.ts';
import { keepsCommitsSafe, SYNCHRONOUS_COMMIT } from '../sql/commit-level.ts';
import { READ_ONLY_DEFAULT } from '../sql/read-only.ts';
import { Leaves } from '../sql/session-state.ts';
import type { Effects } from '../sql/statement-effects.ts';
import { NamedChanges, type NamedSettings } from './named-changes.ts';
import {
  BLANK,
  customSettingsQuery,
  LISTS_OF_NAMES,
  quoted,
  ROLE,
  readCommitted,
  type SessionSettings,
  settingOf,
  settingsQuery,
} from './settings.ts';

/** For a question that takes no time, on a machine that is busy. */
const TRIES = 50;

/** PostgreSQL spells all other names in lower case. */
const SPELLINGS = new Map(['DateStyle', 'IntervalStyle', 'TimeZone'].map((name) => [name.toLowerCase(), name]));

/** Only PostgreSQL's spelling of these will do: it quotes names and resolves them, and the gateway knows only some words for a level. */
const NOT_AS_STATED = new Set([...LISTS_OF_NAMES, 'default_text_search_config', SYNCHRONOUS_COMMIT]);

/** A name's head and its place in the set. */
const NAME_BYTES = 60;

type Done = (isRead: boolean) => void;

export class SettingsReader {
  /** As they were last read. */
  settings: SessionSettings;
  /** What the client has wanted when it connected. */
  readonly atStart: SessionSettings;
  readonly changes = new NamedChanges();
  readonly #pool: Pool;
  /** Names with a dot that the session may have set. */
  #custom: Set<string>;
  #customBytes = 0;
  /** There was no room for the name of a setting. */
  #hasUnkeptNames = false;
  readonly #bytes_max: number;
  #mayHaveLostStart = false;
  #hasNamedRole = false;

  constructor(atStart: SessionSettings, pool: Pool, bytes_max: number) {
    this.#bytes_max = bytes_max;
    this.settings = atStart;
    this.atStart = atStart;
    this.#pool = pool;
    this.#custom = new Set(atStart.customNames);
  }

  /** Otherwise it still has the rights with which its first settings were applied. */
  get mayHaveSwitchedRole(): boolean {
    return this.#hasNamedRole || this.settings.get(ROLE) !== undefined;
  }

  get keptBytes(): number {
    return this.settings.bytes + this.#customBytes;
  }

  /** Only the backend knows all of the settings, so the session has to stay there. */
  get hasUnkept(): boolean {
    return this.#hasUnkeptNames || this.settings.hasUnkept;
  }

  /** Settings that a session has stay, so at the limit it may only reset them. */
  hasRoomFor({ custom, commands }: Effects): boolean {
    if (this.keptBytes < this.#bytes_max && !this.hasUnkept) return true;
    const reset = new Set(commands.filter(({ kind }) => kind === 'reset').map(({ name }) => name));
    const setsNone = commands.every(({ kind, name }) => kind !== 'set' || !reset.has(name));
    return custom.every((name) => setsNone && reset.has(name) && this.#custom.has(name));
  }

  #keepName(name: string): void {
    if (this.#custom.has(name)) return;
    // The name may be a slice of its statement.
    this.#custom.add(Buffer.from(name).toString());
    this.#customBytes += NAME_BYTES + name.length;
  }

  note(effects: Effects): void {
    this.#hasNamedRole ||= effects.switchesRole;
    for (const name of effects.custom) {
      if (this.#customBytes < this.#bytes_max) this.#keepName(name);
      else this.#hasUnkeptNames ||= !this.#custom.has(name);
    }
    this.changes.note(effects);
  }

  /** A RESET is sent behind which the client's first settings cannot be set again at once (start-settings.ts). */
  mayHaveLostStart(): void {
    this.#mayHaveLostStart = true;
  }

  /** After a DISCARD ALL. */
  discard(): void {
    this.changes.take();
    this.settings = this.atStart;
    this.#custom = new Set(this.atStart.customNames);
    this.#customBytes = 0;
    this.#hasUnkeptNames = false;
  }

  /** `leaves`: bits of `Leaves`, for the settings that may have changed. */
  read(connection: ServerConnection, leaves: number, done: Done): void {
    this.#read(connection, (leaves & Leaves.listedSettings) !== 0, null, done);
  }

  /**
   * After statements that may have changed settings. `leaves`: bits of `Leaves`, for what their functions may have changed.
   * `done` may be called at once.
   */
  readChanged(connection: ServerConnection, leaves: number, done: Done): void {
    const named = this.changes.take();
    if (named !== null && !(leaves & Leaves.listedSettings) && this.#suffice(named, connection))
      this.#readNamed(connection, named, named.custom.length > 0 || (leaves & Leaves.customSettings) !== 0, done);
    else this.#read(connection, true, null, done);
  }

  #suffice({ reset }: NamedSettings, connection: ServerConnection): boolean {
    if (this.#mayHaveLostStart || connection.has(Mark.unreadSettings)) return false;
    // Hidden statements follow the RESET of a setting that the client has connected with.
    if (reset.some((name) => this.atStart.values.has(name))) return false;
    // SHOW answers in the client's encoding.
    return ['client_encoding', 'server_encoding'].every((name) => connection.reportedValues.get(name) === 'UTF8');
  }

  /** SHOW needs no plan and no snapshot. */
  #readNamed(
    connection: ServerConnection,
    { set, stated, reset, custom }: NamedSettings,
    withCustom: boolean,
    done: Done,
  ): void {
    const known = new Map(set.map((name) => [name, knownValueOf(name, stated, connection)]));
    const unknown = set.filter((name) => known.get(name) === undefined);
    const shown = unknown.map((name) => `SHOW ${quoted(name)}`).join('; ');
    const sql = withCustom ? readCommitted(`${shown}; ${this.#customQuery(connection)}`) : shown;
    const answered = (error: Buffer | null, rows: Rows): void => {
      const shownRows = rows.filter((row) => row.length === 1);
      const customRows = rows.slice(shownRows.length);
      const placeholders = customRows.map((row) => settingOf(row)?.[0]);
      // A name with a dot that is no placeholder is an extension's.
      const isWhole = shownRows.length === unknown.length && custom.every((name) => placeholders.includes(name));
      if (error !== null || !isWhole) {
        this.#read(connection, true, null, done);
        return;
      }
      const isChanged = (name: string): boolean => set.includes(name) || reset.includes(name);
      const values = new Map([...connection.settings.values].filter(([name]) => !isChanged(name.toLowerCase())));
      for (const [name, value] of known)
        values.set(SPELLINGS.get(name) ?? keptText(name), value ?? shownRows[unknown.indexOf(name)]?.[0] ?? '');
      this.#adopt(connection, values, customRows, null);
      done(true);
    };
    if (sql === '') answered(null, []);
    else connection.work(sql, answered);
  }

  /** Of values, which take three times their size once they are kept. So settings that grow bit by bit are refused before that. */
  get #readBytes_max(): number {
    return Math.floor(this.#bytes_max / 2);
  }

  #customQuery(connection: ServerConnection): string {
    const { customSettings, mentionedSettings } = this.#pool.functions;
    const mentioned = connection.has(Mark.unreadSettings) ? mentionedSettings : [];
    const names = [...new Set([...this.#custom, ...customSettings, ...mentioned])];
    return names.length === 0 ? '' : customSettingsQuery(names, this.#readBytes_max);
  }

  /** `timeout`: the session's statement_timeout, where it had to be taken away for this to end. */
  #read(connection: ServerConnection, withListed: boolean, timeout: string | null, done: Done): void {
    const custom = this.#customQuery(connection);
    const sql = withListed ? `${settingsQuery(connection.roleOid, this.#readBytes_max)}; ${custom}` : custom;
    connection.work(readCommitted(sql), (error, rows) => {
      if (error === null) this.#adopt(connection, new Map(withListed ? [] : connection.settings.values), rows, timeout);
      if (isCancelled(error, connection) && timeout === null) this.#liftTimeout(connection, TRIES, done);
      else done(error === null);
    });
  }

  #adopt(connection: ServerConnection, values: Map<string, string>, rows: Rows, timeout: string | null): void {
    for (const [name, value] of rows.map(settingOf).filter((setting) => setting !== null)) {
      // A name that another client has had here is blank.
      if (value === BLANK && !this.#custom.has(name)) continue;
      values.set(name, value);
      if (name.includes('.')) this.#keepName(name);
    }
    connection.settings = connection.settings.changedTo(values);
    // Lowered where the gateway could not see it: that is not to be carried on.
    if (!keepsCommitsSafe(values.get('synchronous_commit') ?? '')) values.delete('synchronous_commit');
    if (this.#pool.kind === 'read') values.delete(READ_ONLY_DEFAULT);
    if (timeout !== null) values.set('statement_timeout', timeout);
    // What is still reset is again as the client has wanted it when it connected. Placeholders are blank then, instead of gone.
    for (const name of this.#mayHaveLostStart ? this.atStart.customNames : [])
      if (values.get(name) === BLANK) values.delete(name);
    this.#mayHaveLostStart = false;
    this.settings = connection.settings.changedTo(values).with(this.atStart);
  }

  /** The gateway's questions take longer than the client wants its statements to. */
  #liftTimeout(connection: ServerConnection, tries: number, done: Done): void {
    const sql = "SELECT pg_catalog.current_setting('statement_timeout'); SET statement_timeout = 0";
    connection.work(readCommitted(sql), (error, rows) => {
      if (error === null) this.#read(connection, true, rows[0]?.[0] ?? '0', done);
      else if (isCancelled(error, connection) && tries > 0) this.#liftTimeout(connection, tries - 1, done);
      else done(false);
    });
  }
}

/** The value of a setting that the session has set, where that needs no question. */
function knownValueOf(
  name: string,
  stated: NamedSettings['stated'],
  { reportedValues }: ServerConnection,
): string | undefined {
  const reported = reportedValues.get(SPELLINGS.get(name) ?? name);
  if (reported !== undefined) return Buffer.from(reported, 'latin1').toString();
  const value = NOT_AS_STATED.has(name) ? undefined : stated.get(name);
  return value === undefined ? undefined : keptText(value);
}

/** As by a statement_timeout. */
function isCancelled(error: Buffer | null, { isClosed }: ServerConnection): boolean {
  return error !== null && !isClosed && fieldOf(error, 0, error.length, 'C') === '57014';
}
