/**
 * The quantized vectors of a range of keys, which a leader keeps for its searches. A search fills it as it goes, and a write only notes
 * its key. What has no room is read from the store each time, with the same result.
 *
 * Invariant: chunks are in order and apart. A chunk has the present vectors of all keys of its range that are not in `changed`.
 */
import { assert } from '../../../base/assert.ts';
import { share_bytes } from '../../../base/memory-shares.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { ByteKey, KeyRange } from '../../../storage/ordered-store.ts';
import type { DerivedState } from '../../../tablet/derived-states.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { CacheBudget, type Cached } from '../cache-budget.ts';
import { type Metric, normalized } from './quantization.ts';
import { type KeyVectors, VectorBlock } from './vector-block.ts';

export const vectorMemory = new CacheBudget(share_bytes('vectors'), 60_000);

const BLOCK_VECTORS = threshold('vectors.block', 256);
/** A block also ends when it has cost so much work. */
const BLOCK_WORK = 16 * 1_048_576;
/** With more changed keys, a chunk is dropped. */
const CHANGED_MAX = threshold('vectors.changedKeys', 64);
/** Work is counted in bytes of quantized vectors that are compared. These are the prices of reading from the store. */
const Work = { key: 4_096, byte: 4, dimension: 64 } as const;
const DAY_MS = 86_400_000;

/** Has the vectors of one block until they are quantized. An array for each would cost more than the quantizing. */
let scratch: Float64Array | undefined;
let scratchUsed = 0;

function roomFor(dimensions: number): Float64Array {
  scratch ??= new Float64Array(Math.floor(BLOCK_WORK / Work.dimension));
  scratchUsed += dimensions;
  return scratchUsed > scratch.length
    ? new Float64Array(dimensions)
    : scratch.subarray(scratchUsed - dimensions, scratchUsed);
}

/** Where a door has its vectors. */
export interface VectorSource {
  /** Of all its keys (`DerivedState.prefix`). */
  readonly prefix: ByteKey;
  /** Tells it from other sources with that prefix. */
  readonly name: string;
  readonly dimensions: number;
  readonly metric: Metric;
  /** They depend on nothing but the value, and are written into what `room` gives. Undefined stands for one that the value does not tell. */
  vectorsOf(value: Buffer, room: () => Float64Array): (Float64Array | undefined)[];
}

interface Chunk extends KeyRange {
  hi: ByteKey;
  readonly block: VectorBlock;
  /** How many vectors its centre was made of. */
  readonly firstLength: number;
  readonly changed: Set<ByteKey>;
}

/** The block has all vectors from some key up to `hi`, and may have earlier ones. */
export interface BlockRead {
  readonly block: VectorBlock;
  readonly hi: ByteKey;
  readonly work: number;
}

export class VectorCache implements DerivedState {
  readonly prefix: ByteKey;
  readonly idle_ms_max = DAY_MS;
  readonly #source: VectorSource;
  readonly #chunks: (Chunk & Cached)[] = [];
  #work = 0;

  private constructor(source: VectorSource) {
    this.prefix = source.prefix;
    this.#source = source;
  }

  static of({ derived }: Transaction, source: VectorSource): VectorCache {
    const name = `vectors ${source.prefix} ${source.name} ${source.metric} ${source.dimensions}`;
    let cache = derived?.use(name) as VectorCache | undefined;
    if (cache === undefined) {
      cache = new VectorCache(source);
      derived?.keep(name, cache);
    }
    return cache;
  }

