/** Whether a table of Lua is a list. */
import { LuaType } from '../lua/exports.ts';
import type { LuaMachine } from '../lua/machine.ts';

export interface TableShape {
  readonly count: number;
  /** The greatest key; -1 when some key is no positive integer. */
  readonly greatest: number;
}

/** The shape of the table on the top of the stack. */
export function shapeOfTable(machine: LuaMachine, state: number): TableShape {
  const { lua } = machine;
  let count = 0;
  let greatest = 0;
  lua.lua_pushnil(state);
  while (lua.lua_next(state, -2) !== 0) {
    lua.lua_settop(state, -2);
    count += 1;
    if (greatest < 0) continue;
    const key = lua.lua_type(state, -1) === LuaType.number ? lua.lua_tonumber(state, -1) : 0;
    greatest = Number.isInteger(key) && key >= 1 ? Math.max(greatest, key) : -1;
  }
  return { count, greatest };
}
