/**
 * The read port may lead to the primary, where only `default_transaction_read_only` refuses writes. So a client's wish to lift
 * that is overwritten in place, as a lower `synchronous_commit` is (commit-level.ts).
 */
import { statementsOf, type Token, withDoubledQuotes, wordAt } from '../../../postgres-rules/tokens.ts';

export const READ_ONLY_DEFAULT = 'default_transaction_read_only';

const NAMES_IT = /\bwrite\b|_read_only/i;
/** The first two words of a statement that takes transaction modes. */
const MODES_FOLLOW = /^(?:set |start |begin (?:work|transaction|isolation|read|not|deferrable|set)$)/;
const SETTING = /^(?:default_)?transaction_read_only$/i;
/** PostgreSQL takes any unique prefix. */
const OFF = /^(?:off?|f|fal?|false?|no?|0|default)$/i;

/** `hasEscapes`: `standard_conforming_strings` is off. */
export function keepReadOnly(bytes: Buffer, start: number, end: number, hasEscapes: boolean, isInBlock = false): void {
  // A character for each byte, whatever the client's encoding is.
  const sql = bytes.toString('latin1', start, end);
  if (!NAMES_IT.test(sql)) return;
  for (const tokens of statementsOf(hasEscapes ? withDoubledQuotes(sql) : sql)) {
    for (const [index, token] of tokens.entries()) {
      if (!isInBlock && wordAt(tokens, 0) === 'do' && token.kind === 'text' && sql[token.start] === '$') {
        const body = start + sql.indexOf('$', token.start + 1) + 1;
        keepReadOnly(bytes, body, body + token.value.length, hasEscapes, true);
      }
      const change = changeAt(tokens, index);
      if (change !== null) bytes.latin1Write(change.text.padEnd(change.end - change.start), start + change.start);
    }
  }
}

/** The text that is put in the place of a wish whose key word is at `index`. It is never longer than that. */
function changeAt(tokens: readonly Token[], index: number): { start: number; end: number; text: string } | null {
  const token = tokens[index] as Token;
  const first = wordAt(tokens, 0);
  const isMode = wordAt(tokens, index) === 'write' && wordAt(tokens, index - 1) === 'read';
  if (isMode) return MODES_FOLLOW.test(`${first} ${wordAt(tokens, 1)}`) ? { ...token, text: 'ONLY' } : null;
  if (!SETTING.test(token.value)) return null;
  // PostgreSQL 15 resets it to off.
  if (first === 'reset' && index === 1 && token.value.toLowerCase() !== READ_ONLY_DEFAULT)
    return { start: (tokens[0] as Token).start, end: token.end, text: 'SET transaction_read_only=1' };
  // Its value may be computed, so the call is given a setting that means nothing.
  if (tokens[index - 2]?.value === 'set_config' && token.kind === 'text')
    return { ...token, text: "'folkmoot.ignored'" };
  const value = tokens[index + 2];
  const isSet = /^(?:set|local|session)$/.test(wordAt(tokens, index - 1)) && /^(?:set|begin)$/.test(first);
  if (value === undefined || !OFF.test(value.value) || !isSet) return null;
  const text = value.kind === 'text' ? "'1'" : '1';
  // A text whose end is missing is shorter, and PostgreSQL refuses it.
  return value.end - value.start < text.length ? null : { ...value, text };
}
