/** Writes JSON text as Redis does. */
import { replyError } from '../protocol/errors.ts';
import { isInteger, type JsonNumber, type JsonObject, type JsonValue, numberOf } from './json-model.ts';
import { DOCUMENT_BYTES_MAX, DOCUMENT_DEPTH_MAX, DOCUMENT_VALUES_MAX, LimitText } from './limits.ts';

/** The options of JSON.GET. */
export interface JsonLayout {
  readonly indent: string;
  readonly newline: string;
  readonly space: string;
}

export const COMPACT: JsonLayout = { indent: '', newline: '', space: '' };

interface Bounds {
  readonly length: number;
  readonly values: number;
  readonly depth: number;
}

const OF_DOCUMENT: Bounds = { length: DOCUMENT_BYTES_MAX, values: DOCUMENT_VALUES_MAX, depth: DOCUMENT_DEPTH_MAX };
/** A reply may hold parts of a document several times, in a list in an object. */
const OF_REPLY: Bounds = {
  length: 4 * DOCUMENT_BYTES_MAX,
  values: 4 * DOCUMENT_VALUES_MAX,
  depth: DOCUMENT_DEPTH_MAX + 2,
};

/** Throws a ReplyError for a text that is far larger than any document. */
export function printJson(value: JsonValue, layout: JsonLayout = COMPACT): string {
  const tooLong = 'ERR the reply is too long; ask for less at a time';
  return new JsonPrinter(layout, OF_REPLY, { bytes: tooLong, values: tooLong, depth: tooLong }).print(value);
}

/** The text that is stored. Throws a ReplyError beyond the limits of a document. */
export function printDocument(value: JsonValue): Buffer {
  const bytes = Buffer.from(new JsonPrinter(COMPACT, OF_DOCUMENT, LimitText).print(value));
  if (bytes.length > DOCUMENT_BYTES_MAX) throw replyError(LimitText.bytes);
  return bytes;
}

function printNumber(number: JsonNumber): string {
  if (isInteger(number)) return String(number);
  const value = numberOf(number) as number;
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0';
  const size = Math.abs(value);
  if (size < 1e-5 || size >= 1e16) return value.toExponential().replace('+', '');
  return Number.isInteger(value) ? `${value}.0` : String(value);
}

type Refusals = Readonly<Record<'bytes' | 'values' | 'depth', string>>;

class JsonPrinter {
  readonly #layout: JsonLayout;
  readonly #bounds: Bounds;
  readonly #refusals: Refusals;
  /** Joined once: a join at each level would copy the text as often as it is deep. */
  readonly #pieces: string[] = [];
  #length = 0;
  #values = 0;

  constructor(layout: JsonLayout, bounds: Bounds, refusals: Refusals) {
    this.#layout = layout;
    this.#bounds = bounds;
    this.#refusals = refusals;
  }

  print(value: JsonValue): string {
    this.#value('', value, 0);
    return this.#pieces.join('');
  }

  /** `lead` goes before it. */
  #value(lead: string, value: JsonValue, depth: number): void {
    this.#values += 1;
    if (this.#values > this.#bounds.values) throw replyError(this.#refusals.values);
    if (typeof value === 'string') this.#add(lead + JSON.stringify(value));
    else if (value === null || typeof value === 'boolean') this.#add(lead + String(value));
    else if (Array.isArray(value) || value instanceof Map) this.#container(lead, value, depth);
    else this.#add(lead + printNumber(value));
  }

  #container(lead: string, value: JsonValue[] | JsonObject, depth: number): void {
    if (depth === this.#bounds.depth) throw replyError(this.#refusals.depth);
    const { indent, newline, space } = this.#layout;
    const isArray = Array.isArray(value);
    if ((isArray ? value.length : value.size) === 0) {
      this.#add(lead + (isArray ? '[]' : '{}'));
      return;
    }
    const outer = newline + indent.repeat(depth);
    const between = `,${outer}${indent}`;
    let next = `${lead}${isArray ? '[' : '{'}${outer}${indent}`;
    for (const [name, member] of value.entries()) {
      this.#add(next);
      this.#value(isArray ? '' : `${JSON.stringify(name)}:${space}`, member, depth + 1);
      next = between;
    }
    this.#add(outer + (isArray ? ']' : '}'));
  }

  #add(text: string): void {
    this.#length += text.length;
    if (this.#length > this.#bounds.length) throw replyError(this.#refusals.bytes);
    this.#pieces.push(text);
  }
}
