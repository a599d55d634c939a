/**
 * The members of one array or object in stored text, which is compact and well-formed. They are found by passing over those before them,
 * and become values only when they are asked for. What nobody has asked for is stored again as the bytes that it was.
 */
import type { JsonValue } from './json-model.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const ARRAY_START = 0x5b;
const ARRAY_END = 0x5d;
const OBJECT_START = 0x7b;
const OBJECT_END = 0x7d;
/** Each value costs a little to begin with, so after so many it is cheaper to parse all at once. */
const OPENED_MAX = 16;

export interface Member {
  /** Its place in the text: among the members, and in bytes. `start` is before its name. All are -1 for one that began with a value. */
  readonly index: number;
  readonly start: number;
  readonly valueStart: number;
  readonly end: number;
  /** In an object, once it has a value. */
  name: string | undefined;
  /** Undefined until it is opened or set. */
  value: JsonValue | undefined;
}

/** Makes values of text[start, end). */
export interface TextSource {
  readonly text: Buffer;
  open(start: number, end: number): JsonValue;
  /** With nothing left for later. */
  parse(start: number, end: number): JsonValue;
}

export const addedMember = (name: string | undefined, value: JsonValue): Member => ({
  index: -1,
  start: -1,
  valueStart: -1,
  end: -1,
  name,
  value,
});

export class TextMembers {
  /** From the first on. Whoever adds or removes some has called `all`. */
  found: Member[] = [];
  readonly #source: TextSource;
  readonly #start: number;
  readonly #end: number;
  /** Where the first member begins that has not been found; `#end` after the last. */
  #rest: number;
  #count = 0;
  #opened = 0;

  /** [start, end) has the brackets too. */
  constructor(source: TextSource, start: number, end: number) {
    this.#source = source;
    this.#start = start;
    this.#end = end;
    this.#rest = end - start === 2 ? end : start + 1;
  }

  get text(): Buffer {
    return this.#source.text;
  }

  /** Its whole text, unless any member may have changed. */
  get untouched(): string | undefined {
    const isUntouched = this.found.length === this.#count && this.found.every(({ value }) => value === undefined);
    return isUntouched ? this.text.toString('utf8', this.#start, this.#end) : undefined;
  }

  at(index: number): Member | undefined {
    while (index >= this.found.length && this.#rest < this.#end) this.#findNext();
    return this.found[index];
  }

  all(): Member[] {
    this.at(Number.MAX_SAFE_INTEGER);
    return this.found;
  }

  valueOf(member: Member): JsonValue {
    if (member.value !== undefined) return member.value;
    this.#opened += 1;
    if (this.#opened > OPENED_MAX) this.openAll();
    else member.value = this.#source.open(member.valueStart, member.end);
    return member.value as JsonValue;
  }

  /** Each of them has its name and value. */
  openAll(): Member[] {
    const members = this.found;
    if (this.#rest === this.#end && members.every(({ value }) => value !== undefined)) return members;
    const whole = this.#source.parse(this.#start, this.#end) as JsonValue[] | Map<string, JsonValue>;
    const [names, values] = Array.isArray(whole) ? [[], whole] : [[...whole.keys()], [...whole.values()]];
    for (const member of members) {
      if (member.value !== undefined) continue;
      member.name = names[member.index];
      member.value = values[member.index];
    }
    for (; this.#count < values.length; this.#count += 1)
      members.push(addedMember(names[this.#count], values[this.#count] as JsonValue));
    this.#rest = this.#end;
    return members;
  }

  loadedValues(): JsonValue[] {
    return this.found.flatMap(({ value }) => (value === undefined ? [] : [value]));
  }

  /** In order: the members that have a value, and between them the text of the others, without commas around it. */
  *stretches(): Generator<Member | Buffer> {
    let [from, to] = [0, 0];
    const rest = { start: this.#rest, end: this.#end - 1, value: undefined };
    for (const member of this.#rest < this.#end ? [...this.found, rest] : this.found) {
      if (to > from && (member.value !== undefined || member.start !== to + 1)) {
        yield this.text.subarray(from, to);
        from = to;
      }
      if (member.value !== undefined) yield member as Member;
      else [from, to] = [to > from ? from : member.start, member.end];
    }
    if (to > from) yield this.text.subarray(from, to);
  }

  #findNext(): void {
    const { text } = this;
    const start = this.#rest;
    const valueStart = text[this.#start] === OBJECT_START ? stringEnd(text, start) + 1 : start;
    const end = valueEnd(text, valueStart, this.#end - 1);
    this.found.push({ index: this.#count, start, valueStart, end, name: undefined, value: undefined });
    this.#count += 1;
    this.#rest = end + 1;
  }
}

/** Behind the string that begins at `start`. No byte of a longer character in UTF-8 is a quote or a backslash. */
function stringEnd(text: Buffer, start: number): number {
  let at = start + 1;
  for (; at < text.length; at += 1) {
    const byte = text[at];
    if (byte === QUOTE) break;
    if (byte === BACKSLASH) at += 1;
  }
  return at + 1;
}

/** The comma behind the value that begins at `start`, or else `end`. */
function valueEnd(text: Buffer, start: number, end: number): number {
  let depth = 0;
  for (let at = start; at < end;) {
    const byte = text[at];
    if (byte === COMMA && depth === 0) return at;
    if (byte === ARRAY_START || byte === OBJECT_START) depth += 1;
    else if (byte === ARRAY_END || byte === OBJECT_END) depth -= 1;
    at = byte === QUOTE ? stringEnd(text, at) : at + 1;
  }
  return end;
}
