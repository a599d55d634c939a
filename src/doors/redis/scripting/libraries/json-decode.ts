/** cjson.decode: JSON as lua-cjson 2.1 reads it, put on Lua's stack as it is read. Strings are bytes. */
import type { LuaMachine } from '../lua/machine.ts';
import type { JsonSettings } from './json-settings.ts';

const SPACES = new Set([0x20, 0x09, 0x0a, 0x0d]);
const NUMBER = /^[+-]?(?:0[xX][0-9a-fA-F]+|(?:\d+\.?\d*|\.\d+)(?:[eE][+-]?\d+)?|inf(?:inity)?|nan)/i;
const NUMBER_CHARS_MAX = 400;
const ESCAPED: Readonly<Record<string, number>> = {
  '"': 0x22,
  '\\': 0x5c,
  '/': 0x2f,
  b: 0x08,
  f: 0x0c,
  n: 0x0a,
  r: 0x0d,
  t: 0x09,
};

export class JsonDecoder {
  readonly #machine: LuaMachine;
  readonly #state: number;
  readonly #settings: JsonSettings;
  readonly #text: Buffer;
  #at = 0;

  constructor(machine: LuaMachine, state: number, settings: JsonSettings, text: Buffer) {
    this.#machine = machine;
    this.#state = state;
    this.#settings = settings;
    this.#text = text;
  }

