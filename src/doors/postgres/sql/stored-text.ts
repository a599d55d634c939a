/**
 * Whether an expression may give text that users have stored in a table. The gateway never sees such text, so where it is executed, nobody
 * knows the names of the settings that it makes (dynamic-sql.ts). What the catalogs hold, and what is quoted, is no such text.
 */
import { type Token, wordAt } from '../../../postgres-rules/tokens.ts';

const CATALOG = /^(?:pg_|information_schema$)/;
const QUOTES = /^(?:quote_|format$)/;
const WITHOUT_TEXT =
  /^(?:(?:big|small)?int(?:eger|[248])?|numeric|bool(?:ean)?|date|timestamp(?:tz)?|uuid|oid|regclass)$/;
const CONSTANTS = /^(?:null|true|false|array|variadic)$/;

/** The variables of a function or block that get such text, directly or from another variable. */
export function storedVariables(statements: readonly Token[][]): Set<string> {
  const stored = new Set(['new', 'old']);
  const harmless = new Set(
    statements.flatMap((tokens) =>
      tokens.flatMap((_, at) => (WITHOUT_TEXT.test(wordAt(tokens, at + 1)) ? wordAt(tokens, at) : [])),
    ),
  );
  const assignments = statements.flatMap(assignmentsIn).filter(([name]) => name !== '' && !harmless.has(name));
  for (let before = 0; before < stored.size;) {
    before = stored.size;
    for (const [name, source] of assignments) if (isStored(source, stored)) stored.add(name);
  }
  return stored;
}

export function isStored(expression: readonly Token[], variables: ReadonlySet<string>): boolean {
  const words = expression.map((_, at) => wordAt(expression, at));
  if (words.some((word) => QUOTES.test(word))) return false;
  return words.some((word) => /^(?:from|table)$/.test(word))
    ? readsTable(expression)
    : words.some((word) => variables.has(word));
}

/** Whether a statement passes a column of a table to a function for which `isWanted` holds. */
export function passesColumn(tokens: readonly Token[], isWanted: (name: string) => boolean): boolean {
  return (
    readsTable(tokens) &&
    tokens.some(({ value }, at) => tokens[at + 1]?.value === '(' && isWanted(value) && hasColumn(tokens, at + 2))
  );
}

/** Among the arguments that begin at `start`. */
function hasColumn(tokens: readonly Token[], start: number): boolean {
  for (let [at, depth] = [start, 0]; at < tokens.length && depth >= 0; at += 1) {
    const { kind, value } = tokens[at] as Token;
    if (kind === 'symbol') depth += Number(value === '(') - Number(value === ')');
    else if (kind !== 'text' && !CONSTANTS.test(value)) {
      const isType = tokens[at - 1]?.value === ':' || tokens[at + 1]?.kind === 'text';
      const isFunctionOrParameter = /^[(=]$/.test(tokens[at + 1]?.value ?? '');
      if (!isType && !isFunctionOrParameter) return true;
    }
  }
  return false;
}

function readsTable(tokens: readonly Token[]): boolean {
  return tokens.some((_, at) => {
    const name = tokens[at + 1];
    if (!/^(?:from|join|table)$/.test(wordAt(tokens, at)) || name === undefined) return false;
    const isFunction = tokens[tokens[at + 2]?.value === '.' ? at + 4 : at + 2]?.value === '(';
    return (name.kind === 'word' || name.kind === 'name') && !CATALOG.test(name.value) && !isFunction;
  });
}

/** Each variable that a statement fills, with the tokens that give its value. */
function assignmentsIn(tokens: readonly Token[]): [string, readonly Token[]][] {
  return tokens.flatMap(({ kind, value }, at): [string, readonly Token[]][] => {
    if (kind === 'symbol' && value === ':' && tokens[at + 1]?.value === '=') {
      const name = wordAt(tokens, /^(?:text|varchar)$/.test(wordAt(tokens, at - 1)) ? at - 2 : at - 1);
      return [[name, tokens.slice(at + 2)]];
    }
    if (kind !== 'word' || !/^(?:into|for|foreach)$/.test(value) || wordAt(tokens, at - 1) === 'insert') return [];
    const loop = tokens.findIndex((_, each) => each > at && wordAt(tokens, each) === 'loop');
    const source = value === 'into' ? tokens : tokens.slice(at + 2, loop < 0 ? undefined : loop);
    const names: string[] = [];
    for (let next = at + (wordAt(tokens, at + 1) === 'strict' ? 2 : 1); ; next += 2) {
      names.push(wordAt(tokens, next));
      if (tokens[next + 1]?.value !== ',') return names.map((name) => [name, source]);
    }
  });
}
