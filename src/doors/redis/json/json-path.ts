/** Finds what a path matches in a document, in the order in which Redis finds it. */
import { replyError } from '../protocol/errors.ts';
import {
  isArray,
  isInteger,
  isObject,
  isSameJson,
  type JsonArray,
  type JsonObject,
  type JsonValue,
  numberOf,
} from './json-model.ts';
import { Budget, LimitText, PATH_LENGTH_MAX } from './limits.ts';
import { type Filter, type Operand, type Operator, parsePath, type Step } from './path-parser.ts';

/** A value and its place. */
export type Match = { readonly value: JsonValue } & (
  | { readonly parent: JsonObject; readonly key: string }
  | { readonly parent: JsonArray; readonly key: number }
  | { readonly parent: undefined; readonly key: undefined }
);

/** Throws a ReplyError. */
export function compilePath(text: string): JsonPath {
  if (text.length > PATH_LENGTH_MAX) throw replyError(LimitText.pathLength);
  const isLegacy = !/^\$(?:$|[.[])/.test(text);
  const normal = !isLegacy ? text : text === '.' ? '$' : text.startsWith('.') ? `$${text}` : `$.${text}`;
  return new JsonPath(normal, parsePath(normal), isLegacy);
}

export class JsonPath {
  /** With `$` in front, also for a legacy path. */
  readonly text: string;
  readonly steps: readonly Step[];
  /** It was written without `$`: commands answer with one value or an error, not with a list. */
  readonly isLegacy: boolean;

  constructor(text: string, steps: readonly Step[], isLegacy: boolean) {
    this.text = text;
    this.steps = steps;
    this.isLegacy = isLegacy;
  }

  get isRoot(): boolean {
    return this.steps.length === 0;
  }

  /** Throws a ReplyError when the budget is used up. */
  values(root: JsonValue, budget = new Budget()): JsonValue[] {
    return this.matches(root, budget).map(({ value }) => value);
  }

  matches(root: JsonValue, budget: Budget): Match[] {
    return new Walk(root, budget).follow(this.steps, root);
  }
}

class Walk {
  readonly #root: JsonValue;
  readonly #budget: Budget;

  constructor(root: JsonValue, budget: Budget) {
    this.#root = root;
    this.#budget = budget;
  }

  follow(steps: readonly Step[], value: JsonValue): Match[] {
    let matches: Match[] = [{ value, parent: undefined, key: undefined }];
    for (const step of steps) {
      if (matches.length === 0) break;
      const found: Match[] = [];
      for (const match of matches) this.#step(step, match, found);
      matches = found;
    }
    return matches;
  }

  #step(step: Step, match: Match, found: Match[]): void {
    const { value } = match;
    if (step.kind === 'names') {
      this.#budget.spend(step.names.length);
      if (isObject(value)) for (const name of step.names) addMember(value, name, found);
    } else if (step.kind === 'indexes') {
      this.#budget.spend(step.indexes.length);
      if (isArray(value)) for (const at of step.indexes) addElement(value, at < 0 ? at + value.length : at, found);
    } else if (step.kind === 'slice') {
      this.#budget.spend(1);
      if (isArray(value)) this.#slice(value, step, found);
    } else if (step.kind === 'filter') {
      // Redis tests a scalar itself.
      const tested = isObject(value) || isArray(value) ? this.#children(value, []) : [match];
      for (const each of tested) if (this.#holds(step.filter, each.value)) found.push(each);
    } else if (step.kind === 'children') this.#children(value, found);
    else {
      found.push(match);
      for (const child of this.#children(value, [])) this.#step(step, child, found);
    }
  }

  #children(value: JsonValue, found: Match[]): Match[] {
    const before = found.length;
    if (isObject(value)) for (const [key, member] of value.entries()) found.push({ value: member, parent: value, key });
    else if (isArray(value))
      for (const [key, member] of value.entries()) found.push({ value: member, parent: value, key });
    // Not before: asking a stored text for its size would pass over it once more.
    this.#budget.spend(1 + found.length - before);
    return found;
  }

  #slice(array: JsonArray, { start, end, stride }: Step & { kind: 'slice' }, found: Match[]): void {
    const place = (at: number): number => (at < 0 ? Math.max(0, at + array.length) : Math.min(at, array.length));
    for (let at = place(start); at < place(end); at += stride) {
      this.#budget.spend(1);
      addElement(array, at, found);
    }
  }

  #holds(filter: Filter, current: JsonValue): boolean {
    this.#budget.spend(1);
    if (filter.kind === 'exists') return this.#operand(filter.operand, current) !== undefined;
    if (filter.kind === 'compare')
      return this.#compare(this.#operand(filter.left, current), filter.operator, this.#operand(filter.right, current));
    const holds = (part: Filter): boolean => this.#holds(part, current);
    return filter.kind === 'any' ? filter.parts.some(holds) : filter.parts.every(holds);
  }

  /** A path has a value only if it matches exactly one. */
  #operand(operand: Operand, current: JsonValue): JsonValue | undefined {
    if (operand.kind === 'literal') return operand.value;
    const matches = this.follow(operand.steps, operand.kind === 'root' ? this.#root : current);
    return matches.length === 1 ? matches[0]?.value : undefined;
  }

  #compare(left: JsonValue | undefined, operator: Operator, right: JsonValue | undefined): boolean {
    if (left === undefined || right === undefined) return operator === '!=';
    const order = this.#order(left, right);
    if (operator === '==' || operator === '!=')
      return (order === 0 || isSameJson(left, right, this.#budget)) === (operator === '==');
    return order === 0 ? operator.endsWith('=') : operator.startsWith('<') ? order < 0 : order > 0;
  }

  /** NaN for values that have no order. */
  #order(left: JsonValue, right: JsonValue): number {
    if (typeof left === 'string' && typeof right === 'string') {
      this.#budget.spendOnText(left.length + right.length);
      return Buffer.compare(Buffer.from(left), Buffer.from(right));
    }
    if (typeof left === 'boolean' && typeof right === 'boolean') return Number(left) - Number(right);
    if (left === null && right === null) return 0;
    if (isInteger(left) && isInteger(right)) return Number(left > right) - Number(left < right);
    return (numberOf(left) ?? Number.NaN) - (numberOf(right) ?? Number.NaN);
  }
}

function addMember(parent: JsonObject, key: string, found: Match[]): void {
  const value = parent.get(key);
  if (value !== undefined) found.push({ value, parent, key });
}

function addElement(parent: JsonArray, key: number, found: Match[]): void {
  const value = key < 0 ? undefined : parent.at(key);
  if (value !== undefined) found.push({ value, parent, key });
}
