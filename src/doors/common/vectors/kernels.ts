/** The loops that compare a query with many rows, in WebAssembly: products.wat and different-bits.wat. */
import { assert } from '../../../base/assert.ts';
import { WasmInstance, WasmMemoryOf, WasmModuleOf } from '../wasm/web-assembly.ts';
import { DIFFERENT_BITS_WASM, PRODUCTS_WASM } from './kernel-bytes.ts';

/** The length of a row is a multiple of this. */
export const ROW_STEP = 32;

const PAGE_BYTES = 65_536;
const PAGES_MAX = 65_536;

/** What is summed up along a row. */
interface Sum {
  readonly wasm: string;
  /** Of the query, for each step of the loop. */
  readonly queryBytes: number;
}

export const PRODUCTS: Sum = { wasm: PRODUCTS_WASM, queryBytes: 2 * ROW_STEP };
const DIFFERENT_BITS: Sum = { wasm: DIFFERENT_BITS_WASM, queryBytes: 4 };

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
  const { exports } = new WasmInstance(new WasmModuleOf(Buffer.from(sum.wasm, 'base64')), { host: { memory } });
  const run = exports['run'] as (queryEnd: number, code: number, codesEnd: number) => void;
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
