/**
 * Statements that clients have prepared. Each client's Parse is one in PostgreSQL, too: what a text means depends on the settings, the
 * tables and the moment, and a client has to be told the truth of now.
 *
 * What PostgreSQL has found at that Parse is kept: the types of the parameters, by which the client sends its values, and the shape of
 * the rows, by which it reads them. Both are the client's until it prepares anew, on whichever connection the statement has to be made.
 *
 * On those other connections one statement serves all sessions for which it is surely the same. They have a `Meaning` in common: text,
 * types, shape and settings. And it was made there after each of them was told of its own, so it has seen every table and function that
 * theirs has seen: PostgreSQL itself does not look again when a name leads to a new table that comes before the old one in the search path.
 */

import { unpooled } from '../../../base/slab.ts';
import { statementsOf } from '../../../postgres-rules/tokens.ts';
import { bytesOfEffects, type Effects } from '../sql/statement-effects.ts';
import type { SessionSettings } from './settings.ts';

/** What PostgreSQL has said of a statement. */
export interface Described {
  /** Count and types of the parameters, as in a Parse; null until known. */
  types: Buffer | null;
  /** Names and types of the columns; empty for none, null until known. */
  shape: Buffer | null;
}

/** What a Parse says, once for all that say the same. */
export interface StatementText extends Described {
  /** As in the message, with the types that the client has named. Empty, as is `key`, once no session has it. */
  body: Buffer;
  /** The size of the text, with the byte that ends it. */
  readonly textBytes: number;
  readonly effects: Effects | null;
  /** It has the moment of its Parse in it ('now', 'today'), so it cannot be made again. */
  readonly isOfItsTime: boolean;
  /** What its literals mean may depend on settings that PostgreSQL does not report when a function changes them. */
  readonly readsSettings: boolean;
  readonly meanings: WeakMap<SessionSettings, Meaning>;
  key: string;
  sessions: number;
  /** What it keeps in memory, which is part of `total`. */
  bytes: number;
  readonly total: { bytes: number };
}

/** Sessions whose statements have it in common can use the same one. */
export interface Meaning {
  readonly types: Buffer;
  readonly shape: Buffer;
  readonly settings: SessionSettings;
  /** Those that have it. */
  sessions: number;
}

/** A named statement of one session. */
export interface Prepared extends Described {
  readonly text: StatementText;
  /** Null until it is known, and while it is the session's alone. */
  meaning: Meaning | null;
  /** How many statements had been made on all connections when its client was told of it. */
  toldAt: number;
  /** Its session has it no more. */
  isDropped: boolean;
  /** What it keeps in memory beside its text. */
  bytes: number;
}

/** A named statement on one connection to PostgreSQL. */
export interface ServerStatement {
  readonly name: string;
  /** It has seen all that was done before this many had been made. */
  readonly asOf: number;
  /** Whose Parse it was. */
  readonly maker: Prepared;
  /** With which it was made; null where they may have been others than are known. */
  readonly settings: SessionSettings | null;
  /** Who may use it. */
  of: Prepared | Meaning;
  /** The request that has its Parse, until PostgreSQL has completed that; 0 afterwards. */
  pendingIn: number;
}

/** The objects of a text with its buffers, and those of a session's statement with its name. */
const TEXT_BYTES = 800;
const PREPARED_BYTES = 250;
const NO_BODY = Buffer.alloc(0);

let made = 0;

/** How many have been made on all connections. */
export function statementsMade(): number {
  return made;
}

/** `asOf`: of its server, which may be a standby. */
export function newServerStatement(maker: Prepared, settings: SessionSettings | null, asOf: number): ServerStatement {
  made += 1;
  return { name: `S_folkmoot_${made}`, asOf: Math.min(asOf, made), maker, settings, of: maker, pendingIn: 0 };
}

export class PreparedStatements {
  readonly #texts = new Map<string, StatementText>();
  readonly #total = { bytes: 0 };

  /** What the statements of all sessions keep in memory. */
  get keptBytes(): number {
    return this.#total.bytes;
  }

  /** Different texts. */
  get size(): number {
    return this.#texts.size;
  }

