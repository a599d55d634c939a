/** math.random as scripts of Redis have it: seeded alike, it gives the same numbers on all machines. */
import type { LuaFunction } from '../lua/exports.ts';
import type { LuaMachine } from '../lua/machine.ts';
import { argumentError, numberArgument } from './arguments.ts';

const MULTIPLIER = 0x5_deec_e66dn;
const ADDEND = 0xbn;
const MASK = (1n << 48n) - 1n;
const MAX = 0x7fff_ffff;

export class ScriptRandom {
  #state = 0x1234_abcd_330en;
  /** Where the numbers stood before a script seeded them. */
  #unseeded: bigint | undefined;

  /** The next script could work the seed out from its numbers. */
  forgetSeed(): void {
    this.#state = this.#unseeded ?? this.#state;
    this.#unseeded = undefined;
  }

  seed(value: number): void {
    this.#unseeded ??= this.#state;
    this.#state = (BigInt(value >>> 0) << 16n) | 0x330en;
  }

  /** 31 bits: what lrand48 of C gives. */
  next(): number {
    this.#state = (this.#state * MULTIPLIER + ADDEND) & MASK;
    return Number(this.#state >> 17n);
  }

  library(machine: LuaMachine): Record<string, LuaFunction> {
    const { lua } = machine;
    return {
      random: (state) => {
        const drawn = (this.next() % MAX) / MAX;
        const count = lua.lua_gettop(state);
        if (count === 0) {
          lua.lua_pushnumber(state, drawn);
          return 1;
        }
        if (count > 2) machine.raiseAt(state, 'wrong number of arguments');
        const first = Math.trunc(numberArgument(machine, state, 1, 'random'));
        const low = count === 1 ? 1 : first;
        const high = count === 1 ? first : Math.trunc(numberArgument(machine, state, 2, 'random'));
        if (low > high) argumentError(machine, state, count, 'random', 'interval is empty');
        lua.lua_pushnumber(state, Math.floor(drawn * (high - low + 1)) + low);
        return 1;
      },
      randomseed: (state) => {
        this.seed(Math.trunc(numberArgument(machine, state, 1, 'randomseed')));
        return 0;
      },
    };
  }
}
