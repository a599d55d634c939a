/** The quantized vectors of neighbouring keys, in the order of the keys. A key has a row for each of its vectors. It never changes. */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import { centreOf, QuantizedVectors } from './quantization.ts';

/** The vectors are `normalized`. */
export type KeyVectors = readonly [key: ByteKey, vectors: readonly (Float64Array | undefined)[]];

const OBJECT_BYTES = 1_024;
/** The mean of so many is close enough to that of all. */
const CENTRE_VECTORS = 32;

export class VectorBlock {
  readonly vectors: QuantizedVectors;
  /** One buffer, since a million strings would slow every collection of garbage. */
  readonly #keys: Buffer;
  readonly #starts: Uint32Array;

  private constructor(centre: Float64Array, rows: number, keyBytes: number) {
    this.vectors = new QuantizedVectors(centre, rows);
    this.#keys = Buffer.allocUnsafeSlow(keyBytes);
    this.#starts = new Uint32Array(rows + 1);
  }

  /** `entries` are in order. */
  static of(entries: readonly KeyVectors[], dimensions: number, before?: VectorBlock): VectorBlock {
    const known = entries.flatMap(([, vectors]) => vectors.filter((vector) => vector !== undefined));
    const sample = known.filter((_, at) => at % Math.ceil(known.length / CENTRE_VECTORS) === 0);
    return new VectorBlock(centreOf(sample, dimensions, before?.vectors.centre), 0, 0).with(entries);
  }

  get length(): number {
    return this.vectors.length;
  }

  get bytes(): number {
    return OBJECT_BYTES + this.vectors.bytes + this.#keys.length + this.#starts.byteLength;
  }

  keyOf(row: number): ByteKey {
    return this.#keys.latin1Slice(this.#starts[row], this.#starts[row + 1]);
  }

  /** The first row that is not before the key. */
  rowOf(key: ByteKey): number {
    let [low, high] = [0, this.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.keyOf(middle) < key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** A copy in which these keys, which are in order, have these vectors. */
  with(entries: readonly KeyVectors[]): VectorBlock {
    const changes = entries.map(([key, vectors]) => ({
      key,
      vectors,
      from: this.rowOf(key),
      to: this.rowOf(`${key}\0`),
    }));
    let [rows, keyBytes] = [this.length, this.#keys.length];
    for (const { key, vectors, from, to } of changes) {
      rows += vectors.length - (to - from);
      keyBytes += (vectors.length - (to - from)) * key.length;
    }
    const block = new VectorBlock(this.vectors.centre, rows, keyBytes);
    let [row, copied] = [0, 0];
    for (const { key, vectors, from, to } of changes) {
      row = block.#copy(row, this, copied, from);
      copied = to;
      for (const vector of vectors) {
        const start = block.#starts[row] as number;
        block.vectors.set(row, vector);
        row += 1;
        block.#starts[row] = start + block.#keys.latin1Write(key, start);
      }
    }
    block.#copy(row, this, copied, this.length);
    return block;
  }

  /** Returns the next row. */
  #copy(row: number, other: VectorBlock, from: number, to: number): number {
    if (from === to) return row;
    const shift = (this.#starts[row] as number) - (other.#starts[from] as number);
    this.vectors.copy(row, other.vectors, from, to - from);
    other.#keys.copy(this.#keys, this.#starts[row], other.#starts[from], other.#starts[to]);
    for (let at = from + 1; at <= to; at += 1) this.#starts[row + at - from] = (other.#starts[at] as number) + shift;
    return row + to - from;
  }
}
