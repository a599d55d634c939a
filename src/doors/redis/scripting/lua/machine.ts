/**
 * One Lua 5.1 in WebAssembly: its memory, the way of strings into it and out of it, and functions of this program that Lua calls. Strings are
 * bytes. The module is used without the glue that comes with it, which knows UTF-8 only and would give Lua files and the environment.
 *
 * An error of Lua leaves a function of this program as a JavaScript exception that only this file catches. Any other exception goes through
 * Lua's frames, too, and ends the script whatever `pcall` it is in; Lua's own state is then not fit to be used again, and the machine is
 * thrown away.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { assert } from '../../../../base/assert.ts';
import { copyBytes, copyText } from '../../../../base/copy-bytes.ts';
import { share_bytes } from '../../../../base/memory-shares.ts';
import { meteredModule, setMeter } from '../../../common/wasm/metering.ts';
import {
  functionWrapper,
  I32,
  type WasmImports,
  WasmInstance,
  type WasmModule,
  WasmModuleOf,
} from '../../../common/wasm/web-assembly.ts';
import { GLOBALS_INDEX, type LuaExports, type LuaFunction, REGISTRY_INDEX } from './exports.ts';

const PAGE_BYTES = 65_536;
/** What scripts may hold at a time, the engine's own memory included. */
export const MEMORY_BYTES_MAX = 512 * 1_048_576;
/** The same on this machine. */
export const USABLE_BYTES = Math.min(MEMORY_BYTES_MAX, share_bytes('request'));
const SCRATCH_BYTES = 65_536;
/** What this program does with a string is not metered, so `atWork` is called before each long one. */
const LONG_STRING_BYTES = 1_024;

const wrapFunction = functionWrapper([I32], [I32]);

/** How `lua_error` leaves the frames above the next `pcall`. */
const longJump = { name: 'an error of Lua' };

/** Only when the first script comes is the module read and compiled: some milliseconds, once. */
let compiled: WasmModule | undefined;

function moduleOfLua(): WasmModule {
  compiled ??= meteredModule(
    readFileSync(createRequire(import.meta.url).resolve('wasmoon-lua5.1/dist/liblua5.1.wasm')),
  );
  return compiled;
}

export class LuaMachine {
  readonly lua: LuaExports;
  readonly state: number;
  /** All of Lua's memory; another object after it has grown. */
  bytes: Buffer;
  #words: Uint32Array;
  /** Told now and then while Lua is at work. May throw. */
  atWork: () => void = () => undefined;
  readonly #scratch: number;
  readonly #length: number;
  readonly #firstBytes: number;

  constructor() {
    const instance = new WasmInstance(moduleOfLua(), this.#imports());
    setMeter(instance.exports, () => this.atWork());
    // V8 keeps so many exports in a hash table, but compiles calls to the functions of a prototype as direct ones.
    const lua = Object.create({ ...instance.exports }) as LuaExports;
    this.lua = lua;
    this.bytes = Buffer.from(lua.memory.buffer);
    this.#words = new Uint32Array(lua.memory.buffer);
    this.#firstBytes = this.bytes.length;
    lua.emscripten_stack_init();
    lua.__wasm_call_ctors();
    this.state = lua.luaL_newstate();
    this.#scratch = lua.malloc(SCRATCH_BYTES);
    this.#length = lua.malloc(4);
    assert(this.state !== 0 && this.#scratch !== 0 && this.#length !== 0, 'a new Lua has memory');
    this.#openLibraries();
  }

  get usedBytes(): number {
    return this.bytes.length;
  }

  /** What a new machine would give back. Each begins with 20 MiB, which is more than a small node's share for caches. */
  get grownBytes(): number {
    return this.bytes.length - this.#firstBytes;
  }

  #openLibraries(): void {
    const { lua, state } = this;
    const { luaopen_base, luaopen_table, luaopen_string, luaopen_math, luaopen_debug } = lua;
    const libraries: [string, LuaFunction][] = [
      ['', luaopen_base],
      ['table', luaopen_table],
      ['string', luaopen_string],
      ['math', luaopen_math],
      ['debug', luaopen_debug],
    ];
    for (const [name, open] of libraries) {
      lua.lua_pushcclosure(state, this.#place(open), 0);
      this.pushText(state, name);
      lua.lua_call(state, 1, 0);
    }
    lua.lua_settop(state, 0);
  }

  /** The module asks for files, clocks and the environment: it gets none of them. */
  #imports(): WasmImports {
    const fail = (): number => -1;
    const own: Record<string, (...args: number[]) => number | undefined> = {
      invoke_vii: (place = 0, first = 0, second = 0) => {
        const { lua } = this;
        const stack = lua.emscripten_stack_get_current();
        try {
          (lua.__indirect_function_table.get(place) as (a: number, b: number) => void)(first, second);
        } catch (error) {
          if (error !== longJump) throw error;
          lua._emscripten_stack_restore(stack);
          lua.setThrew(1, 0);
        }
        return undefined;
      },
      _emscripten_throw_longjmp: () => {
        throw longJump;
      },
      emscripten_resize_heap: (needed = 0) => this.#grow(needed >>> 0),
    };
    const imports: WasmImports = {};
    for (const { module, name } of WasmModuleOf.imports(moduleOfLua())) {
      const functions = imports[module] ?? {};
      functions[name] = own[name] ?? fail;
      imports[module] = functions;
    }
    return imports;
  }

  /** False when there is no more: Lua says `not enough memory` then. */
  #grow(needed: number): number {
    this.atWork();
    const { memory } = this.lua;
    const now = memory.buffer.byteLength;
    if (needed > USABLE_BYTES) return 0;
    const wanted = Math.min(USABLE_BYTES, Math.max(needed, now * 1.5));
    memory.grow(Math.ceil((wanted - now) / PAGE_BYTES));
    this.bytes = Buffer.from(memory.buffer);
    this.#words = new Uint32Array(memory.buffer);
    return 1;
  }

