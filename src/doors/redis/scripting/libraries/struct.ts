/** The library `struct`: values in binary formats, with C's sizes and alignments. */
import type { LuaFunction } from '../lua/exports.ts';
import type { LuaMachine } from '../lua/machine.ts';
import { argumentError, bytesArgument, numberArgument, textArgument } from './arguments.ts';

const SIZES: Readonly<Record<string, number>> = { b: 1, B: 1, h: 2, H: 2, l: 8, L: 8, T: 8, f: 4, d: 8, x: 1 };
const INT_BYTES = 4;
const INT_BYTES_MAX = 32;
const ALIGN_DEFAULT = 8;
const SIZE_MAX = 2 ** 31 - 1;

interface Item {
  readonly letter: string;
  /** For `c0` and `s`: found with the value. */
  readonly size: number;
  /** Bytes before it that only align it. */
  readonly padding: number;
  readonly isLittle: boolean;
}

/** Cuts a format into its items, one at a time, since padding depends on where each begins. */
class Format {
  #at = 0;
  #isLittle = true;
  #align = 1;
  readonly #text: string;
  readonly #fail: (text: string) => never;

  constructor(text: string, fail: (text: string) => never) {
    this.#text = text;
    this.#fail = fail;
  }

  next(position: number): Item | undefined {
    while (this.#at < this.#text.length) {
      const letter = this.#text[this.#at] as string;
      this.#at += 1;
      if (letter === ' ') continue;
      if (letter === '>') this.#isLittle = false;
      else if (letter === '<') this.#isLittle = true;
      else if (letter === '!') {
        const align = this.#number(ALIGN_DEFAULT);
        if (align === 0 || (align & (align - 1)) !== 0) this.#fail('alignment is not a power of 2');
        this.#align = align;
      } else {
        const size = this.#sizeOf(letter);
        return { letter, size, padding: this.#padding(letter, size, position), isLittle: this.#isLittle };
      }
    }
    return undefined;
  }

  #sizeOf(letter: string): number {
    const fixed = SIZES[letter];
    if (fixed !== undefined) return fixed;
    if (letter === 'c') return this.#number(1);
    if (letter === 's') return 0;
    if (letter !== 'i' && letter !== 'I') this.#fail(`invalid format option '${letter}'`);
    const size = this.#number(INT_BYTES);
    if (size > INT_BYTES_MAX) {
      this.#fail(`integral size ${size} is larger than limit of ${INT_BYTES_MAX}`);
    }
    return size;
  }

  #padding(letter: string, size: number, position: number): number {
    const align = Math.min(size, this.#align);
    if (size === 0 || letter === 'c' || letter === 'x' || align < 2) return 0;
    return (align - (position & (align - 1))) & (align - 1);
  }

  #number(otherwise: number): number {
    const digits = /^\d+/.exec(this.#text.slice(this.#at, this.#at + 12))?.[0];
    if (digits === undefined) return otherwise;
    this.#at += digits.length;
    const value = Number(digits);
    if (value > SIZE_MAX) this.#fail('integral size overflow');
    return value;
  }
}

function integerBytes(value: number, size: number, isLittle: boolean): Buffer {
  const bytes = Buffer.alloc(size);
  let rest = BigInt.asUintN(64, BigInt(Number.isFinite(value) ? Math.trunc(value) : 0));
  for (let index = 0; index < size; index += 1) {
    bytes[isLittle ? index : size - 1 - index] = Number(rest & 0xffn);
    rest >>= 8n;
  }
  return bytes;
}

function integerOf(bytes: Buffer, isLittle: boolean, isSigned: boolean): number {
  let value = 0n;
  for (let index = 0; index < bytes.length; index += 1) {
    const byte = bytes[isLittle ? bytes.length - 1 - index : index] as number;
    value = BigInt.asUintN(64, (value << 8n) | BigInt(byte));
  }
  return Number(isSigned ? BigInt.asIntN(Math.min(64, bytes.length * 8), value) : value);
}

function floatBytes(value: number, { size, isLittle }: Item): Buffer {
  const bytes = Buffer.alloc(size);
  if (size === 4) isLittle ? bytes.writeFloatLE(value) : bytes.writeFloatBE(value);
  else isLittle ? bytes.writeDoubleLE(value) : bytes.writeDoubleBE(value);
  return bytes;
}

