/** Runs the text of a library, which registers its functions. */
import { replyError } from '../protocol/errors.ts';
import type { FunctionRecord } from './function-store.ts';
import { type LuaFunction, LuaType } from './lua/exports.ts';
import type { LuaMachine } from './lua/machine.ts';
import { pushError } from './reply-to-lua.ts';
import { FUNCTION_FLAGS, readShebang } from './shebang.ts';

export interface LoadedFunction extends FunctionRecord {
  /** What Lua keeps. */
  readonly reference: number;
}

const NAME = /^[A-Za-z0-9_]+$/;
const BAD_NAME =
  'Library names can only contain letters, numbers, or underscores(_) and must be at least one character long';
const ARGUMENTS = ['function_name', 'callback', 'description', 'flags'];

/** Name and program of a library, from its first line. */
export function readLibraryHead(code: Buffer): { readonly name: string; readonly end: number } {
  const shebang = readShebang(code, 'ERR Invalid library metadata');
  if (shebang === undefined) throw replyError('ERR Missing library metadata');
  let name: string | undefined;
  for (const setting of shebang.settings) {
    if (!setting.startsWith('name=')) throw replyError(`ERR Invalid metadata value given: ${setting}`);
    if (name !== undefined) throw replyError('ERR Invalid metadata value, name argument was given multiple times');
    name = setting.slice('name='.length);
  }
  if (name === undefined) throw replyError('ERR Library name was not given');
  if (!NAME.test(name)) throw replyError(`ERR ${BAD_NAME}`);
  if (shebang.engine.toLowerCase() !== 'lua') throw replyError(`ERR Engine '${shebang.engine}' not found`);
  return { name, end: shebang.end };
}

/** redis.register_function, which adds to `found`. */
export function registerFunction(machine: LuaMachine, found: () => LoadedFunction[]): LuaFunction {
  const { lua } = machine;
  const fail = (state: number, text: string): never => {
    pushError(machine, state, `ERR ${text}`);
    return machine.raiseTop(state);
  };
  const textAt = (state: number, what: string): string => {
    if (lua.lua_type(state, -1) !== LuaType.string)
      fail(state, `${what} argument given to redis.register_function must be a string`);
    return machine.text(state, -1);
  };

  const flagsAt = (state: number): string[] => {
    if (lua.lua_type(state, -1) !== LuaType.table) {
      fail(state, 'flags argument to redis.register_function must be a table representing function flags');
    }
    const flags: string[] = [];
    for (let index = 1; ; index += 1) {
      lua.lua_rawgeti(state, -1, index);
      const type = lua.lua_type(state, -1);
      const flag = type === LuaType.string ? machine.text(state, -1) : '';
      lua.lua_settop(state, -2);
      if (type === LuaType.nil) return flags;
      if (!(FUNCTION_FLAGS as readonly string[]).includes(flag)) fail(state, 'unknown flag given');
      flags.push(flag);
    }
  };

  /** The function on the top of the stack, kept. */
  const add = (state: number, name: string, description: string | null, flags: readonly string[]): void => {
    if (!NAME.test(name)) fail(state, BAD_NAME);
    if (found().some((each) => each.name === name)) fail(state, 'Function already exists in the library');
    found().push({ name, description, flags, reference: machine.keep(state) });
  };

  const named = (state: number): void => {
    let name: string | undefined;
    let description: string | null = null;
    let flags: string[] = [];
    lua.lua_pushnil(state);
    while (lua.lua_next(state, 1) !== 0) {
      const key = lua.lua_type(state, -2) === LuaType.string ? machine.text(state, -2) : '';
      if (!ARGUMENTS.includes(key)) fail(state, 'unknown argument given to redis.register_function');
      if (key === 'function_name') name = textAt(state, 'function_name');
      else if (key === 'description') description = textAt(state, 'description');
      else if (key === 'flags') flags = flagsAt(state);
      else if (lua.lua_type(state, -1) !== LuaType.function) {
        fail(state, 'callback argument given to redis.register_function must be a function');
      }
      lua.lua_settop(state, -2);
    }
    if (name === undefined) fail(state, 'redis.register_function must get a function name argument');
    machine.pushText(state, 'callback');
    lua.lua_rawget(state, 1);
    if (lua.lua_type(state, -1) === LuaType.nil) fail(state, 'redis.register_function must get a callback argument');
    add(state, name as string, description, flags);
  };

  return (state) => {
    const count = lua.lua_gettop(state);
    if (count < 1 || count > 2) fail(state, 'wrong number of arguments to redis.register_function');
    if (count === 1) {
      if (lua.lua_type(state, 1) !== LuaType.table) {
        fail(
          state,
          'calling redis.register_function with a single argument is only applicable to Lua table (representing named arguments).',
        );
      }
      named(state);
      return 0;
    }
    if (lua.lua_type(state, 2) !== LuaType.function) {
      fail(state, 'second argument to redis.register_function must be a function');
    }
    if (lua.lua_type(state, 1) !== LuaType.string)
      fail(state, 'first argument to redis.register_function must be a string');
    add(state, machine.text(state, 1), null, []);
    return 0;
  };
}