  // --- functions of this program

  #place(exported: unknown): number {
    const table = this.lua.__indirect_function_table;
    const place = table.grow(1);
    table.set(place, exported);
    return place;
  }

  /** Puts a function on the stack. */
  pushFunction(run: LuaFunction): void {
    this.lua.lua_pushcclosure(this.state, this.#place(wrapFunction(run)), 0);
  }

  /** Puts a global such as `pairs` or `string.sub` on the stack, while the machine is being made. */
  pushGlobal(path: string): void {
    const { lua, state } = this;
    lua.lua_pushvalue(state, GLOBALS_INDEX);
    for (const name of path.split('.')) {
      this.pushText(state, name);
      lua.lua_rawget(state, -2);
      lua.lua_remove(state, -2);
    }
  }

  /** Replaces a function of Lua's own library. `original` runs in the wrapper's frame, so its errors keep their words and places. */
  wrap(path: string, run: (state: number, original: LuaFunction) => number): void {
    const { lua, state } = this;
    const dot = path.indexOf('.');
    this.pushGlobal(dot < 0 ? '_G' : path.slice(0, dot));
    this.pushText(state, path.slice(dot + 1));
    this.pushGlobal(path);
    const original = lua.__indirect_function_table.get(lua.lua_tocfunction(state, -1)) as LuaFunction;
    const upvalues = lua.lua_getupvalue(state, -1, 1) === 0 ? 0 : 1;
    lua.lua_pushcclosure(state, this.#place(wrapFunction((caller: number) => run(caller, original))), upvalues);
    lua.lua_remove(state, -2);
    lua.lua_rawset(state, -3);
    lua.lua_settop(state, -2);
  }

  /** A table of functions and of constants on the stack. */
  pushLibrary(library: Readonly<Record<string, LuaFunction | number | string>>): void {
    const { lua, state } = this;
    lua.lua_createtable(state, 0, 16);
    for (const [name, value] of Object.entries(library)) {
      this.pushText(state, name);
      if (typeof value === 'function') this.pushFunction(value);
      else if (typeof value === 'number') lua.lua_pushnumber(state, value);
      else this.pushText(state, value);
      lua.lua_rawset(state, -3);
    }
  }

  // --- strings

  pushBytes(state: number, source: Uint8Array, start: number, end: number): void {
    const { lua } = this;
    const length = end - start;
    const at = length <= SCRATCH_BYTES ? this.#scratch : lua.malloc(length);
    if (at === 0) this.raise(state, 'not enough memory');
    copyBytes(source, start, end, this.bytes, at);
    lua.lua_pushlstring(state, at, length);
    if (at !== this.#scratch) lua.free(at);
  }

  /** One byte for each char. */
  pushText(state: number, text: string): void {
    if (text.length > SCRATCH_BYTES) {
      this.pushBytes(state, Buffer.from(text, 'latin1'), 0, text.length);
      return;
    }
    copyText(text, this.bytes, this.#scratch);
    this.lua.lua_pushlstring(state, this.#scratch, text.length);
  }

  /** Where the string at `index` begins in `bytes`; `lengthRead` then has its length. A number there becomes a string. */
  stringAt(state: number, index: number): number {
    const at = this.lua.lua_tolstring(state, index, this.#length);
    if (this.lengthRead > LONG_STRING_BYTES) this.atWork();
    return at;
  }

  get lengthRead(): number {
    return this.#words[this.#length >>> 2] as number;
  }

  text(state: number, index: number): string {
    const at = this.stringAt(state, index);
    return at === 0 ? '' : this.bytes.latin1Slice(at, at + this.lengthRead);
  }

  copy(state: number, index: number): Buffer {
    const at = this.stringAt(state, index);
    const copy = Buffer.allocUnsafe(at === 0 ? 0 : this.lengthRead);
    copyBytes(this.bytes, at, at + copy.length, copy, 0);
    return copy;
  }

  /** Ends the function that Lua has called with an error of Lua: a text, without a place. */
  raise(state: number, text: string): never {
    this.pushText(state, text);
    return this.raiseTop(state);
  }

  /** The same, with the place in the script before the text. */
  raiseAt(state: number, text: string): never {
    this.lua.luaL_where(state, 1);
    return this.raise(state, this.text(state, -1) + text);
  }

  /** The same with what is on the top of the stack. */
  raiseTop(state: number): never {
    this.lua.lua_error(state);
    throw new Error('lua_error does not return');
  }

  // --- programs

  /** Puts the compiled text on the stack. False: the error's text is there instead. */
  load(text: Uint8Array, name: string): boolean {
    const { lua, state } = this;
    // Text only: compiled programs that were made up can do anything.
    if (text[0] === 0x1b) {
      this.pushText(state, `${name.slice(1)}: compiled programs are not taken`);
      return false;
    }
    const at = lua.malloc(text.length + name.length + 1);
    assert(at !== 0, 'a script fits into the memory of Lua');
    this.bytes.set(text, at);
    this.bytes.latin1Write(`${name}\0`, at + text.length);
    const result = lua.luaL_loadbuffer(state, at, text.length, at + text.length);
    lua.free(at);
    return result === 0;
  }

  /** Takes the value from the top of the stack and keeps it. */
  keep(state: number = this.state): number {
    return this.lua.luaL_ref(state, REGISTRY_INDEX);
  }

  forget(reference: number): void {
    this.lua.luaL_unref(this.state, REGISTRY_INDEX, reference);
  }

  pushKept(reference: number): void {
    this.lua.lua_rawgeti(this.state, REGISTRY_INDEX, reference);
  }
}
