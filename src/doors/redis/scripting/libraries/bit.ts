/** The library `bit`: operations on 32 bits, results signed. */
import type { LuaFunction } from '../lua/exports.ts';
import type { LuaMachine } from '../lua/machine.ts';
import { numberArgument } from './arguments.ts';

const scratch = new DataView(new ArrayBuffer(8));

/** The number's lowest 32 bits, halves going to even: the sum has them at its end. From 2^51 on they are as wrong as in Redis. */
function toBits(value: number): number {
  scratch.setFloat64(0, value + (2 ** 52 + 2 ** 51));
  return scratch.getInt32(4);
}

export function bitLibrary(machine: LuaMachine): Record<string, LuaFunction> {
  const { lua } = machine;
  const bits = (state: number, index: number, name: string): number =>
    toBits(numberArgument(machine, state, index, name));
  const unary =
    (name: string, work: (value: number) => number): LuaFunction =>
    (state) => {
      lua.lua_pushnumber(state, work(bits(state, 1, name)) | 0);
      return 1;
    };
  const folded =
    (name: string, work: (left: number, right: number) => number): LuaFunction =>
    (state) => {
      let result = bits(state, 1, name);
      for (let index = lua.lua_gettop(state); index > 1; index -= 1) result = work(result, bits(state, index, name));
      lua.lua_pushnumber(state, result | 0);
      return 1;
    };
  const shifted =
    (name: string, work: (value: number, by: number) => number): LuaFunction =>
    (state) => {
      lua.lua_pushnumber(state, work(bits(state, 1, name), bits(state, 2, name) & 31) | 0);
      return 1;
    };
  return {
    tobit: unary('tobit', (value) => value),
    bnot: unary('bnot', (value) => ~value),
    bswap: unary(
      'bswap',
      (value) => (value << 24) | ((value & 0xff00) << 8) | ((value >>> 8) & 0xff00) | (value >>> 24),
    ),
    band: folded('band', (left, right) => left & right),
    bor: folded('bor', (left, right) => left | right),
    bxor: folded('bxor', (left, right) => left ^ right),
    lshift: shifted('lshift', (value, by) => value << by),
    rshift: shifted('rshift', (value, by) => value >>> by),
    arshift: shifted('arshift', (value, by) => value >> by),
    rol: shifted('rol', (value, by) => (value << by) | (value >>> (32 - by))),
    ror: shifted('ror', (value, by) => (value >>> by) | (value << (32 - by))),
    tohex: (state) => {
      const value = bits(state, 1, 'tohex');
      const asked = lua.lua_gettop(state) < 2 ? 8 : bits(state, 2, 'tohex');
      const digits = Math.min(8, Math.abs(asked));
      const text = (value >>> 0).toString(16).padStart(8, '0');
      const cut = digits === 0 ? '' : text.slice(-digits);
      machine.pushText(state, asked < 0 ? cut.toUpperCase() : cut);
      return 1;
    },
  };
}
