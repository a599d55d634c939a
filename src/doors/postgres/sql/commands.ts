/**
 * Statements that change what the gateway itself keeps of a session. Each counts when PostgreSQL's CommandComplete for it comes
 * (session/command-tracker.ts), so it has the tag by which that is recognised.
 */
import { isAscii } from 'node:buffer';
import { truncatedName } from '../../../postgres-rules/names.ts';
import { statementsOf, type Token, withDoubledQuotes, wordAt } from '../../../postgres-rules/tokens.ts';

export interface Command {
  readonly kind:
    | 'set'
    | 'reset'
    | 'resetLocal'
    | 'discard'
    | 'deallocate'
    | 'listen'
    | 'unlisten'
    | 'savepoint'
    | 'release'
    | 'rollback'
    /** It only has the tag of one that counts. */
    | 'other';
  readonly tag: string;
  /** Of a setting, statement, channel or savepoint; `ALL` for all of them. */
  readonly name: string;
  /** What a SET gives its setting, where that is one plain number or word. */
  readonly value?: string | undefined;
}

export const ALL = '';

/** A statement with more tokens has no name that a command needs. */
const NAMED_TOKENS_MAX = 16;
/** Settings that a statement may call by other words. */
const ALIASES = new Map([
  ['time', 'timezone'],
  ['names', 'client_encoding'],
]);

/** Names for roles, transactions or other settings, and settings that `pg_settings` hides. */
const NOT_PLAIN =
  /^(?:all|role|session_authorization|transaction_(?:isolation|read_only|deferrable)|seed|sort_mem|vacuum_mem|ssl_ecdh_curve|ssl_renegotiation_limit|default_with_oids)$/;

/** PostgreSQL and the gateway read these alike. A leading zero would make a number octal, and a longer word would be cut. */
const PLAIN_VALUE = /^(?:(?:0|[1-9]\d{0,8})(?:ms|s|min|h|d|[kMG]B)?|[a-z_][a-z_\d]{0,62})$/;

/** Those of a text that count wherever they stand, and those that must not be taken for them. */
export function sessionCommandsOf(statements: readonly (readonly Token[])[]): Command[] {
  const commands = statements.flatMap((tokens) => sessionCommandOf(tokens) ?? []);
  return commands.some(({ kind }) => kind !== 'other') ? commands : [];
}

/** A command, and the offset of the byte behind its statement. */
export interface PlacedCommand {
  readonly command: Command;
  readonly end: number;
  /** Its text has no other statement. */
  readonly isAlone: boolean;
}

/** All commands of a text, also those that go back in its transaction. `hasEscapes`: `standard_conforming_strings` is off. */
export function commandsIn(text: Buffer, hasEscapes: boolean): PlacedCommand[] {
  const sql = text.toString('latin1');
  const isReadAsMeant = !hasEscapes && isAscii(text);
  return statementsOf(hasEscapes ? withDoubledQuotes(sql) : sql).flatMap((raw, _, all) => {
    const end = raw.at(-1)?.end ?? 0;
    // Offsets are those of bytes, but names are text.
    const [tokens = []] =
      isReadAsMeant || raw.length > NAMED_TOKENS_MAX ? [raw] : statementsOf(text.toString('utf8', raw[0]?.start, end));
    const command = sessionCommandOf(tokens) ?? transactionCommandOf(tokens);
    return command === null ? [] : [{ command, end, isAlone: all.length === 1 }];
  });
}

function sessionCommandOf(tokens: readonly Token[]): Command | null {
  const last = tokens.length - 1;
  switch (wordAt(tokens, 0)) {
    case 'set':
      return setCommandOf(tokens);
    case 'reset':
      return { kind: 'reset', tag: 'RESET', name: wordAt(tokens, 1) === 'all' ? ALL : settingNamedAt(tokens, 1) };
    case 'discard':
      return wordAt(tokens, 1) === 'all' ? { kind: 'discard', tag: 'DISCARD ALL', name: ALL } : null;
    case 'deallocate':
      if (wordAt(tokens, last) === 'all') return { kind: 'deallocate', tag: 'DEALLOCATE ALL', name: ALL };
      return { kind: 'deallocate', tag: 'DEALLOCATE', name: tokens[last]?.value ?? '' };
    case 'listen':
      return { kind: 'listen', tag: 'LISTEN', name: lastName(tokens) };
    case 'unlisten':
      return { kind: 'unlisten', tag: 'UNLISTEN', name: tokens[last]?.kind === 'symbol' ? ALL : lastName(tokens) };
    default:
      return null;
  }
}

