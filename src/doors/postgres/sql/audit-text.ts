/** What the audit log says of statements on schemas, roles and rights. */
import { type Token, wordAt } from '../../../postgres-rules/tokens.ts';

const DEFINES = new Set(['create', 'alter', 'drop', 'grant', 'revoke']);
const TEMPORARY = new Set(['temp', 'temporary']);
const OF_ROLES = new Set(['role', 'user', 'group']);
const TOKENS_MAX = 40;

export function isDefinition(tokens: readonly Token[]): boolean {
  const verb = wordAt(tokens, 0);
  return DEFINES.has(verb) && !(verb === 'create' && TEMPORARY.has(wordAt(tokens, 1)));
}

/** Its beginning, without texts in quotes: passwords and connection strings are such. */
export function auditTextOf(tokens: readonly Token[]): string {
  const shown = tokens.slice(0, TOKENS_MAX);
  const last = OF_ROLES.has(wordAt(tokens, 1)) ? shown.findIndex((_token, at) => beginsBadPassword(tokens, at)) : -1;
  if (last >= 0) shown.length = last + 1;
  const doubtful = shown.findIndex(mayEndElsewhere);
  if (doubtful >= 0) shown.length = doubtful + 1;
  return shown.map(wordOf).join(' ') + (shown.length < tokens.length ? ' ...' : '');
}

/** With `standard_conforming_strings` off a backslash escapes a quote, and what seems to follow the text may be in one. */
export function mayEndElsewhere({ kind, value }: Token): boolean {
  return kind === 'text' && /\\(?:'|$)/.test(value);
}

/** Of one that is not properly in quotes, nobody knows where it ends. */
function beginsBadPassword(tokens: readonly Token[], at: number): boolean {
  const word = wordAt(tokens, at);
  if (word !== 'password') return word === 'identified';
  const [value, next] = [tokens[at + 1], tokens[at + 2]];
  if (value?.kind !== 'text') return wordAt(tokens, at + 1) !== 'null';
  return value.value.endsWith('\\') || next?.start === value.end;
}

function wordOf({ kind, value }: Token): string {
  if (kind === 'text') return '?';
  return kind === 'name' ? `"${value.replaceAll('"', '""')}"` : value;
}
