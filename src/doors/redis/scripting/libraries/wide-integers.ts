/**
 * Lua's own library passes integers through C's `long` and `ptrdiff_t`, which have 64 bits in Redis and 32 in WebAssembly. The functions
 * that do so are wrapped here, and give what they give in Redis on x86-64, also for numbers that no 64 bits hold.
 */
import { type LuaFunction, LuaType } from '../lua/exports.ts';
import type { LuaMachine } from '../lua/machine.ts';

const INT_MAX = 2 ** 31 - 1;
const LONG_MIN = -(2n ** 63n);
const UNSIGNED_LONG_MAX = 2n ** 64n - 1n;

/** By function, its arguments that are positions in a string. */
const POSITIONS = { 'string.sub': [2, 3], 'string.byte': [2, 3], 'string.find': [3], 'string.match': [3] };
/** Those that Lua cuts down to an `int`. */
const INTS = {
  'string.rep': [2],
  'string.gsub': [4],
  'table.remove': [2],
  'table.concat': [3, 4],
  'math.ldexp': [2],
  select: [1],
};

const DIRECTIVE = /%(?:%|([-+ #0]{0,5})(\d{0,2})(?:\.(\d{0,2}))?(.?))/gs;
const RADIXES: Readonly<Record<string, number>> = { d: 10, i: 10, u: 10, o: 8, x: 16, X: 16 };

function toLong(value: number): bigint {
  return Math.abs(value) < 2 ** 63 ? BigInt(Math.trunc(value)) : LONG_MIN;
}

function toUnsignedLong(value: number): bigint {
  if (value >= 2 ** 64) return 0n;
  return value >= 2 ** 63 ? BigInt(value) : BigInt.asUintN(64, toLong(value));
}

const toInt = (value: number): number => Number(BigInt.asIntN(32, toLong(value)));
/** No string is that long. */
const toPosition = (value: number): number => (toLong(value) > 0n ? INT_MAX : -INT_MAX);

export function widenIntegers(machine: LuaMachine): void {
  const { lua } = machine;
  const narrow = (state: number, index: number, convert: (value: number) => number): void => {
    const value = lua.lua_tonumber(state, index);
    if (Math.abs(value) <= INT_MAX) return;
    lua.lua_pushnumber(state, convert(value));
    lua.lua_replace(state, index);
  };
  const narrowAll = (table: Record<string, number[]>, convert: (value: number) => number): void => {
    for (const [name, indexes] of Object.entries(table)) {
      machine.wrap(name, (state, original) => {
        for (const index of indexes) narrow(state, index, convert);
        return original(state);
      });
    }
  };
  narrowAll(POSITIONS, toPosition);
  narrowAll(INTS, toInt);
  machine.wrap('string.char', (state, original) => {
    for (let index = lua.lua_gettop(state); index > 0; index -= 1) narrow(state, index, toInt);
    return original(state);
  });
  machine.wrap('table.insert', (state, original) => {
    if (lua.lua_gettop(state) === 3) narrow(state, 2, toInt);
    return original(state);
  });
  machine.wrap('unpack', (state, original) => {
    narrow(state, 2, toInt);
    narrow(state, 3, toInt);
    // Lua's own check of the count overflows.
    const last = lua.lua_type(state, 3) > LuaType.nil ? lua.lua_tonumber(state, 3) : lua.lua_objlen(state, 1);
    if (last - lua.lua_tonumber(state, 2) >= INT_MAX - 1) machine.raiseAt(state, 'too many results to unpack');
    return original(state);
  });
  machine.wrap('tonumber', (state, original) => toNumber(machine, state, original));
  machine.wrap('string.format', (state, original) => {
    formatWideIntegers(machine, state);
    return original(state);
  });
}

/** Lua says whether the text is a numeral of its base; its value is read again. */
function toNumber(machine: LuaMachine, state: number, original: LuaFunction): number {
  const { lua } = machine;
  const base = Math.trunc(lua.lua_tonumber(state, 2));
  const results = original(state);
  if (base === 0 || base === 10 || lua.lua_type(state, -1) !== LuaType.number) return results;
  const numeral = base === 16 ? /([-+]?)(?:0x)?0*([0-9a-z]*)/i : /([-+]?)0*([0-9a-z]*)/i;
  const [, sign, digits = ''] = numeral.exec(machine.text(state, 1).trimStart()) ?? [];
  let value = 0n;
  // More digits overflow in every base.
  for (const digit of digits.slice(0, 65)) value = value * BigInt(base) + BigInt(Number.parseInt(digit, base));
  if (value > UNSIGNED_LONG_MAX) value = UNSIGNED_LONG_MAX;
  else if (sign === '-') value = BigInt.asUintN(64, -value);
  lua.lua_pushnumber(state, Number(value));
  return 1;
}

/** Turns the integers that 31 bits do not hold into texts, and their directives into `%s`. The rest, errors included, is Lua's. */
function formatWideIntegers(machine: LuaMachine, state: number): void {
  const { lua } = machine;
  const count = lua.lua_gettop(state);
  const isWide = (index: number): boolean => {
    const value = lua.lua_tonumber(state, index);
    return !(value >= 0 && value <= INT_MAX);
  };
  let first = 2;
  while (first <= count && !isWide(first)) first += 1;
  if (first > count || lua.lua_type(state, 1) !== LuaType.string) return;
  let index = 1;
  const format = machine.text(state, 1).replace(DIRECTIVE, (directive, flags, width, precision, letter) => {
    if (directive === '%%') return directive;
    index += 1;
    if (index > count || !isWide(index) || (letter !== 'c' && RADIXES[letter] === undefined)) return directive;
    const value = lua.lua_tonumber(state, index);
    if (letter === 'c') lua.lua_pushnumber(state, Math.abs(value) <= INT_MAX ? value : 0);
    else machine.pushText(state, integerText(value, flags, Number(width), precision, letter));
    lua.lua_replace(state, index);
    return letter === 'c' ? directive : '%s';
  });
  machine.pushText(state, format);
  lua.lua_replace(state, 1);
}

/** As C's printf writes a `long`. */
function integerText(
  value: number,
  flags: string,
  width: number,
  precision: string | undefined,
  letter: string,
): string {
  const isSigned = letter === 'd' || letter === 'i';
  const integer = isSigned ? toLong(value) : toUnsignedLong(value);
  let digits = integer === 0n ? '' : (integer < 0n ? -integer : integer).toString(RADIXES[letter]);
  digits = digits.padStart(precision === undefined ? 1 : Number(precision), '0');
  let prefix = '';
  if (isSigned) prefix = integer < 0n ? '-' : (['+', ' '].find((sign) => flags.includes(sign)) ?? '');
  else if (flags.includes('#') && letter === 'o') prefix = digits.startsWith('0') ? '' : '0';
  else if (flags.includes('#') && letter !== 'u' && integer !== 0n) prefix = '0x';
  if (flags.includes('0') && !flags.includes('-') && precision === undefined) {
    digits = digits.padStart(width - prefix.length, '0');
  }
  const text = letter === 'X' ? (prefix + digits).toUpperCase() : prefix + digits;
  return flags.includes('-') ? text.padEnd(width) : text.padStart(width);
}
