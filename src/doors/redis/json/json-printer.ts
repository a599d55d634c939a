/** Writes JSON text as Redis does. */
import { replyError } from '../protocol/errors.ts';
import {
  isArray,
  isInteger,
  type JsonArray,
  type JsonNumber,
  type JsonObject,
  type JsonValue,
  numberOf,
  WholeFloat,
} from './json-model.ts';
import { DOCUMENT_BYTES_MAX, DOCUMENT_DEPTH_MAX, DOCUMENT_VALUES_MAX } from './limits.ts';
import { isInText } from './text-values.ts';

/** The options of JSON.GET. */
export interface JsonLayout {
  readonly indent: string;
  readonly newline: string;
  readonly space: string;
}

export const COMPACT: JsonLayout = { indent: '', newline: '', space: '' };

/** A reply may hold parts of a document several times, in a list in an object. */
const BOUNDS = {
  length: 4 * DOCUMENT_BYTES_MAX,
  values: 4 * DOCUMENT_VALUES_MAX,
  depth: DOCUMENT_DEPTH_MAX + 2,
};
const TOO_LONG = 'ERR the reply is too long; ask for less at a time';

/** Throws a ReplyError for a text that is far larger than any document. */
export function printJson(value: JsonValue, layout: JsonLayout = COMPACT): string {
  return new JsonPrinter(layout).print(value);
}

/** Undefined for an array or an object. */
export function printScalar(value: JsonValue): string | undefined {
  if (typeof value === 'string') return JSON.stringify(value);
  if (value === null || typeof value === 'boolean') return String(value);
  return typeof value !== 'object' || value instanceof WholeFloat ? printNumber(value) : undefined;
}

function printNumber(number: JsonNumber): string {
  if (isInteger(number)) return String(number);
  const value = numberOf(number) as number;
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0';
  const size = Math.abs(value);
  if (size < 1e-5 || size >= 1e16) return value.toExponential().replace('+', '');
  return Number.isInteger(value) ? `${value}.0` : String(value);
}

class JsonPrinter {
  readonly #layout: JsonLayout;
  /** Joined once: a join at each level would copy the text as often as it is deep. */
  readonly #pieces: string[] = [];
  #length = 0;
  #values = 0;

  constructor(layout: JsonLayout) {
    this.#layout = layout;
  }

  print(value: JsonValue): string {
    this.#value('', value, 0);
    return this.#pieces.join('');
  }

  /** `lead` goes before it. */
  #value(lead: string, value: JsonValue, depth: number): void {
    this.#values += 1;
    if (this.#values > BOUNDS.values) throw replyError(TOO_LONG);
    const scalar = printScalar(value);
    if (scalar === undefined) this.#container(lead, value as JsonArray | JsonObject, depth);
    else this.#add(lead + scalar);
  }

  #container(lead: string, value: JsonArray | JsonObject, depth: number): void {
    if (depth === BOUNDS.depth) throw replyError(TOO_LONG);
    const stored = this.#layout === COMPACT && isInText(value) ? value.members.untouched : undefined;
    if (stored !== undefined) {
      this.#add(lead + stored);
      return;
    }
    const { indent, newline, space } = this.#layout;
    const isList = isArray(value);
    if ((isList ? value.length : value.size) === 0) {
      this.#add(lead + (isList ? '[]' : '{}'));
      return;
    }
    const outer = newline + indent.repeat(depth);
    const between = `,${outer}${indent}`;
    let next = `${lead}${isList ? '[' : '{'}${outer}${indent}`;
    for (const [name, member] of value.entries()) {
      this.#add(next);
      this.#value(isList ? '' : `${JSON.stringify(name)}:${space}`, member, depth + 1);
      next = between;
    }
    this.#add(outer + (isList ? ']' : '}'));
  }

  #add(text: string): void {
    this.#length += text.length;
    if (this.#length > BOUNDS.length) throw replyError(TOO_LONG);
    this.#pieces.push(text);
  }
}
