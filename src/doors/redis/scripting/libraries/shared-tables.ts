/**
 * The tables that all scripts share are empty ones that look everything up in another (sandbox.ts). Lua's functions that pass by
 * metatables would write into the empty table, where the next script finds it, and would read nothing from it.
 */
import { REGISTRY_INDEX } from '../lua/exports.ts';
import type { LuaMachine } from '../lua/machine.ts';

export const READONLY_TEXT = 'Attempt to modify a readonly table';

export class SharedTables {
  readonly #machine: LuaMachine;
  /** By the address of a shared table, the kept table behind it. */
  readonly #behind = new Map<number, number>();

  /** Before the sandbox is made. */
  constructor(machine: LuaMachine) {
    this.#machine = machine;
    const { lua } = machine;
    // `table.remove` and `table.sort` leave an empty table as it is.
    machine.wrap('table.insert', (state, original) => {
      if (this.#behindFirst(state) !== undefined) machine.raise(state, READONLY_TEXT);
      return original(state);
    });
    for (const name of ['next', 'rawget', 'table.foreach']) {
      machine.wrap(name, (state, original) => {
        const behind = this.#behindFirst(state);
        if (behind !== undefined) {
          lua.lua_rawgeti(state, REGISTRY_INDEX, behind);
          lua.lua_replace(state, 1);
        }
        return original(state);
      });
    }
    machine.pushGlobal('next');
    const next = machine.keep();
    machine.wrap('pairs', (state, original) => {
      const isShared = this.#behindFirst(state) !== undefined;
      const results = original(state);
      if (isShared) {
        lua.lua_rawgeti(state, REGISTRY_INDEX, next);
        lua.lua_replace(state, -1 - results);
      }
      return results;
    });
  }

  /** Takes a table from the stack that has, for each shared table, the one behind it. */
  adopt(): void {
    const machine = this.#machine;
    const { lua, state } = machine;
    lua.lua_pushnil(state);
    while (lua.lua_next(state, -2) !== 0) this.#behind.set(lua.lua_topointer(state, -2), machine.keep());
    lua.lua_settop(state, -2);
  }

  #behindFirst(state: number): number | undefined {
    return this.#behind.get(this.#machine.lua.lua_topointer(state, 1));
  }
}