  /** The next block of a range, which may reach beyond it. A read that throws leaves the invariant intact. */
  read(transaction: Transaction, { lo, hi }: KeyRange): BlockRead {
    assert(lo < hi && lo.startsWith(this.prefix), 'vectors are read under the prefix that is watched');
    this.#work = 0;
    scratchUsed = 0;
    const at = this.#indexOf(lo);
    const found = this.#chunks[at];
    const known = found !== undefined && found.lo <= lo ? this.#refreshed(transaction, at) : undefined;
    const chunk = known ?? this.#load(transaction, at, lo, hi);
    return { block: chunk.block, hi: chunk.hi, work: this.#work };
  }

  written(key: ByteKey): void {
    const at = this.#indexOf(key);
    const chunk = this.#chunks[at];
    if (chunk === undefined || key < chunk.lo) return;
    if (chunk.changed.add(key).size > CHANGED_MAX.value) this.#remove(at, 1);
  }

  rangeDeleted(lo: ByteKey, hi: ByteKey): void {
    const first = this.#indexOf(lo);
    let end = first;
    while (end < this.#chunks.length && (this.#chunks[end] as Chunk).lo < hi) end += 1;
    if (end !== first + 1) {
      this.#remove(first, end - first);
      return;
    }
    // CQL deletes a range for each row or collection that it replaces.
    const { block } = this.#chunks[first] as Chunk;
    for (let row = block.rowOf(lo); row < block.length && block.keyOf(row) < hi; row += 1)
      this.written(block.keyOf(row));
  }

  end(): void {
    this.#remove(0, this.#chunks.length);
  }

  /** Of the first chunk that ends behind the key. */
  #indexOf(key: ByteKey): number {
    let [low, high] = [0, this.#chunks.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#chunks[middle] as Chunk).hi <= key) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Undefined when the chunk has outgrown its centre, or is empty, and has been removed. */
  #refreshed(transaction: Transaction, at: number): Chunk | undefined {
    const old = this.#chunks[at] as Chunk & Cached;
    vectorMemory.use(old, transaction.now_ms);
    if (old.changed.size === 0) return old;
    const block = old.block.with([...old.changed].sort().map((key) => this.#entryOf(key, transaction.get(key))));
    this.#work += 4 * block.bytes;
    this.#remove(at, 1);
    if (block.length === 0 || block.length > 2 * old.firstLength) return undefined;
    return this.#insert(transaction, { ...old, block, changed: new Set() });
  }

  #load(transaction: Transaction, at: number, lo: ByteKey, end: ByteKey): Chunk {
    const next = this.#chunks[at]?.lo ?? end;
    const entries: KeyVectors[] = [];
    let hi = next < end ? next : end;
    const work_max = this.#work + BLOCK_WORK;
    transaction.scan(lo, hi, false, (key, value) => {
      if (entries.length >= BLOCK_VECTORS.value || this.#work > work_max) {
        hi = key;
        return false;
      }
      const entry = this.#entryOf(key, value);
      if (entry[1].length > 0) entries.push(entry);
      return true;
    });
    const before = this.#chunks[at - 1];
    const block = VectorBlock.of(entries, this.#source.dimensions, before?.block);
    const chunk = { lo, hi, block, firstLength: block.length, changed: new Set<ByteKey>() };
    if (block.length === 0 && before?.hi === lo) before.hi = hi;
    else if (this.#work > 0) this.#insert(transaction, chunk);
    return chunk;
  }

  #entryOf(key: ByteKey, value: Buffer | undefined): KeyVectors {
    const { metric, dimensions } = this.#source;
    const vectors = value === undefined ? [] : this.#source.vectorsOf(value, () => roomFor(dimensions));
    this.#work += Work.key + Work.byte * (value?.length ?? 0) + Work.dimension * dimensions * vectors.length;
    return [key, vectors.map((vector) => vector && normalized(vector, metric))];
  }

  #insert({ derived, now_ms }: Transaction, chunk: Chunk): Chunk {
    const { lo } = chunk;
    const kept = { ...chunk, evict: () => this.#remove(this.#indexOf(lo), 1) };
    if (derived !== undefined && vectorMemory.take(kept, chunk.block.bytes, now_ms))
      this.#chunks.splice(this.#indexOf(lo), 0, kept);
    return chunk;
  }

  #remove(at: number, count: number): void {
    for (const chunk of this.#chunks.splice(at, count)) vectorMemory.release(chunk);
  }
}
