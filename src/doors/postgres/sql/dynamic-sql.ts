/**
 * How much of the SQL that a function or block executes can be seen in its text. Each executed expression becomes a template, in
 * which a hole stands for text that comes from elsewhere without quoting. A hole whose text may come from a table is a stored one.
 */
import { statementsOf, type Token, wordAt } from '../../../postgres-rules/tokens.ts';
import { Leaves, UNSEEN } from './session-state.ts';
import { isStored, storedVariables } from './stored-text.ts';
import { QUERY_RUNNERS } from './weak-commits.ts';

const HOLE = '\0';
const QUOTED = '\x01';
const STORED = '\x02';
const NAMES_RUNNER = new RegExp(`\\b(?:execute\\b|spi_|${QUERY_RUNNERS.join('|')})`, 'i');
/** No word says what kind of statement it is, or the statement is nothing but a call or an expression. */
const ANY_STATEMENT = new RegExp(
  `(?:^|;)[\\s(]*(?:(?:call|do)\\s*)?${HOLE}|^\\s*select[\\s(]*${HOLE}(?![^]*\\bfrom\\b)`,
  'i',
);
/** Holes where the name of a table stands, or a part of a name. */
const IN_NAME = new RegExp(
  `(?:\\b(?:from|into|update|table|join|only|truncate|exists)\\s+|[\\w."])[${HOLE}${STORED}]+`,
  'gi',
);
/** Holes where a single value stands. Programs put numbers and dates there all the time. */
const AS_VALUE = new RegExp(
  `(?:[=<>']|\\b(?:limit|offset|between))\\s*[${HOLE}${STORED}]|\\b(?:values|in)\\s*\\([^)]*`,
  'gi',
);
const CALLS_BY_NAME = new RegExp(`\\b(?:select|call)\\s+(?:[\\w${QUOTED}]+\\.)?${QUOTED}\\s*\\(`, 'i');
type Variables = ReadonlySet<string>;

const ENDS_OPERAND = new Set(['into', 'using', 'loop']);
const BEFORE_STATEMENT = new Set(['declare', 'begin', 'then', 'else', 'loop']);

/** Bits of `Leaves`: `unread` where a hole may be an expression, and also `unknownNames` where it may be the whole statement, or is stored. */
export function leavesOfDynamicSql(body: string): number {
  if (!NAMES_RUNNER.test(body)) return 0;
  const statements = statementsOf(body);
  const stored = storedVariables(statements);
  let leaves = /\bspi_|\.execute\b/i.test(body) ? Leaves.unread : 0;
  for (const tokens of statements) {
    for (const at of tokens.keys()) {
      if (QUERY_RUNNERS.includes(wordAt(tokens, at))) leaves |= leavesOfRunner(tokens, at, stored);
      else if (isExecute(tokens, at)) leaves |= leavesOfOperand(operandAt(tokens, at + 1), statements, stored);
    }
  }
  return leaves;
}

/** Of the call of one of `QUERY_RUNNERS` at `name`. Most forms of `ts_rewrite` run no query. */
export function leavesOfRunner(tokens: readonly Token[], name: number, stored: Variables = new Set()): number {
  if (tokens[name + 1]?.value !== '(') return 0;
  if (tokens[name]?.value === 'ts_rewrite') return Leaves.unread;
  return leavesOfTemplate(templateOf(operandAt(tokens, name + 2), stored));
}

/** Not that of a trigger's definition, of a GRANT, or of another language's method. */
function isExecute(tokens: readonly Token[], at: number): boolean {
  if (wordAt(tokens, at) !== 'execute' || tokens[at - 1]?.value === '.') return false;
  return !/^(?:function|procedure|on)$/.test(wordAt(tokens, at + 1));
}

/** A local variable is judged by how its values begin. What is appended to it counts as an expression, in any order. */
function leavesOfOperand(operand: readonly Token[], statements: readonly Token[][], stored: Variables): number {
  const variable = wordAt(operand, 0);
  if (variable === '' || (operand.length > 1 && operand[1]?.value !== '|'))
    return leavesOfTemplate(templateOf(operand, stored));
  const values = statements.flatMap((tokens) => valuesOf(variable, tokens));
  const beginnings = values.filter((value) => wordAt(value, 0) !== variable);
  if (beginnings.length === 0 || !isDeclared(variable, statements)) return UNSEEN;
  const extensions = [operand, ...values].filter((value) => value.length > 1 && wordAt(value, 0) === variable);
  // The variable and its `||` are the first three tokens.
  const appended = extensions.map((value) => ` ${QUOTED} from ${QUOTED} ${HOLE} ${templateOf(value.slice(3), stored)}`);
  const templates = beginnings.map((value) => templateOf(value, stored) + appended.join('').replaceAll(';', ' '));
  return templates.reduce((leaves, template) => leaves | leavesOfTemplate(template), 0);
}

