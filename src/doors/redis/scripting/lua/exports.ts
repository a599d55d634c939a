/** What the WebAssembly module of Lua 5.1 exports, as far as it is used here: Lua's own C interface. Pointers are numbers. */
import type { WasmMemory, WasmTable } from '../../../common/wasm/web-assembly.ts';

export interface LuaExports {
  readonly memory: WasmMemory;
  readonly __indirect_function_table: WasmTable;
  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  emscripten_stack_get_current(): number;
  _emscripten_stack_restore(pointer: number): void;
  setThrew(threw: number, value: number): void;
  malloc(bytes: number): number;
  free(pointer: number): void;
  luaL_newstate(): number;
  luaL_loadbuffer(state: number, text: number, bytes: number, name: number): number;
  luaL_where(state: number, level: number): void;
  luaL_ref(state: number, table: number): number;
  luaL_unref(state: number, table: number, reference: number): void;
  readonly luaopen_base: LuaFunction;
  readonly luaopen_table: LuaFunction;
  readonly luaopen_string: LuaFunction;
  readonly luaopen_math: LuaFunction;
  readonly luaopen_debug: LuaFunction;
  lua_gettop(state: number): number;
  lua_settop(state: number, index: number): void;
  lua_checkstack(state: number, slots: number): number;
  lua_pushvalue(state: number, index: number): void;
  lua_remove(state: number, index: number): void;
  lua_insert(state: number, index: number): void;
  lua_replace(state: number, index: number): void;
  lua_type(state: number, index: number): number;
  lua_isnumber(state: number, index: number): number;
  lua_toboolean(state: number, index: number): number;
  lua_tonumber(state: number, index: number): number;
  lua_tolstring(state: number, index: number, length: number): number;
  lua_objlen(state: number, index: number): number;
  lua_touserdata(state: number, index: number): number;
  lua_topointer(state: number, index: number): number;
  lua_tocfunction(state: number, index: number): number;
  lua_getupvalue(state: number, index: number, upvalue: number): number;
  lua_pushnil(state: number): void;
  lua_pushboolean(state: number, value: number): void;
  lua_pushnumber(state: number, value: number): void;
  lua_pushlstring(state: number, text: number, bytes: number): void;
  lua_pushlightuserdata(state: number, pointer: number): void;
  lua_pushcclosure(state: number, place: number, upvalues: number): void;
  lua_createtable(state: number, elements: number, fields: number): void;
  lua_rawget(state: number, index: number): void;
  lua_rawgeti(state: number, index: number, element: number): void;
  lua_rawset(state: number, index: number): void;
  lua_rawseti(state: number, index: number, element: number): void;
  lua_next(state: number, index: number): number;
  lua_pcall(state: number, args: number, results: number, handler: number): number;
  lua_call(state: number, args: number, results: number): void;
  lua_error(state: number): number;
}

/** A function that Lua calls: its arguments are on the stack of `state`, and it returns how many results it has put there. */
export type LuaFunction = (state: number) => number;

export const LuaType = {
  none: -1,
  nil: 0,
  boolean: 1,
  lightUserdata: 2,
  number: 3,
  string: 4,
  table: 5,
  function: 6,
} as const;

/** Places that are no places of the stack. */
export const REGISTRY_INDEX = -10_000;
export const GLOBALS_INDEX = -10_002;
