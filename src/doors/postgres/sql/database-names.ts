/** The databases that a statement changes in passing: ON DATABASE of GRANT, REVOKE and COMMENT, and ALTER ROLE's IN DATABASE. */
import { truncatedName } from '../../../postgres-rules/names.ts';
import { statementsOf, type Token, wordAt } from '../../../postgres-rules/tokens.ts';

const VERB = /^(?:grant|revoke|alter|comment|security)$/;
/** After a table that is called `database`. */
const NO_NAME = /^(?:to|from)$/;
/** The body of a DO, and the strings that it executes. */
const DEPTH_MAX = 2;

export function databasesNamedIn(tokens: readonly Token[], depth = 0): string[] {
  const isBlock = depth > 0 || wordAt(tokens, 0) === 'do';
  const names = isBlock && depth < DEPTH_MAX ? tokens.flatMap((token) => namedInText(token, depth + 1)) : [];
  const verb = tokens.findIndex((_, at) => VERB.test(wordAt(tokens, at)));
  if (verb < 0) return names;
  const before = isBlock ? /^(?:on|in|alter)$/ : /^(?:on|in)$/;
  const first = tokens.findIndex((_, at) => wordAt(tokens, at) === 'database' && before.test(wordAt(tokens, at - 1)));
  if (first < verb) return names;
  for (let at = first + 1; ; at += 2) {
    const token = tokens[at];
    if (token === undefined || token.kind === 'symbol' || NO_NAME.test(wordAt(tokens, at))) return names;
    names.push(truncatedName(token.value));
    if (tokens[at + 1]?.value !== ',') return names;
  }
}

function namedInText({ kind, value }: Token, depth: number): string[] {
  if (kind !== 'text' || !/\bdatabase\b/i.test(value)) return [];
  return statementsOf(value).flatMap((tokens) => databasesNamedIn(tokens, depth));
}
