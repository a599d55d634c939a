/** cjson.encode: as lua-cjson 2.1 writes it. */
import { LuaType } from '../lua/exports.ts';
import type { LuaMachine } from '../lua/machine.ts';
import { ByteWriter } from './byte-writer.ts';
import type { JsonSettings } from './json-settings.ts';
import { shapeOfTable } from './table-shape.ts';

const TYPE_NAMES = ['nil', 'boolean', 'userdata', 'number', 'string', 'table', 'function', 'userdata', 'thread'];
const ESCAPES = new Map<number, string>([
  [0x08, '\\b'],
  [0x09, '\\t'],
  [0x0a, '\\n'],
  [0x0c, '\\f'],
  [0x0d, '\\r'],
  [0x22, '\\"'],
  [0x2f, '\\/'],
  [0x5c, '\\\\'],
]);
for (let code = 0; code < 0x20; code += 1) {
  if (!ESCAPES.has(code)) ESCAPES.set(code, `\\u00${code.toString(16).padStart(2, '0')}`);
}
ESCAPES.set(0x7f, '\\u007f');

export class JsonEncoder {
  readonly #machine: LuaMachine;
  readonly #state: number;
  readonly #settings: JsonSettings;
  readonly out = new ByteWriter();

  constructor(machine: LuaMachine, state: number, settings: JsonSettings) {
    this.#machine = machine;
    this.#state = state;
    this.#settings = settings;
  }

  /** Writes the value on the top of the stack and leaves it there. */
  write(depth: number): void {
    const { lua } = this.#machine;
    const state = this.#state;
    const type = lua.lua_type(state, -1);
    if (type === LuaType.string) this.#string();
    else if (type === LuaType.number) this.#number();
    else if (type === LuaType.boolean) this.out.text(lua.lua_toboolean(state, -1) !== 0 ? 'true' : 'false');
    else if (type === LuaType.table) this.#table(depth + 1);
    else if (type === LuaType.nil) this.out.text('null');
    else if (type === LuaType.lightUserdata && lua.lua_touserdata(state, -1) === 0) this.out.text('null');
    else this.#fail(TYPE_NAMES[type] as string, 'type not supported');
  }

  #fail(what: string, why: string): never {
    return this.#machine.raiseAt(this.#state, `Cannot serialise ${what}: ${why}`);
  }

  #table(depth: number): void {
    const machine = this.#machine;
    const { lua } = machine;
    const state = this.#state;
    if (depth > this.#settings.encodeDepth_max || lua.lua_checkstack(state, 6) === 0) {
      machine.raiseAt(state, `Cannot serialise, excessive nesting (${depth})`);
    }
    const { count, greatest } = shapeOfTable(machine, state);
    if (greatest > 0 && !this.#isSparse(greatest, count)) this.#array(greatest, depth);
    else this.#object(depth);
  }

  /** True: it is written as an object. */
  #isSparse(greatest: number, count: number): boolean {
    const { sparseConvert, sparseRatio, sparseSafe } = this.#settings;
    if (sparseRatio <= 0 || greatest <= count * sparseRatio || greatest <= sparseSafe) return false;
    if (!sparseConvert) this.#fail('table', 'excessively sparse array');
    return true;
  }

  #array(length: number, depth: number): void {
    const { lua } = this.#machine;
    this.out.byte(0x5b);
    for (let index = 1; index <= length; index += 1) {
      if (index > 1) this.out.byte(0x2c);
      lua.lua_rawgeti(this.#state, -1, index);
      this.write(depth);
      lua.lua_settop(this.#state, -2);
    }
    this.out.byte(0x5d);
  }

  #object(depth: number): void {
    const { lua } = this.#machine;
    const state = this.#state;
    this.out.byte(0x7b);
    let isFirst = true;
    lua.lua_pushnil(state);
    while (lua.lua_next(state, -2) !== 0) {
      if (!isFirst) this.out.byte(0x2c);
      isFirst = false;
      lua.lua_pushvalue(state, -2);
      const type = lua.lua_type(state, -1);
      if (type === LuaType.string) this.#string();
      else if (type === LuaType.number) {
        this.out.byte(0x22);
        this.#number();
        this.out.byte(0x22);
      } else this.#fail(TYPE_NAMES[type] as string, 'table key must be a number or string');
      lua.lua_settop(state, -2);
      this.out.byte(0x3a);
      this.write(depth);
      lua.lua_settop(state, -2);
    }
    this.out.byte(0x7d);
  }

  #number(): void {
    const machine = this.#machine;
    const { lua } = machine;
    const value = lua.lua_tonumber(this.#state, -1);
    if (!Number.isFinite(value)) {
      const { encodeInvalidNumbers } = this.#settings;
      if (encodeInvalidNumbers === false) this.#fail('number', 'must not be NaN or Inf');
      this.out.text(encodeInvalidNumbers === 'null' ? 'null' : String(value).replace('Infinity', 'inf').toLowerCase());
      return;
    }
    if (Number.isSafeInteger(value) && Math.abs(value) < 1e14 && !Object.is(value, -0)) {
      this.out.text(String(value));
      return;
    }
    // Lua's own way of writing numbers; on a copy, since it makes a text of what is on the stack.
    lua.lua_pushvalue(this.#state, -1);
    this.out.text(machine.text(this.#state, -1));
    lua.lua_settop(this.#state, -2);
  }

  #string(): void {
    const machine = this.#machine;
    const from = machine.stringAt(this.#state, -1);
    const end = from + machine.lengthRead;
    const { bytes } = machine;
    const { out } = this;
    out.byte(0x22);
    let plain = from;
    for (let at = from; at < end; at += 1) {
      const escaped = ESCAPES.get(bytes[at] as number);
      if (escaped === undefined) continue;
      out.bytes(bytes, plain, at - plain);
      out.text(escaped);
      plain = at + 1;
    }
    out.bytes(bytes, plain, end - plain);
    out.byte(0x22);
  }
}