  /** What a Parse says after the name, from `start`. The caller has it then, until it calls `drop`. */
  take(chunk: Buffer, start: number, end: number, effects: Effects | null): Prepared {
    const key = chunk.latin1Slice(start, end);
    let text = this.#texts.get(key);
    if (text === undefined) {
      const body = unpooled(chunk.subarray(start, end));
      const textEnd = Math.max(0, body.indexOf(0));
      text = {
        ...literalsOf(body.toString('utf8', 0, textEnd)),
        body,
        textBytes: textEnd + 1,
        effects,
        meanings: new WeakMap(),
        key,
        types: null,
        shape: null,
        sessions: 0,
        bytes: 0,
        total: this.#total,
      };
      // The text is there as its body and its key, and once more behind the names in its effects.
      const effectsBytes = bytesOfEffects(effects);
      charge(text, text, TEXT_BYTES + effectsBytes + (effectsBytes > 0 ? 3 : 2) * body.length);
      this.#texts.set(key, text);
    }
    text.sessions += 1;
    const prepared = { text, types: null, shape: null, meaning: null, toldAt: 0, isDropped: false, bytes: 0 };
    charge(prepared, text, PREPARED_BYTES);
    return prepared;
  }

  drop(prepared: Prepared): void {
    if (prepared.isDropped) return;
    prepared.isDropped = true;
    const { text, meaning } = prepared;
    if (meaning !== null) meaning.sessions -= 1;
    text.sessions -= 1;
    this.#total.bytes -= prepared.bytes;
    if (text.sessions > 0) return;
    this.#texts.delete(text.key);
    this.#total.bytes -= text.bytes;
    // Connections keep the statement until they close it.
    text.body = NO_BODY;
    text.key = '';
  }
}

function charge(holder: { bytes: number }, { total }: StatementText, bytes: number): void {
  holder.bytes += bytes;
  total.bytes += bytes;
}

/** At the start of a literal or of an element in it, or behind a time of day and its zone; not within a sentence. */
const MOMENT =
  /(?:^|[[({,"]|\d[a-z]{0,2}(?: [a-z/_]{1,32}){0,2}|allballs)\s*\b(?:now|today|tomorrow|yesterday)\b(?!\()/i;
/** No date, time, amount of money, array or escape is written with these alone. */
const PLAIN = /^[A-Za-z_ %-]*$/;
/** With transform_null_equals this is another question. */
const EQUALS_NULL = /=\s*null\b|\bnull\s*=/i;

/** `isOfItsTime`: one may be a date that PostgreSQL reckons from the moment at which it reads it. */
function literalsOf(sql: string): Pick<StatementText, 'isOfItsTime' | 'readsSettings'> {
  const readsSettings = EQUALS_NULL.test(sql);
  if (!/'|\$\D/.test(sql)) return { isOfItsTime: false, readsSettings };
  const literals = statementsOf(sql).flatMap((tokens) => tokens.filter(({ kind }) => kind === 'text'));
  return {
    isOfItsTime: literals.some(({ value }) => MOMENT.test(value)),
    readsSettings: readsSettings || literals.some(({ value }) => !PLAIN.test(value)),
  };
}

/** Takes over what PostgreSQL says; false when the client was told another shape before. */
export function learn(described: Described, types: Buffer, shape: Buffer): boolean {
  if (described.shape !== null) return described.shape.equals(shape);
  const { text } = described as Partial<Prepared>;
  if (text === undefined) {
    described.types = unpooled(types);
    described.shape = unpooled(shape);
    return true;
  }
  // Nearly always the same for all who say the same, so it is in memory once.
  if (text.types?.equals(types) !== true || text.shape?.equals(shape) !== true) {
    const prepared = described as Prepared;
    if (!prepared.isDropped) charge(text.shape === null ? text : prepared, text, types.length + shape.length);
    text.types = unpooled(types);
    text.shape = unpooled(shape);
  }
  described.types = text.types;
  described.shape = text.shape;
  (described as Prepared).toldAt = made;
  return true;
}

/** Who may use a statement that is as its maker was told. */
export function usersOf({ maker, settings }: ServerStatement): Prepared | Meaning {
  const { text, types, shape } = maker;
  if (settings === null || types === null || shape === null || text.isOfItsTime) return maker;
  if (maker.meaning !== null) return maker.meaning.settings === settings ? maker.meaning : maker;
  let meaning = text.meanings.get(settings);
  if (meaning === undefined || !meaning.types.equals(types) || !meaning.shape.equals(shape)) {
    meaning = { types, shape, settings, sessions: 0 };
    text.meanings.set(settings, meaning);
  }
  if (!maker.isDropped) {
    meaning.sessions += 1;
    maker.meaning = meaning;
  }
  return meaning;
}