function floatOf(bytes: Buffer, { size, isLittle }: Item): number {
  if (size === 4) return isLittle ? bytes.readFloatLE() : bytes.readFloatBE();
  return isLittle ? bytes.readDoubleLE() : bytes.readDoubleBE();
}

const isFloat = (letter: string): boolean => letter === 'f' || letter === 'd';

export function structLibrary(machine: LuaMachine): Record<string, LuaFunction> {
  const { lua } = machine;
  const formatOf = (state: number, name: string): Format =>
    new Format(textArgument(machine, state, 1, name), (text) =>
      text.startsWith('invalid') ? argumentError(machine, state, 1, name, text) : machine.raiseAt(state, text),
    );

  const textBytes = (state: number, index: number, { letter, size }: Item): Buffer => {
    const text = bytesArgument(machine, state, index, 'pack');
    if (letter === 's') return Buffer.concat([text, Buffer.alloc(1)]);
    if (size > text.length) argumentError(machine, state, index, 'pack', 'string too short');
    return size === 0 ? text : text.subarray(0, size);
  };

  const pack: LuaFunction = (state) => {
    const format = formatOf(state, 'pack');
    const parts: Buffer[] = [];
    let position = 0;
    let index = 2;
    const add = (bytes: Buffer): void => {
      parts.push(bytes);
      position += bytes.length;
    };
    for (let item = format.next(0); item !== undefined; item = format.next(position)) {
      add(Buffer.alloc(item.padding));
      const { letter, size, isLittle } = item;
      if (letter === 'x') {
        add(Buffer.alloc(1));
        continue;
      }
      if (letter === 's' || letter === 'c') add(textBytes(state, index, item));
      else {
        const value = numberArgument(machine, state, index, 'pack');
        add(isFloat(letter) ? floatBytes(value, item) : integerBytes(value, size, isLittle));
      }
      index += 1;
    }
    machine.pushBytes(state, Buffer.concat(parts), 0, position);
    return 1;
  };

  const unpack: LuaFunction = (state) => {
    const format = formatOf(state, 'unpack');
    const data = bytesArgument(machine, state, 2, 'unpack');
    let position = lua.lua_gettop(state) < 3 ? 0 : Math.trunc(numberArgument(machine, state, 3, 'unpack')) - 1;
    if (position < 0) argumentError(machine, state, 3, 'unpack', 'offset must be 1 or greater');
    let count = 0;
    /** The last number, which may be the length of a text. */
    let last: number | undefined;
    for (let item = format.next(position); item !== undefined; item = format.next(position)) {
      position += item.padding;
      if (lua.lua_checkstack(state, 4) === 0) machine.raiseAt(state, 'stack overflow (too many results)');
      const { letter, isLittle } = item;
      let { size } = item;
      const tooShort = (): never => argumentError(machine, state, 2, 'unpack', 'data string too short');
      if (position + size > data.length) tooShort();
      if (letter === 'x') {
        position += 1;
        continue;
      }
      if (letter === 's') {
        const end = data.indexOf(0, position);
        if (end < 0) argumentError(machine, state, 2, 'unpack', 'unfinished string in data');
        machine.pushBytes(state, data, position, end);
        position = end + 1;
        count += 1;
        last = undefined;
        continue;
      }
      if (letter === 'c') {
        if (size === 0) {
          if (last === undefined) machine.raiseAt(state, "format 'c0' needs a previous size");
          size = last as number;
          lua.lua_settop(state, -2);
          count -= 1;
          if (size < 0 || position + size > data.length) tooShort();
        }
        machine.pushBytes(state, data, position, position + size);
        last = undefined;
      } else {
        const bytes = data.subarray(position, position + size);
        last = isFloat(letter) ? floatOf(bytes, item) : integerOf(bytes, isLittle, letter === letter.toLowerCase());
        lua.lua_pushnumber(state, last);
      }
      position += size;
      count += 1;
    }
    lua.lua_pushnumber(state, position + 1);
    return count + 1;
  };

  const size: LuaFunction = (state) => {
    const format = formatOf(state, 'size');
    let position = 0;
    for (let item = format.next(0); item !== undefined; item = format.next(position)) {
      if (item.letter === 's') argumentError(machine, state, 1, 'size', "option 's' has no fixed size");
      if (item.letter === 'c' && item.size === 0) {
        argumentError(machine, state, 1, 'size', "option 'c0' has no fixed size");
      }
      position += item.padding + item.size;
    }
    lua.lua_pushnumber(state, position);
    return 1;
  };
  return { pack, unpack, size };
}
