/** The loops that compare a query with many rows, in WebAssembly. */
import { assert } from '../../../base/assert.ts';
import { I32, WasmInstance, WasmMemoryOf, WasmModuleOf } from '../wasm/web-assembly.ts';

/** The length of a row is a multiple of this. */
export const ROW_STEP = 32;

const PAGE_BYTES = 65_536;
const PAGES_MAX = 65_536;
const V128 = 0x7b;

/** The three parameters, and the variables. The query is at address 0. */
const Local = { queryEnd: 0, code: 1, codesEnd: 2, result: 3, query: 4, sum: 5 } as const;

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
const loadWord = (local: number): Code => [...get(local), 0x28, 2, 0];
const differentBits = (a: Code, b: Code): Code => [...a, ...b, 0x73, 0x69];
const splat = (value: Code): Code => [...value, 0xfd, 0x11];
const load = (local: number, offset: number): Code => [...get(local), 0xfd, 0x00, 0, offset];
const loadWidened = (local: number, offset: number): Code => [...get(local), 0xfd, 0x01, 0, offset];
const dot = (a: Code, b: Code): Code => [...a, ...b, 0xfd, 0xba, 0x01];
const addLanes = (a: Code, b: Code): Code => [...a, ...b, 0xfd, 0xae, 0x01];
const lane = (at: number): Code => [...get(Local.sum), 0xfd, 0x1b, at];
const sized = (bytes: Code): Code => [(bytes.length & 0x7f) | 0x80, bytes.length >> 7, ...bytes];

/** What is summed up along a row. */
interface Sum {
  readonly type: number;
  readonly zero: Code;
  /** The sum with the next so many bytes of the row and of the query. */
  readonly next: Code;
  readonly codeBytes: number;
  readonly queryBytes: number;
  readonly total: Code;
}

export const PRODUCTS: Sum = {
  type: V128,
  zero: splat(constant(0)),
  next: [
    ...[0, 8, 16, 24].map((at) => dot(loadWidened(Local.code, at), load(Local.query, 2 * at))),
    get(Local.sum),
  ].reduce(addLanes),
  codeBytes: ROW_STEP,
  queryBytes: 2 * ROW_STEP,
  total: [0, 1, 2, 3].map(lane).reduce(add),
};

const DIFFERENT_BITS: Sum = {
  type: I32,
  zero: constant(0),
  next: add(differentBits(loadWord(Local.code), loadWord(Local.query)), get(Local.sum)),
  codeBytes: 4,
  queryBytes: 4,
  total: get(Local.sum),
};

function moduleBytes({ type, zero, next, codeBytes, queryBytes, total }: Sum): Uint8Array {
  const { queryEnd, code, codesEnd, result, query, sum } = Local;
  const rows = repeatBelow(
    code,
    codesEnd,
    set(query, constant(0)),
    set(sum, zero),
    repeatBelow(query, queryEnd, set(sum, next), advance(code, codeBytes), advance(query, queryBytes)),
    store(get(result), total),
    advance(result, 4),
  );
  const header = [0x00, 0x61, 0x73, 0x6d, 1, 0, 0, 0];
  const types = [1, ...sized([1, 0x60, 3, I32, I32, I32, 0])];
  const imports = [2, ...sized([1, 1, 0x65, 1, 0x6d, 2, 0, 1])];
  const functions = [3, ...sized([1, 0])];
  const exports = [7, ...sized([1, 1, 0x66, 0, 0])];
  const bodies = [10, ...sized([1, ...sized([2, 2, I32, 1, type, ...set(result, get(codesEnd)), ...rows, 0x0b])])];
  return Uint8Array.from([header, types, imports, functions, exports, bodies].flat());
}

/** A row has as many elements as the query. The result has a number for each row, and is valid until the next call. */
type Kernel = (query: Int16Array | Int32Array, codes: Int8Array | Int32Array) => Int32Array;

export const plainProducts: Kernel = (query, codes) =>
  new Int32Array(codes.length / query.length).map((_, row) => {
    let sum = 0;
    for (let at = 0; at < query.length; at += 1)
      sum += (query[at] as number) * (codes[row * query.length + at] as number);
    return sum;
  });

const bytesOf = ({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array =>
  new Uint8Array(buffer, byteOffset, byteLength);

/** Throws on a processor that lacks its instructions. The rows are copied in, since a module's memory can never be given back. */
export function compile(sum: Sum): Kernel {
  const memory = new WasmMemoryOf({ initial: 1, maximum: PAGES_MAX });
  const { exports } = new WasmInstance(new WasmModuleOf(moduleBytes(sum)), { e: { m: memory } });
  const run = exports['f'] as (queryEnd: number, code: number, codesEnd: number) => void;
  let bytes = new Uint8Array(memory.buffer);
  return (query, codes) => {
    assert(query.byteLength % sum.queryBytes === 0 && codes.length % query.length === 0, 'rows are whole and padded');
    const rows = codes.length / query.length;
    const end = query.byteLength + codes.byteLength;
    if (end + 4 * rows > bytes.length) {
      memory.grow(Math.ceil((end + 4 * rows - bytes.length) / PAGE_BYTES));
      bytes = new Uint8Array(memory.buffer);
    }
    bytes.set(bytesOf(query));
    bytes.set(bytesOf(codes), query.byteLength);
    if (rows > 0) run(query.byteLength, query.byteLength, end);
    return new Int32Array(bytes.buffer, end, rows);
  };
}

let products: Kernel | undefined;
let distances: Kernel | undefined;

/** No product may exceed 32 bits. */
export function dotProducts(query: Int16Array, codes: Int8Array): Int32Array {
  try {
    products ??= compile(PRODUCTS);
  } catch {
    products = plainProducts;
  }
  return products(query, codes);
}

export function hammingDistances(query: Int32Array, signs: Int32Array): Int32Array {
  distances ??= compile(DIFFERENT_BITS);
  return distances(query, signs);
}
