/** On PostgreSQL 15 and 16, pg_stat_statements keeps the whole text of a request for an EXPLAIN in it, also the other statements. */
import { type Token, wordAt } from '../../../postgres-rules/tokens.ts';

/** In a connection string, a URL, or the body of a DO. */
const HAS_PASSWORD = /password\s*['$=]|:\/\/[^\s:/@]*:[^\s@/]*@/i;

export function hasPasswordBesideExplain(statements: readonly (readonly Token[])[]): boolean {
  const others = statements.filter((tokens) => wordAt(tokens, 0) !== 'explain');
  return others.length < statements.length && others.some(hasPassword);
}

function hasPassword(tokens: readonly Token[]): boolean {
  if (!/^(?:create|alter|do)$/.test(wordAt(tokens, 0))) return false;
  return tokens.some(
    ({ kind, value }, at) => kind === 'text' && (tokens[at - 1]?.value === 'password' || HAS_PASSWORD.test(value)),
  );
}
