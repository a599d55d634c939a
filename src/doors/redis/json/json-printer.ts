/** Writes JSON text as Redis does. */
import { replyError } from '../protocol/errors.ts';
import { isInteger, type JsonNumber, type JsonValue, numberOf } from './json-model.ts';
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
  return new JsonPrinter(layout, OF_REPLY, { bytes: tooLong, values: tooLong, depth: tooLong }).print(value, 0);
}

/** The text that is stored. Throws a ReplyError beyond the limits of a document. */
export function printDocument(value: JsonValue): Buffer {
  const bytes = Buffer.from(new JsonPrinter(COMPACT, OF_DOCUMENT, LimitText).print(value, 0));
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
  #length = 0;
  #values = 0;

  constructor(layout: JsonLayout, bounds: Bounds, refusals: Refusals) {
    this.#layout = layout;
    this.#bounds = bounds;
    this.#refusals = refusals;
  }

  print(value: JsonValue, depth: number): string {
    this.#values += 1;
    if (this.#values > this.#bounds.values) throw replyError(this.#refusals.values);
    if (typeof value === 'string') return this.#counted(JSON.stringify(value));
    if (value === null || typeof value === 'boolean') return this.#counted(String(value));
    if (!Array.isArray(value) && !(value instanceof Map)) return this.#counted(printNumber(value));
    if (depth === this.#bounds.depth) throw replyError(this.#refusals.depth);
    const parts: string[] = [];
    if (Array.isArray(value)) {
      for (const element of value) parts.push(this.print(element, depth + 1));
      return `[${this.#lines(parts, depth)}]`;
    }
    for (const [name, member] of value)
      parts.push(this.#counted(`${JSON.stringify(name)}:${this.#layout.space}`) + this.print(member, depth + 1));
    return `{${this.#lines(parts, depth)}}`;
  }

  #lines(parts: readonly string[], depth: number): string {
    const { indent, newline } = this.#layout;
    if (parts.length === 0 || (indent === '' && newline === '')) return parts.join(',');
    this.#count((parts.length + 1) * (newline.length + indent.length * (depth + 1)));
    const outer = newline + indent.repeat(depth);
    return outer + indent + parts.join(`,${outer}${indent}`) + outer;
  }

  #counted(text: string): string {
    this.#count(text.length);
    return text;
  }

  #count(length: number): void {
    this.#length += length;
    if (this.#length > this.#bounds.length) throw replyError(this.#refusals.bytes);
  }
}
