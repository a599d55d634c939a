/** The products of one row of 16-bit integers with many rows of 8-bit ones, by WebAssembly's vector instructions. */
import { assert } from '../../../base/assert.ts';
import { I32, WasmInstance, WasmMemoryOf, WasmModuleOf } from '../wasm/web-assembly.ts';

/** The length of a row is a multiple of this. */
export const ROW_STEP = 32;

const PAGE_BYTES = 65_536;
const PAGES_MAX = 65_536;
const V128 = 0x7b;

/** The three parameters, and the variables. The query is at address 0. */
const Local = { queryEnd: 0, code: 1, codesEnd: 2, result: 3, query: 4, sums: 5 } as const;

type Code = number[];
const get = (local: number): Code => [0x20, local];
const set = (local: number, value: Code): Code => [...value, 0x21, local];
/** Up to 127. */
const constant = (value: number): Code => [0x41, value | 0x80, 0];
const add = (a: Code, b: Code): Code => [...a, ...b, 0x6a];
const advance = (local: number, by: number): Code => set(local, add(get(local), constant(by)));
const store = (address: Code, value: Code): Code => [...address, ...value, 0x36, 2, 0];
const repeatBelow = (local: number, end: number, ...body: Code[]): Code =>
  [[0x03, 0x40], ...body, get(local), get(end), [0x49, 0x0d, 0, 0x0b]].flat();
const splat = (value: Code): Code => [...value, 0xfd, 0x11];
const load = (local: number, offset: number): Code => [...get(local), 0xfd, 0x00, 0, offset];
const loadWidened = (local: number, offset: number): Code => [...get(local), 0xfd, 0x01, 0, offset];
const dot = (a: Code, b: Code): Code => [...a, ...b, 0xfd, 0xba, 0x01];
const addLanes = (a: Code, b: Code): Code => [...a, ...b, 0xfd, 0xae, 0x01];
const lane = (at: number): Code => [...get(Local.sums), 0xfd, 0x1b, at];
const sized = (bytes: Code): Code => [(bytes.length & 0x7f) | 0x80, bytes.length >> 7, ...bytes];

function moduleBytes(): Uint8Array {
  const { queryEnd, code, codesEnd, result, query, sums } = Local;
  const products = [0, 8, 16, 24].map((at) => dot(loadWidened(code, at), load(query, 2 * at)));
  const step = set(sums, [...products, get(sums)].reduce(addLanes));
  const rows = repeatBelow(
    code,
    codesEnd,
    set(query, constant(0)),
    set(sums, splat(constant(0))),
    repeatBelow(query, queryEnd, step, advance(code, ROW_STEP), advance(query, 2 * ROW_STEP)),
    store(get(result), [0, 1, 2, 3].map(lane).reduce(add)),
    advance(result, 4),
  );
  const header = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
  const types = [1, ...sized([1, 0x60, 3, I32, I32, I32, 0])];
  const imports = [2, ...sized([1, 1, 0x65, 1, 0x6d, 2, 0, 1])];
  const functions = [3, ...sized([1, 0])];
  const exports = [7, ...sized([1, 1, 0x66, 0, 0])];
  const bodies = [10, ...sized([1, ...sized([2, 2, I32, 1, V128, ...set(result, get(codesEnd)), ...rows, 0x0b])])];
  return Uint8Array.from([header, types, imports, functions, exports, bodies].flat());
}

type Products = (query: Int16Array, codes: Int8Array) => Int32Array;

export const plainProducts: Products = (query, codes) =>
  Int32Array.from({ length: codes.length / query.length }, (_, row) =>
    query.reduce((sum, element, at) => sum + element * (codes[row * query.length + at] as number), 0),
  );

/** Throws on a processor without vector instructions. The codes are copied in, since a module's memory can never be given back. */
export function compileProducts(): Products {
  const memory = new WasmMemoryOf({ initial: 1, maximum: PAGES_MAX });
  const { exports } = new WasmInstance(new WasmModuleOf(moduleBytes()), { e: { m: memory } });
  const run = exports['f'] as (queryEnd: number, code: number, codesEnd: number) => void;
  return (query, codes) => {
    const rows = codes.length / query.length;
    const end = query.byteLength + codes.length;
    const missing = end + 4 * rows - memory.buffer.byteLength;
    if (missing > 0) memory.grow(Math.ceil(missing / PAGE_BYTES));
    const { buffer } = memory;
    new Int16Array(buffer).set(query);
    new Int8Array(buffer).set(codes, query.byteLength);
    if (rows > 0) run(query.byteLength, query.byteLength, end);
    return new Int32Array(buffer, end, rows);
  };
}

let products: Products | undefined;

/** No product may exceed 32 bits. The result is valid until the next call. */
export function dotProducts(query: Int16Array, codes: Int8Array): Int32Array {
  assert(query.length % ROW_STEP === 0 && codes.length % query.length === 0, 'rows are whole and padded');
  try {
    products ??= compileProducts();
  } catch {
    products = plainProducts;
  }
  return products(query, codes);
}
