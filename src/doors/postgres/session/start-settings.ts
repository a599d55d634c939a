/**
 * RESET gives a setting the value that the session had at its start. A shared backend has started without the client's values, so
 * statements that set them run right behind each RESET, in its transaction: they fail, are passed over and roll back with it.
 */
import { Client, Server } from '../protocol/codes.ts';
import { fieldOf, message } from '../protocol/messages.ts';
import { ALL, type Command } from '../sql/commands.ts';
import { isAscii, LISTS_OF_NAMES, literal, quoted, type SessionSettings } from './settings.ts';

/** Text that is put into a client's query, before the byte `at`. It is ASCII. */
export interface Insertion {
  readonly at: number;
  /** How many characters of the client's come before it. */
  readonly characters: number;
  readonly text: string;
}

/** The settings that need a right, which a role that the session has switched to may lack. */
export const NEEDS_RIGHT = new RegExp(
  `^(?:${[
    '(?:allow|backtrace|debug_discard|jit_dump|log(?!_parameter_max_length_on_error)|track)_\\w+',
    'commit_delay|compute_query_id|deadlock_timeout|dynamic_library_path|event_triggers|extension_(?:control_path|destdir)',
    'ignore_checksum_failure|lc_messages|lo_compat_privileges|max_stack_depth|session_(?:preload_libraries|replication_role)',
    'temp_file_limit|update_process_title|wal_(?:compression|consistency_checking|init_zero|recycle)|zero_damaged_pages',
    'output_plugin_libraries|(?:auto_explain|pgaudit|pg_stat_statements)\\.\\w+|plpgsql\\.variable_conflict',
  ].join('|')})$`,
);
/** They belong to a transaction, and RESET ALL leaves them alone. */
const NOT_RESET = /^(?:transaction_(?:isolation|read_only|deferrable)|seed|session_authorization)$/;
const LIST_ITEM = /"((?:[^"]|"")*)"|[^ \t-\r,]+/g;
const END_OF_TEXT = Buffer.alloc(1);

interface Backend {
  /** It is the database's encoding. */
  readonly storesUtf8: boolean;
  readonly mayHaveSwitchedRole: boolean;
}

/** The statements that have to follow a command. None gives a row. */
export function statementsBehind({ kind, name: reset }: Command, atStart: SessionSettings, backend: Backend): string[] {
  if (kind !== 'reset' && kind !== 'resetLocal') return [];
  return (reset === ALL ? [...atStart.values.keys()] : [reset]).flatMap((name) => {
    const value = atStart.get(name);
    return value === undefined || NOT_RESET.test(name) ? [] : setAgain(name, value, kind === 'resetLocal', backend);
  });
}

/** A SET wherever it can be, since a SELECT takes the transaction's snapshot, after which its isolation level cannot be set. */
function setAgain(name: string, value: string, isLocal: boolean, { storesUtf8, mayHaveSwitchedRole }: Backend): string {
  const needsRight = mayHaveSwitchedRole && NEEDS_RIGHT.test(name);
  if (!needsRight && isAscii(name) && (storesUtf8 || isAscii(value))) {
    const values = LISTS_OF_NAMES.has(name) ? namesIn(value) : [value];
    return `SET ${isLocal ? 'LOCAL ' : ''}${quoted(name)} TO ${values.map(constant).join(', ') || "''"}`;
  }
  const isAllowed = needsRight ? `pg_catalog.has_parameter_privilege(${literal(name)}, 'set')` : 'true';
  const set = `pg_catalog.set_config(${literal(name)}, ${literal(value)}, ${isLocal})`;
  return `SELECT WHERE CASE WHEN ${isAllowed} THEN ${set} IS NULL END`;
}

/** SET takes no expression, so other characters than those of ASCII are written as escapes. */
function constant(value: string): string {
  if (isAscii(value)) return literal(value);
  const codes = [...value].map((character) => (character.codePointAt(0) ?? 0).toString(16).padStart(8, '0'));
  return `E'\\U${codes.join('\\U')}'`;
}

function namesIn(list: string): string[] {
  return [...list.matchAll(LIST_ITEM)].map(
    ([bare, inQuotes]) =>
      inQuotes?.replaceAll('""', '"') ?? bare.replaceAll(/[A-Z]/g, (letter) => letter.toLowerCase()),
  );
}

/** `isUtf8`: the client's encoding. In all others a byte is taken for a character. Counting goes on from the insertion `before`. */
export function insertionAt(
  text: Buffer,
  at: number,
  statements: readonly string[],
  isUtf8: boolean,
  before: Insertion | undefined,
): Insertion {
  let characters = before?.characters ?? 0;
  for (const byte of text.subarray(before?.at ?? 0, at)) if (!isUtf8 || byte >> 6 !== 2) characters += 1;
  return { at, characters, text: `;${statements.join(';')}` };
}

export function queryWith(text: Buffer, insertions: readonly Insertion[]): Buffer {
  const parts = insertions.flatMap((each, index) => [
    text.subarray(insertions[index - 1]?.at ?? 0, each.at),
    Buffer.from(each.text),
  ]);
  return message(Client.query, Buffer.concat(parts), text.subarray(insertions.at(-1)?.at), END_OF_TEXT);
}

/** An ErrorResponse to such a query, whose position is one in the client's own text. */
export function withOwnPosition(error: Buffer, insertions: readonly Insertion[]): Buffer {
  const told = fieldOf(error, 0, error.length, 'P');
  if (told === undefined) return error;
  let position = Number(told);
  for (const { characters, text } of insertions)
    if (position > characters) position = Math.max(characters + 1, position - text.length);
  const fields = error.toString('latin1', 5).replace(`\0P${told}\0`, `\0P${position}\0`);
  return message(Server.error, Buffer.from(fields, 'latin1'));
}