/** What a statement or declaration gives to the variable. An empty list of tokens is a value from a query. */
function valuesOf(variable: string, tokens: readonly Token[]): Token[][] {
  return [...tokens.keys()].flatMap((at) => {
    if (wordAt(tokens, at) !== variable) return [];
    if (/^(?:into|strict|for|foreach)$/.test(wordAt(tokens, at - 1))) return [[]];
    if (!beginsStatement(tokens, at)) return [];
    const sign = tokens.findIndex(
      ({ kind, value }, each) => each > at && kind !== 'text' && /^(?:=|default)$/.test(value),
    );
    return sign < 0 ? [] : [operandAt(tokens, sign + 1)];
  });
}

function isDeclared(variable: string, statements: readonly Token[][]): boolean {
  const declares = (tokens: readonly Token[], at: number): boolean =>
    wordAt(tokens, at) === variable && beginsStatement(tokens, at) && !/^(?:alias)?$/.test(wordAt(tokens, at + 1));
  return statements.some((tokens) => tokens.some((_, at) => declares(tokens, at)));
}

function beginsStatement(tokens: readonly Token[], at: number): boolean {
  return at === 0 || BEFORE_STATEMENT.has(wordAt(tokens, at - 1));
}

function leavesOfTemplate(template: string): number {
  const withoutNames = template.replaceAll(IN_NAME, QUOTED);
  const fragments = withoutNames.replaceAll(AS_VALUE, QUOTED);
  if (ANY_STATEMENT.test(template.replaceAll(STORED, HOLE)) || fragments.includes(STORED)) return UNSEEN;
  if (fragments.includes(HOLE)) return Leaves.unread | Leaves.runsFragment;
  return withoutNames.replaceAll(STORED, HOLE).includes(HOLE) || CALLS_BY_NAME.test(template) ? Leaves.unread : 0;
}

/** The expression that begins at `start`, up to the comma, parenthesis or keyword that ends it. */
function operandAt(tokens: readonly Token[], start: number): Token[] {
  let depth = 0;
  for (let at = start; at < tokens.length; at += 1) {
    const symbol = symbolAt(tokens, at);
    if (depth === 0 && (symbol === ',' || symbol === ')' || ENDS_OPERAND.has(wordAt(tokens, at))))
      return tokens.slice(start, at);
    depth += Number(symbol === '(') - Number(symbol === ')');
  }
  return tokens.slice(start);
}

function templateOf(expression: readonly Token[], stored: Variables): string {
  let template = '';
  let [depth, start] = [0, 0];
  for (let at = 0; at <= expression.length; at += 1) {
    const symbol = symbolAt(expression, at);
    depth += Number(symbol === '(') - Number(symbol === ')');
    if (at < expression.length && (depth > 0 || symbol !== '|')) continue;
    template += templateOfPiece(expression.slice(start, at), stored);
    at += 1;
    start = at + 1;
  }
  return template;
}

function templateOfPiece(piece: readonly Token[], stored: Variables): string {
  const holeFor = (tokens: readonly Token[]): string => (isStored(tokens, stored) ? STORED : HOLE);
  const literals = (tokens: readonly Token[]): string | null =>
    tokens.length > 0 && tokens.every(({ kind }) => kind === 'text') ? tokens.map(({ value }) => value).join('') : null;
  const call = wordAt(piece, 0) === 'pg_catalog' ? piece.slice(2) : piece;
  if (wordAt(call, 0).startsWith('quote_')) return QUOTED;
  if (wordAt(call, 0) !== 'format') return literals(piece) ?? holeFor(piece);
  const operands: Token[][] = [];
  for (let at = 2; at < call.length; at += (operands.at(-1)?.length ?? 0) + 1) operands.push(operandAt(call, at));
  let last = 0;
  const fill = (_: string, position: string | undefined, type: string): string => {
    if (type !== '%') last = position === undefined ? last + 1 : Number(position);
    return type === 's' ? holeFor(operands[last] ?? []) : QUOTED;
  };
  return literals(operands[0] ?? [])?.replaceAll(/%(?:(\d+)\$)?[\d$*-]*([sIL%])/g, fill) ?? HOLE;
}

function symbolAt(tokens: readonly Token[], at: number): string {
  return tokens[at]?.kind === 'symbol' ? tokens[at].value : '';
}