  readAll(): void {
    if (this.#text.length >= 2 && (this.#text[0] === 0 || this.#text[1] === 0)) {
      this.#machine.raiseAt(this.#state, 'JSON parser does not support UTF-16 or UTF-32');
    }
    this.#value(0);
    this.#skipSpaces();
    if (this.#at < this.#text.length) this.#fail('the end');
  }

  #skipSpaces(): void {
    while (SPACES.has(this.#text[this.#at] as number)) this.#at += 1;
  }

  #fail(wanted: string): never {
    const found = this.#at >= this.#text.length ? 'T_END' : this.#nameOfToken();
    return this.#machine.raiseAt(this.#state, `Expected ${wanted} but found ${found} at character ${this.#at + 1}`);
  }

  #nameOfToken(): string {
    const names: Readonly<Record<string, string>> = {
      '{': 'T_OBJ_BEGIN',
      '}': 'T_OBJ_END',
      '[': 'T_ARR_BEGIN',
      ']': 'T_ARR_END',
      '"': 'T_STRING',
      ':': 'T_COLON',
      ',': 'T_COMMA',
    };
    const char = String.fromCharCode(this.#text[this.#at] as number);
    if (names[char] !== undefined) return names[char];
    return this.#numberAt() === undefined ? 'invalid token' : 'T_NUMBER';
  }

  #value(depth: number): void {
    const { lua } = this.#machine;
    const state = this.#state;
    this.#skipSpaces();
    const byte = this.#text[this.#at];
    if (byte === 0x22) this.#string();
    else if (byte === 0x7b) this.#object(depth + 1);
    else if (byte === 0x5b) this.#array(depth + 1);
    else if (this.#takes('true')) lua.lua_pushboolean(state, 1);
    else if (this.#takes('false')) lua.lua_pushboolean(state, 0);
    else if (this.#takes('null')) lua.lua_pushlightuserdata(state, 0);
    else {
      const number = this.#numberAt();
      if (number === undefined) this.#fail('value');
      lua.lua_pushnumber(state, number.value);
      this.#at += number.length;
    }
  }

  #takes(word: string): boolean {
    if (this.#text.toString('latin1', this.#at, this.#at + word.length) !== word) return false;
    this.#at += word.length;
    return true;
  }

  #numberAt(): { value: number; length: number } | undefined {
    const text = this.#text.toString('latin1', this.#at, this.#at + NUMBER_CHARS_MAX);
    const found = NUMBER.exec(text)?.[0];
    if (found === undefined) return undefined;
    const isPlain = /^-?(0|[1-9]\d*)(\.|[eE]|$)/.test(found);
    if (!isPlain && !this.#settings.decodeInvalidNumbers) return undefined;
    const lower = found.toLowerCase().replace(/^\+/, '');
    const sign = lower.startsWith('-') ? -1 : 1;
    const digits = lower.replace(/^-/, '');
    let value = Number(digits);
    if (digits.startsWith('inf')) value = Number.POSITIVE_INFINITY;
    return { value: value * sign, length: found.length };
  }

  #deeper(depth: number): void {
    const machine = this.#machine;
    if (depth <= this.#settings.decodeDepth_max && machine.lua.lua_checkstack(this.#state, 6) !== 0) return;
    machine.raiseAt(this.#state, `Found too many nested data structures (${depth})`);
  }

  #array(depth: number): void {
    const { lua } = this.#machine;
    this.#deeper(depth);
    this.#at += 1;
    lua.lua_createtable(this.#state, 0, 0);
    this.#skipSpaces();
    if (this.#text[this.#at] === 0x5d) {
      this.#at += 1;
      return;
    }
    for (let index = 1; ; index += 1) {
      this.#value(depth);
      lua.lua_rawseti(this.#state, -2, index);
      if (this.#isEnd(0x5d, 'comma or array end')) return;
    }
  }

  #object(depth: number): void {
    const { lua } = this.#machine;
    this.#deeper(depth);
    this.#at += 1;
    lua.lua_createtable(this.#state, 0, 0);
    this.#skipSpaces();
    if (this.#text[this.#at] === 0x7d) {
      this.#at += 1;
      return;
    }
    for (;;) {
      this.#skipSpaces();
      if (this.#text[this.#at] !== 0x22) this.#fail('object key string');
      this.#string();
      this.#skipSpaces();
      if (this.#text[this.#at] !== 0x3a) this.#fail('colon');
      this.#at += 1;
      this.#value(depth);
      lua.lua_rawset(this.#state, -3);
      if (this.#isEnd(0x7d, 'comma or object end')) return;
    }
  }

  /** After an element: true at the end, false when another one follows. */
  #isEnd(end: number, wanted: string): boolean {
    this.#skipSpaces();
    const byte = this.#text[this.#at];
    if (byte !== end && byte !== 0x2c) this.#fail(wanted);
    this.#at += 1;
    return byte === end;
  }

  #string(): void {
    const text = this.#text;
    const from = this.#at + 1;
    let end = from;
    while (end < text.length && text[end] !== 0x22 && text[end] !== 0x5c && (text[end] as number) >= 0x20) end += 1;
    if (text[end] === 0x22) {
      this.#machine.pushBytes(this.#state, text, from, end);
      this.#at = end + 1;
      return;
    }
    this.#escapedString(from);
  }

  #escapedString(from: number): void {
    const text = this.#text;
    const bytes: number[] = [];
    let at = from;
    for (;;) {
      const byte = text[at];
      if (byte === 0x22) break;
      if (byte === undefined || byte < 0x20) {
        this.#at = at;
        this.#machine.raiseAt(
          this.#state,
          `Expected value but found ${byte === undefined ? 'unexpected end of string' : 'invalid token'} at character ${at + 1}`,
        );
      }
      if (byte !== 0x5c) {
        bytes.push(byte as number);
        at += 1;
        continue;
      }
      at = this.#escape(at, bytes);
    }
    this.#machine.pushBytes(this.#state, Uint8Array.from(bytes), 0, bytes.length);
    this.#at = at + 1;
  }

  /** Returns where the text goes on. */
  #escape(at: number, bytes: number[]): number {
    const letter = String.fromCharCode(this.#text[at + 1] ?? 0);
    const plain = ESCAPED[letter];
    if (plain !== undefined) {
      bytes.push(plain);
      return at + 2;
    }
    const unit = letter === 'u' ? this.#codeUnit(at) : Number.NaN;
    const next = unit >= 0xd800 && unit < 0xdc00 ? this.#codeUnit(at + 6) : 0;
    const isPair = next >= 0xdc00 && next < 0xe000;
    if (Number.isNaN(unit) || (unit >= 0xd800 && unit < 0xe000 && !isPair)) {
      const why = letter === 'u' ? 'invalid unicode escape code' : 'invalid escape code';
      this.#machine.raiseAt(this.#state, `Expected value but found ${why} at character ${at + 1}`);
    }
    const point = isPair ? 0x1_0000 + ((unit - 0xd800) << 10) + (next - 0xdc00) : unit;
    bytes.push(...Buffer.from(String.fromCodePoint(point), 'utf8'));
    return at + (isPair ? 12 : 6);
  }

  /** The code unit of the escape at `at`; NaN when there is none. */
  #codeUnit(at: number): number {
    const digits = /^\\u([0-9a-fA-F]{4})$/.exec(this.#text.toString('latin1', at, at + 6));
    return digits === null ? Number.NaN : Number.parseInt(digits[1] as string, 16);
  }
}
