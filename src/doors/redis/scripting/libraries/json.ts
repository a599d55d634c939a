/** The library `cjson`. Its settings last for one script: nothing that a script does is seen by another. */
import { type LuaFunction, LuaType } from '../lua/exports.ts';
import type { LuaMachine } from '../lua/machine.ts';
import { argumentError, bytesArgument, numberArgument, textArgument } from './arguments.ts';
import { JsonDecoder } from './json-decode.ts';
import { JsonEncoder } from './json-encode.ts';
import { type JsonSettings, newJsonSettings } from './json-settings.ts';

/** More does not fit onto the stack of this program. */
const DEPTH_MAX = 2_000;

/**
 * `shared` is asked for each time. The settings of a table from `cjson.new` are kept in Lua, as a text (sandbox.ts): `enter`
 * takes them for the next call, and `leave` returns them.
 */
export function jsonLibrary(machine: LuaMachine, shared: () => JsonSettings): Record<string, LuaFunction | string> {
  let entered: JsonSettings | undefined;
  let current = shared();
  const library = jsonFunctions(machine, () => current);
  for (const [name, run] of Object.entries(library)) {
    if (typeof run === 'string') continue;
    library[name] = (state) => {
      current = entered ?? shared();
      entered = undefined;
      return run(state);
    };
  }
  return {
    ...library,
    enter: (state) => {
      const text = machine.text(state, 1);
      entered = text === '' ? newJsonSettings() : JSON.parse(text);
      return 0;
    },
    leave: (state) => {
      machine.pushText(state, JSON.stringify(current));
      return 1;
    },
  };
}

function jsonFunctions(machine: LuaMachine, settings: () => JsonSettings): Record<string, LuaFunction | string> {
  const { lua } = machine;
  const oneArgument = (state: number, name: string): void => {
    if (lua.lua_gettop(state) !== 1) argumentError(machine, state, 1, name, 'expected 1 argument');
  };
  /** Sets it when there is an argument, and returns what it is. */
  const depth =
    (name: string, key: 'encodeDepth_max' | 'decodeDepth_max'): LuaFunction =>
    (state) => {
      if (lua.lua_gettop(state) > 0) {
        const value = Math.trunc(numberArgument(machine, state, 1, name));
        if (value < 1 || value > 0x7fff_ffff) {
          argumentError(machine, state, 1, name, 'expected integer between 1 and 2147483647');
        }
        settings()[key] = Math.min(value, DEPTH_MAX);
      }
      lua.lua_pushnumber(state, settings()[key]);
      return 1;
    };
  /** As `depth`. It takes a boolean, `on`, `off` or one of `words`. */
  const flag =
    (
      name: string,
      key: 'decodeInvalidNumbers' | 'encodeInvalidNumbers' | 'keepsBuffer',
      ...words: string[]
    ): LuaFunction =>
    (state) => {
      if (lua.lua_gettop(state) > 1) argumentError(machine, state, 2, name, 'found too many arguments');
      const type = lua.lua_type(state, 1);
      if (type === LuaType.boolean) settings()[key] = lua.lua_toboolean(state, 1) !== 0;
      else if (type > LuaType.nil) {
        const word = textArgument(machine, state, 1, name);
        if (!['on', 'off', ...words].includes(word)) argumentError(machine, state, 1, name, `invalid option '${word}'`);
        Object.assign(settings(), { [key]: words.includes(word) ? word : word === 'on' });
      }
      const value = settings()[key];
      if (typeof value === 'string') machine.pushText(state, value);
      else lua.lua_pushboolean(state, value ? 1 : 0);
      return 1;
    };
  return {
    _NAME: 'cjson',
    _VERSION: '2.1.0',
    encode: (state) => {
      oneArgument(state, 'encode');
      const encoder = new JsonEncoder(machine, state, settings());
      encoder.write(0);
      machine.pushBytes(state, encoder.out.buffer, 0, encoder.out.length);
      return 1;
    },
    decode: (state) => {
      oneArgument(state, 'decode');
      new JsonDecoder(machine, state, settings(), bytesArgument(machine, state, 1, 'decode')).readAll();
      return 1;
    },
    encode_max_depth: depth('encode_max_depth', 'encodeDepth_max'),
    decode_max_depth: depth('decode_max_depth', 'decodeDepth_max'),
    encode_sparse_array: (state) => {
      const now = settings();
      const count = lua.lua_gettop(state);
      if (count >= 1) now.sparseConvert = lua.lua_toboolean(state, 1) !== 0;
      if (count >= 2) now.sparseRatio = numberArgument(machine, state, 2, 'encode_sparse_array');
      if (count >= 3) now.sparseSafe = numberArgument(machine, state, 3, 'encode_sparse_array');
      lua.lua_pushboolean(state, now.sparseConvert ? 1 : 0);
      lua.lua_pushnumber(state, now.sparseRatio);
      lua.lua_pushnumber(state, now.sparseSafe);
      return 3;
    },
    decode_invalid_numbers: flag('decode_invalid_numbers', 'decodeInvalidNumbers'),
    encode_invalid_numbers: flag('encode_invalid_numbers', 'encodeInvalidNumbers', 'null'),
    encode_keep_buffer: flag('encode_keep_buffer', 'keepsBuffer'),
  };
}
