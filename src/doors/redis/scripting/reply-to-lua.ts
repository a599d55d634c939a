/** Replies of commands as values of Lua, by Redis's rules for RESP2 and RESP3. */
import { parseSmallInteger } from '../protocol/request.ts';
import type { LuaMachine } from './lua/machine.ts';

const CR = 0x0d;
const Sign = {
  status: 0x2b,
  error: 0x2d,
  integer: 0x3a,
  bulk: 0x24,
  array: 0x2a,
  map: 0x25,
  set: 0x7e,
  null: 0x5f,
  boolean: 0x23,
  double: 0x2c,
  bigNumber: 0x28,
  verbatim: 0x3d,
} as const;
/** What one level of a reply needs of Lua's stack. */
const LEVEL_SLOTS = 8;

/** Puts the reply that begins at `from` on the stack. Returns where the next one begins. */
export function pushReply(machine: LuaMachine, state: number, reply: Buffer, from: number): number {
  const { lua } = machine;
  let lineEnd = from + 1;
  while (lineEnd < reply.length && reply[lineEnd] !== CR) lineEnd += 1;
  const next = lineEnd + 2;
  const sign = reply[from];
  if (sign !== Sign.bulk && sign !== Sign.array && sign !== Sign.integer)
    return pushOther(machine, state, reply, from, lineEnd);
  const number = parseSmallInteger(reply, from + 1, lineEnd);
  if (sign === Sign.integer) {
    lua.lua_pushnumber(state, Number.isNaN(number) ? Number(reply.latin1Slice(from + 1, lineEnd)) : number);
    return next;
  }
  if (number < 0) {
    lua.lua_pushboolean(state, 0);
    return next;
  }
  if (sign === Sign.array) return pushArray(machine, state, reply, number, next);
  machine.pushBytes(state, reply, next, next + number);
  return next + number + 2;
}

/** Apart from the frequent kinds, which need no closure. */
function pushOther(machine: LuaMachine, state: number, reply: Buffer, from: number, lineEnd: number): number {
  const { lua } = machine;
  const next = lineEnd + 2;
  const line = (): string => reply.latin1Slice(from + 1, lineEnd);
  switch (reply[from]) {
    case Sign.status:
      pushField(machine, state, 'ok', () => machine.pushText(state, line()));
      return next;
    case Sign.error:
      pushError(machine, state, line());
      return next;
    case Sign.null:
      lua.lua_pushnil(state);
      return next;
    case Sign.boolean:
      lua.lua_pushboolean(state, reply[from + 1] === 0x74 ? 1 : 0);
      return next;
    case Sign.double:
      pushField(machine, state, 'double', () => lua.lua_pushnumber(state, doubleOf(line())));
      return next;
    case Sign.bigNumber:
      pushField(machine, state, 'big_number', () => machine.pushText(state, line()));
      return next;
    case Sign.verbatim: {
      const end = next + Number(line());
      pushField(machine, state, 'verbatim_string', () => {
        lua.lua_createtable(state, 0, 2);
        machine.pushText(state, 'format');
        machine.pushBytes(state, reply, next, next + 3);
        lua.lua_rawset(state, -3);
        machine.pushText(state, 'string');
        machine.pushBytes(state, reply, next + 4, end);
        lua.lua_rawset(state, -3);
      });
      return end + 2;
    }
    default:
      return pushPairs(machine, state, reply, reply[from] === Sign.map, Number(line()), next);
  }
}

/** A map, or a set. */
function pushPairs(
  machine: LuaMachine,
  state: number,
  reply: Buffer,
  isMap: boolean,
  count: number,
  first: number,
): number {
  const { lua } = machine;
  reserveLevel(machine, state);
  let at = first;
  pushField(machine, state, isMap ? 'map' : 'set', () => {
    lua.lua_createtable(state, 0, Math.min(count, 65_536));
    for (let index = 0; index < count; index += 1) {
      at = pushReply(machine, state, reply, at);
      if (isMap) at = pushReply(machine, state, reply, at);
      else lua.lua_pushboolean(state, 1);
      lua.lua_rawset(state, -3);
    }
  });
  return at;
}

function reserveLevel(machine: LuaMachine, state: number): void {
  if (machine.lua.lua_checkstack(state, LEVEL_SLOTS) === 0) machine.raise(state, 'reached lua stack limit');
}

function pushArray(machine: LuaMachine, state: number, reply: Buffer, count: number, first: number): number {
  const { lua } = machine;
  reserveLevel(machine, state);
  let at = first;
  lua.lua_createtable(state, Math.min(count, 65_536), 0);
  for (let index = 1; index <= count; index += 1) {
    at = pushReply(machine, state, reply, at);
    lua.lua_rawseti(state, -2, index);
  }
  return at;
}

/** A table with one field. */
export function pushField(machine: LuaMachine, state: number, name: string, pushValue: () => void): void {
  machine.lua.lua_createtable(state, 0, 1);
  machine.pushText(state, name);
  pushValue();
  machine.lua.lua_rawset(state, -3);
}

/** An error as scripts get it: `text` begins with its prefix. */
export function pushError(machine: LuaMachine, state: number, text: string): void {
  const { lua } = machine;
  pushField(machine, state, 'err', () => machine.pushText(state, text));
  machine.pushText(state, 'ignore_error_stats_update');
  lua.lua_pushboolean(state, 1);
  lua.lua_rawset(state, -3);
}

function doubleOf(text: string): number {
  if (text === 'inf') return Number.POSITIVE_INFINITY;
  return text === '-inf' ? Number.NEGATIVE_INFINITY : Number(text);
}