/** SET ... TO DEFAULT is a RESET, and so are SET TIME ZONE LOCAL and a bare SET NAMES. */
function setCommandOf(tokens: readonly Token[]): Command | null {
  if (wordAt(tokens, 1) === 'constraints') return null;
  const isLocal = scopeOfSet(tokens) === 'local';
  const first = isLocal || scopeOfSet(tokens) === 'session' ? 2 : 1;
  const last = wordAt(tokens, tokens.length - 1);
  const rest = tokens.slice(first, first + 4).map(({ value }) => value);
  const isReset = last === 'default' || /^(?:time zone local|names)$/.test(rest.join(' '));
  if (isReset) return { kind: isLocal ? 'resetLocal' : 'reset', tag: 'SET', name: settingNamedAt(tokens, first) };
  const name = settingChangedBy(tokens);
  return name === null || name.includes('.')
    ? { kind: 'other', tag: 'SET', name: '' }
    : { kind: 'set', tag: 'SET', name, value: plainValueOf(tokens.slice(first + 2)) };
}

/** `tokens`: those behind the TO or the equals sign. */
function plainValueOf([token, ...more]: readonly Token[]): string | undefined {
  if (token === undefined || more.length > 0 || !PLAIN_VALUE.test(token.value)) return undefined;
  // A token does not have what its escapes mean.
  const quotes = token.kind === 'text' ? 2 : 0;
  return token.end - token.start === token.value.length + quotes ? token.value : undefined;
}

/** The word behind SET, unless it begins a name such as `session.user_id`. */
export function scopeOfSet(tokens: readonly Token[]): string {
  return tokens[2]?.value === '.' ? '' : wordAt(tokens, 1);
}

/** The one setting that a SET or RESET changes for the session. Null unless the statement plainly names it. */
export function settingChangedBy(tokens: readonly Token[]): string | null {
  const isSet = wordAt(tokens, 0) === 'set';
  const first = isSet && scopeOfSet(tokens) === 'session' ? 2 : 1;
  if (wordAt(tokens, first) === 'time' && wordAt(tokens, first + 1) === 'zone') return 'timezone';
  const { name, end } = settingAt(tokens, first);
  const isWhole = isSet ? wordAt(tokens, end) === 'to' || tokens[end]?.value === '=' : end === tokens.length;
  return isWhole && /^\w+(?:\.\w+)*$/.test(name) && !NOT_PLAIN.test(name) ? name : null;
}

function transactionCommandOf(tokens: readonly Token[]): Command | null {
  switch (wordAt(tokens, 0)) {
    case 'savepoint':
      return { kind: 'savepoint', tag: 'SAVEPOINT', name: lastName(tokens) };
    case 'release':
      return { kind: 'release', tag: 'RELEASE', name: lastName(tokens) };
    case 'rollback':
    case 'abort': {
      if (wordAt(tokens, 1) === 'prepared') return null;
      const isPartial = wordAt(tokens, 1) === 'to' || wordAt(tokens, 2) === 'to';
      return { kind: 'rollback', tag: 'ROLLBACK', name: isPartial ? lastName(tokens) : ALL };
    }
    default:
      return null;
  }
}

function lastName(tokens: readonly Token[]): string {
  return truncatedName(tokens.at(-1)?.value ?? '');
}

function settingNamedAt(tokens: readonly Token[], start: number): string {
  const { name } = settingAt(tokens, start);
  return ALIASES.get(name) ?? name;
}

/** The name of a setting from there on, and where it ends; with a dot it is an extension's or the user's own. */
export function settingAt(tokens: readonly Token[], start: number): { readonly name: string; readonly end: number } {
  let name = nameAt(tokens, start);
  let end = start + 1;
  while (tokens[end]?.value === '.' && tokens[end + 1] !== undefined) {
    name += `.${nameAt(tokens, end + 1)}`;
    end += 2;
  }
  return { name, end };
}

/** The name of a setting: names are not told apart by their case. */
export function nameAt(tokens: readonly Token[], index: number): string {
  return tokens[index]?.value.toLowerCase() ?? '';
}
