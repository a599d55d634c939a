/** Compiles the expressions of APPLY and FILTER into functions of a row. */
import { replyError } from '../../protocol/errors.ts';
import { quoted, unsupported } from '../arguments.ts';
import type { Budget } from './budget.ts';
import { FUNCTIONS } from './functions.ts';
import { bytesOf, compareValues, isTrue, numberOf, type Row, type Value } from './values.ts';

export const EXPRESSION_DEPTH_MAX = 64;

/** It pays for the value that it returns, so its caller may read that once. */
export type Expression = (row: Row, budget: Budget) => Value;

/** Gives the expression that reads a property, or throws `ReplyError` if rows have none of that name. */
export type Scope = (name: string) => Expression;

type Operator = (left: Value, right: Value) => Value;

function arithmetic(operate: (left: number, right: number) => number): Operator {
  return (a, b) => {
    const [left, right] = [numberOf(a), numberOf(b)];
    return left === undefined || right === undefined ? undefined : operate(left, right);
  };
}

function comparison(holds: (order: number) => boolean): Operator {
  return (a, b) => Number(holds(compareValues(a, b)));
}

const times = arithmetic((a, b) => a * b);
const power = arithmetic((a, b) => a ** b);

/** The operators that associate to the left, the loosest first. */
const LEVELS: readonly Readonly<Record<string, Operator>>[] = [
  { '||': (a, b) => Number(isTrue(a) || isTrue(b)) },
  { '&&': (a, b) => Number(isTrue(a) && isTrue(b)) },
  { '==': comparison((order) => order === 0), '!=': comparison((order) => order !== 0) },
  {
    '<': comparison((order) => order < 0),
    '<=': comparison((order) => order <= 0),
    '>': comparison((order) => order > 0),
    '>=': comparison((order) => order >= 0),
  },
  { '+': arithmetic((a, b) => a + b), '-': arithmetic((a, b) => a - b) },
  { '*': times, '/': arithmetic((a, b) => a / b), '%': arithmetic((a, b) => a % b) },
];

/** As in Redis, `!` binds looser than comparisons, so `!@a == 1` means `!(@a == 1)`. */
const NEGATED_LEVEL = LEVELS.findIndex((operators) => '==' in operators);

const PREFIXES = new Map<string, (value: Value) => Value>([
  ['!', (value) => Number(!isTrue(value))],
  ['-', (value) => times(-1, value)],
  ['+', numberOf],
]);

const NUMBER = /(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?/;
const NAME = /[@$]?(?:[\w\x80-\xff]|\\.)+/;
const TEXT = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/;
const TOKEN = new RegExp(`\\s*(${NUMBER.source}|${NAME.source}|${TEXT.source}|[=!<>]=|&&|\\|\\||.?)`, 'isy');

/** A backslash escapes only punctuation and spaces. */
const unescaped = (text: string): string => text.replace(/\\([^a-z\d\x80-\xff])/gi, '$1');

function paid(value: Value, budget: Budget): Value {
  budget.spend(bytesOf(value));
  return value;
}

function constant(value: Value): Expression {
  return (_row, budget) => paid(value, budget);
}

export function property(name: string): Expression {
  return (row, budget) => paid(row.values.get(name), budget);
}

/** Outside of expressions the sign before a property may be left out. */
export const propertyName = (word: string): string => word.replace(/^@/, '');

/** Throws `ReplyError`. */
export function compileExpression(text: string, scope: Scope): Expression {
  return new Parser(text, scope).whole();
}

class Parser {
  readonly #text: string;
  readonly #scope: Scope;
  /** The next token, which is empty at the end of the text. */
  #token = '';
  #tokenEnd = 0;
  #depth = 0;

  constructor(text: string, scope: Scope) {
    this.#text = text;
    this.#scope = scope;
    this.#take();
  }

  whole(): Expression {
    const expression = this.#chain(0);
    this.#expect('');
    return expression;
  }

  /** A chain is evaluated in a loop, so its length does not count as depth. */
  #chain(level: number): Expression {
    const operators = LEVELS[level];
    if (operators === undefined) return this.#power();
    const first = this.#chain(level + 1);
    const rest: [Operator, Expression][] = [];
    while (Object.hasOwn(operators, this.#token))
      rest.push([operators[this.#take()] as Operator, this.#chain(level + 1)]);
    if (rest.length === 0) return first;
    return (row, budget) => {
      let value = first(row, budget);
      for (const [operate, operand] of rest) value = operate(value, operand(row, budget));
      return value;
    };
  }

  #power(): Expression {
    const base = this.#prefixed();
    if (!this.#accept('^')) return base;
    const exponent = this.#nested(() => this.#power());
    return (row, budget) => power(base(row, budget), exponent(row, budget));
  }

  #prefixed(): Expression {
    const operate = PREFIXES.get(this.#token);
    if (operate === undefined) return this.#operand();
    const isNegation = this.#take() === '!';
    const operand = this.#nested(() => (isNegation ? this.#chain(NEGATED_LEVEL) : this.#prefixed()));
    return (row, budget) => paid(operate(operand(row, budget)), budget);
  }

  #operand(): Expression {
    if (this.#accept('(')) {
      const inner = this.#nested(() => this.#chain(0));
      this.#expect(')');
      return inner;
    }
    const token = this.#token;
    if (/^@./s.test(token)) return this.#scope(unescaped(this.#take().slice(1)));
    if (/^["']./s.test(token)) return constant(unescaped(this.#take().slice(1, -1)));
    if (/^\.?\d/.test(token)) return constant(Number(this.#take()));
    if (/^\$./s.test(token)) throw unsupported('a parameter in an expression');
    if (!/^[a-z]/i.test(token)) this.#fail();
    const name = this.#take().toLowerCase();
    if (name === 'null') return constant(undefined);
    return name === 'inf' ? constant(Number.POSITIVE_INFINITY) : this.#call(name);
  }

  #call(name: string): Expression {
    this.#expect('(');
    const builtin = FUNCTIONS.get(name);
    if (builtin === undefined) throw unsupported(`the function ${quoted(name)}`);
    const args: Expression[] = [];
    while (!this.#accept(')')) {
      if (args.length > 0) this.#expect(',');
      args.push(this.#nested(() => this.#chain(0)));
    }
    const [least, most, body] = builtin;
    if (args.length < least || args.length > most)
      throw replyError(`ERR the function ${quoted(name)} does not take ${args.length} arguments`);
    return (row, budget) => {
      const values = args.map((argument) => argument(row, budget));
      return paid(body(values, budget), budget);
    };
  }

  #nested(parse: () => Expression): Expression {
    this.#depth += 1;
    if (this.#depth > EXPRESSION_DEPTH_MAX)
      throw replyError(`ERR an expression has at most ${EXPRESSION_DEPTH_MAX} levels`);
    const expression = parse();
    this.#depth -= 1;
    return expression;
  }

  #take(): string {
    const taken = this.#token;
    TOKEN.lastIndex = this.#tokenEnd;
    this.#token = TOKEN.exec(this.#text)?.[1] ?? '';
    this.#tokenEnd = TOKEN.lastIndex;
    return taken;
  }

  #accept(token: string): boolean {
    if (this.#token !== token) return false;
    this.#take();
    return true;
  }

  #expect(token: string): void {
    if (!this.#accept(token)) this.#fail();
  }

  #fail(): never {
    throw replyError(`ERR Syntax error at offset ${this.#tokenEnd - this.#token.length} near ${quoted(this.#token)}`);
  }
}
