/** The statements that code is seen to run. What is refused is looked for in these, so that comments and data never count. */
import { statementsOf, type Token, wordAt } from './tokens.ts';

/** Of strings within strings. */
const DEPTH_MAX = 4;
/** In PL/pgSQL, a statement begins behind these. */
const OPENERS = / (?:begin|then|else|loop)(?= )/;
/** EXECUTE is also a clause of triggers, and a privilege. */
const RUNS_NO_STRING = /^(?:function|procedure|on)$/;

/**
 * Each statement as its tokens with a space behind each, and `?` for what is quoted and more than a word. Bodies, and strings that
 * stand in an EXECUTE, give statements of their own.
 */
export function codeOf(statements: readonly (readonly Token[])[], depth = 0): string[] {
  return statements.flatMap((tokens) => {
    const own = ` ${tokens.map(spelled).join(' ')} `.split(OPENERS).map((text) => `${text.trim()} `);
    const inner = depth < DEPTH_MAX ? executedBy(tokens) : [];
    return [...own, ...inner.flatMap((text) => codeOf(statementsOf(text), depth + 1))];
  });
}

function executedBy(tokens: readonly Token[]): string[] {
  const isBody = (at: number): boolean => wordAt(tokens, 0) === 'do' || /^(?:as|do)$/.test(wordAt(tokens, at - 1));
  const execute = tokens.findIndex(
    (_, at) => wordAt(tokens, at) === 'execute' && !RUNS_NO_STRING.test(wordAt(tokens, at + 1)),
  );
  if (execute < 0) return textsOf(tokens.filter((_, at) => isBody(at)));
  const end = tokens.findIndex((_, at) => at > execute && /^(?:using|loop)$/.test(wordAt(tokens, at)));
  return [textsOf(tokens.slice(execute, end < 0 ? undefined : end)).join(' ? ')];
}

function textsOf(tokens: readonly Token[]): string[] {
  return tokens.filter(({ kind }) => kind === 'text').map(({ value }) => value);
}

function spelled({ kind, value }: Token): string {
  if (kind === 'word' || kind === 'symbol') return value;
  if (!/^\w+$/.test(value)) return '?';
  return kind === 'text' ? `'${value}'` : `"${value}"`;
}
