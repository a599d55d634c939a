/** What a script returns as a reply, by Redis's rules. */
import { replyError } from '../protocol/errors.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import { LuaType } from './lua/exports.ts';
import type { LuaMachine } from './lua/machine.ts';

const INT64_MIN = -(2n ** 63n);
const LEVEL_SLOTS = 8;
const LEVELS_MAX = 1_000;

/** Writes the value on the top of the stack and takes it away. `resp3`: the script has asked for RESP3. */
export function writeLuaValue(machine: LuaMachine, state: number, reply: ReplyWriter, resp3: boolean, depth = 0): void {
  const { lua } = machine;
  switch (lua.lua_type(state, -1)) {
    case LuaType.string:
      if (depth === 0) reply.bulk(machine.copy(state, -1));
      else {
        // A part of a larger reply is copied at once.
        const start = machine.stringAt(state, -1);
        reply.bulkSlice(machine.bytes, start, start + machine.lengthRead);
      }
      break;
    case LuaType.number:
      writeWhole(reply, lua.lua_tonumber(state, -1));
      break;
    case LuaType.boolean: {
      const value = lua.lua_toboolean(state, -1) !== 0;
      if (resp3) reply.boolean(value);
      else if (value) reply.integer(1);
      else reply.null();
      break;
    }
    case LuaType.table:
      if (depth > LEVELS_MAX || lua.lua_checkstack(state, LEVEL_SLOTS) === 0)
        throw replyError('ERR reached lua stack limit');
      writeTable(machine, state, reply, resp3, depth + 1);
      break;
    default:
      reply.null();
  }
  lua.lua_settop(state, -2);
}

/** Cut off as C does it, and what does not fit is the least number. */
function writeWhole(reply: ReplyWriter, value: number): void {
  const whole = Math.trunc(value);
  if (Number.isSafeInteger(whole)) reply.integer(whole === 0 ? 0 : whole);
  else if (Math.abs(whole) < 2 ** 63) reply.bigInteger(BigInt(whole));
  else reply.bigInteger(INT64_MIN);
}

function writeTable(machine: LuaMachine, state: number, reply: ReplyWriter, resp3: boolean, depth: number): void {
  const { lua } = machine;
  /** Puts the field on the stack when it is of that type. */
  const has = (name: string, type: number): boolean => {
    machine.pushText(state, name);
    lua.lua_rawget(state, -2);
    if (lua.lua_type(state, -1) === type) return true;
    lua.lua_settop(state, -2);
    return false;
  };
  const drop = (): void => lua.lua_settop(state, -2);
  if (has('err', LuaType.string)) {
    reply.error(withoutLineEnds(machine.text(state, -1)));
    drop();
  } else if (has('ok', LuaType.string)) {
    reply.status(withoutLineEnds(machine.text(state, -1)));
    drop();
  } else if (has('double', LuaType.number)) {
    reply.double(lua.lua_tonumber(state, -1));
    drop();
  } else if (has('map', LuaType.table)) {
    reply.map(countFields(machine, state));
    visitFields(machine, state, () => {
      writeLuaValue(machine, state, reply, resp3, depth);
      writeLuaValue(machine, state, reply, resp3, depth);
    });
    drop();
  } else if (has('set', LuaType.table)) {
    reply.set(countFields(machine, state));
    visitFields(machine, state, () => {
      writeLuaValue(machine, state, reply, resp3, depth);
      drop();
    });
    drop();
  } else if (has('big_number', LuaType.string)) {
    reply.bigNumber(withoutLineEnds(machine.text(state, -1)));
    drop();
  } else if (has('verbatim_string', LuaType.table)) {
    writeVerbatim(machine, state, reply);
    drop();
  } else writeArray(machine, state, reply, resp3, depth);
}

function writeVerbatim(machine: LuaMachine, state: number, reply: ReplyWriter): void {
  const { lua } = machine;
  const field = (name: string): string => {
    machine.pushText(state, name);
    lua.lua_rawget(state, -2);
    const text = machine.text(state, -1);
    lua.lua_settop(state, -2);
    return text;
  };
  reply.verbatimBytes(field('format'), Buffer.from(field('string'), 'latin1'));
}

/** Up to the first element that is nil. */
function writeArray(machine: LuaMachine, state: number, reply: ReplyWriter, resp3: boolean, depth: number): void {
  const { lua } = machine;
  let count = 0;
  for (;;) {
    lua.lua_rawgeti(state, -1, count + 1);
    const isNil = lua.lua_type(state, -1) === LuaType.nil;
    lua.lua_settop(state, -2);
    if (isNil) break;
    count += 1;
  }
  reply.array(count);
  for (let index = 1; index <= count; index += 1) {
    lua.lua_rawgeti(state, -1, index);
    writeLuaValue(machine, state, reply, resp3, depth);
  }
}

function countFields(machine: LuaMachine, state: number): number {
  let count = 0;
  visitFields(machine, state, () => {
    count += 1;
    machine.lua.lua_settop(state, -3);
  });
  return count;
}

/** `visit` finds the value, and above it the key, and takes both away. */
function visitFields(machine: LuaMachine, state: number, visit: () => void): void {
  const { lua } = machine;
  lua.lua_pushnil(state);
  while (lua.lua_next(state, -2) !== 0) {
    // key, value: the key is needed again for the next step, and as a copy, since reading a number as text changes it.
    lua.lua_pushvalue(state, -2);
    visit();
  }
}

function withoutLineEnds(text: string): string {
  return text.replaceAll(/[\r\n]/g, ' ');
}
