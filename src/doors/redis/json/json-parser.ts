/** Reads JSON text (RFC 8259) within the limits of a document. Errors are worded as Redis words them. */
import { replyError } from '../protocol/errors.ts';
import { floatOf, integerOf, type JsonNumber, type JsonObject, type JsonValue, WholeFloat } from './json-model.ts';
import { type Budget, CHARACTERS_PER_STEP, DOCUMENT_DEPTH_MAX, DOCUMENT_VALUES_MAX, LimitText } from './limits.ts';

const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const ARRAY_START = 0x5b;
const BACKSLASH = 0x5c;
const ARRAY_END = 0x5d;
const OBJECT_START = 0x7b;
const OBJECT_END = 0x7d;
/** What a string holds as it is: all but quotes, backslashes and control characters. */
const PLAIN_RUN = /[ !#-[\]-\uffff]*/y;
const LONE_SURROGATE = /\p{Surrogate}/u;

/** Throws a ReplyError. Of members with the same name, the last gives the value and the first the place. */
export function parseJson(text: string): JsonValue {
  return new JsonParser().read(text);
}

/** For a command that reads many documents. Each costs its values or its length, whichever is more, less `paidSteps`. */
export function parseJsonWithin(text: string, budget: Budget | undefined, paidSteps = 0): JsonValue {
  const parser = new JsonParser();
  const value = parser.read(text);
  budget?.spend(Math.max(parser.values, text.length / CHARACTERS_PER_STEP) - paidSteps);
  return value;
}

/** Their values count together. */
export function parseJsonTexts(texts: readonly string[]): JsonValue[] {
  const parser = new JsonParser();
  return texts.map((text) => parser.read(text));
}

class JsonParser {
  values = 0;
  #text = '';
  #at = 0;

  read(text: string): JsonValue {
    this.#text = text;
    this.#at = 0;
    const value = this.#value(0);
    this.#peek();
    if (this.#at < this.#text.length) this.#fail('trailing characters');
    return value;
  }

  #value(depth: number): JsonValue {
    this.values += 1;
    if (this.values > DOCUMENT_VALUES_MAX) throw replyError(LimitText.values);
    const code = this.#peek();
    if (code === QUOTE) return this.#string();
    if (code === MINUS || (code >= ZERO && code <= NINE)) return this.#number();
    if (code === OBJECT_START || code === ARRAY_START) {
      if (depth === DOCUMENT_DEPTH_MAX) throw replyError(LimitText.depth);
      this.#at += 1;
      return code === OBJECT_START ? this.#object(depth + 1) : this.#array(depth + 1);
    }
    if (this.#takesWord('true')) return true;
    if (this.#takesWord('false')) return false;
    return this.#takesWord('null') ? null : this.#fail('expected value');
  }

  #object(depth: number): JsonObject {
    const object: JsonObject = new Map();
    if (this.#takes(OBJECT_END)) return object;
    do {
      if (this.#peek() !== QUOTE) this.#fail('key must be a string');
      const name = this.#string();
      if (!this.#takes(COLON)) this.#fail('expected `:`');
      object.set(name, this.#value(depth));
    } while (this.#takes(COMMA));
    return this.#takes(OBJECT_END) ? object : this.#fail('expected `,` or `}`');
  }

  #array(depth: number): JsonValue[] {
    const array: JsonValue[] = [];
    if (this.#takes(ARRAY_END)) return array;
    do array.push(this.#value(depth));
    while (this.#takes(COMMA));
    return this.#takes(ARRAY_END) ? array : this.#fail('expected `,` or `]`');
  }

  #string(): string {
    const text = this.#text;
    const start = this.#at;
    PLAIN_RUN.lastIndex = start + 1;
    PLAIN_RUN.test(text);
    let end = PLAIN_RUN.lastIndex;
    if (text.charCodeAt(end) === QUOTE) {
      this.#at = end + 1;
      return text.slice(start + 1, end);
    }
    while (end < text.length && text.charCodeAt(end) !== QUOTE) end += text.charCodeAt(end) === BACKSLASH ? 2 : 1;
    this.#at = end;
    const string = this.#unescaped(text.slice(start, end + 1));
    if (LONE_SURROGATE.test(string)) this.#fail('lone surrogate in hex escape');
    this.#at += 1;
    return string;
  }

  #unescaped(quoted: string): string {
    try {
      return JSON.parse(quoted) as string;
    } catch {
      return this.#fail('invalid escape or control character in a string');
    }
  }

  #number(): JsonNumber {
    const text = this.#text;
    const start = this.#at;
    if (text.charCodeAt(start) === MINUS) this.#at += 1;
    const first = this.#at;
    this.#digits();
    const integerEnd = this.#at;
    if (text.charCodeAt(first) === ZERO && integerEnd > first + 1) this.#fail('invalid number');
    if (text.charCodeAt(this.#at) === POINT) {
      this.#at += 1;
      this.#digits();
    }
    if (text[this.#at] === 'e' || text[this.#at] === 'E') {
      const sign = text.charCodeAt(this.#at + 1);
      this.#at += sign === PLUS || sign === MINUS ? 2 : 1;
      this.#digits();
    }
    const written = text.slice(start, this.#at);
    const value = Number(written);
    if (!Number.isFinite(value)) this.#refuse('number out of range');
    if (this.#at > integerEnd || Object.is(value, -0)) return floatOf(value);
    if (Number.isSafeInteger(value)) return value;
    const exact = BigInt(written);
    return exact >= -(2n ** 63n) && exact < 2n ** 64n ? integerOf(exact) : new WholeFloat(value);
  }

  #digits(): void {
    const text = this.#text;
    let at = this.#at;
    while (at < text.length && text.charCodeAt(at) >= ZERO && text.charCodeAt(at) <= NINE) at += 1;
    if (at === this.#at) this.#fail('invalid number');
    this.#at = at;
  }

  /** The next character that is no white space; -1 at the end. */
  #peek(): number {
    for (; this.#at < this.#text.length; this.#at += 1) {
      const code = this.#text.charCodeAt(this.#at);
      if (code !== 0x20 && code !== 0x0a && code !== 0x0d && code !== 0x09) return code;
    }
    return -1;
  }

  #takes(code: number): boolean {
    if (this.#peek() !== code) return false;
    this.#at += 1;
    return true;
  }

  #takesWord(word: string): boolean {
    if (!this.#text.startsWith(word, this.#at)) return false;
    this.#at += word.length;
    return true;
  }

  #fail(reason: string): never {
    return this.#refuse(this.#at < this.#text.length ? reason : 'EOF while parsing a value');
  }

  #refuse(reason: string): never {
    const read = this.#text.slice(0, this.#at + 1);
    let line = 1;
    for (let at = read.indexOf('\n'); at >= 0; at = read.indexOf('\n', at + 1)) line += 1;
    throw replyError(`ERR ${reason} at line ${line} column ${read.length - read.lastIndexOf('\n') - 1}`);
  }
}
