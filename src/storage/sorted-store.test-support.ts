/** An OrderedStore in memory for tests with many keys: values in a Map, keys in order in chunks of a few hundred. */
import { assert } from '../base/assert.ts';
import { type ByteKey, KEY_BYTES_MAX, type KeyRange, type OrderedStore, type Visitor } from './ordered-store.ts';
import { PlainStore } from './plain-store.test-support.ts';

const CHUNK_KEYS_MAX = 256;

export class SortedStore extends PlainStore implements OrderedStore {
  /** Entries that scans have visited. */
  scanned = 0;
  readonly #values = new Map<ByteKey, Buffer>();
  #chunks: ByteKey[][] = [[]];

  get(key: ByteKey): Buffer | undefined {
    assert(key.length <= KEY_BYTES_MAX, 'keys are not too long');
    return this.#values.get(key);
  }

  #put(key: ByteKey, value: Buffer): void {
    assert(key.length <= KEY_BYTES_MAX, 'keys are not too long');
    const isNew = !this.#values.has(key);
    this.#values.set(key, value);
    if (!isNew) return;
    const index = this.#chunkOf(key);
    const chunk = this.#chunks[index] as ByteKey[];
    chunk.splice(lowerBound(chunk, key), 0, key);
    if (chunk.length > CHUNK_KEYS_MAX) {
      const half = chunk.splice(chunk.length >>> 1);
      this.#chunks.splice(index + 1, 0, half);
    }
  }

  #delete(key: ByteKey): void {
    if (!this.#values.delete(key)) return;
    const index = this.#chunkOf(key);
    const chunk = this.#chunks[index] as ByteKey[];
    chunk.splice(lowerBound(chunk, key), 1);
    if (chunk.length === 0 && this.#chunks.length > 1) this.#chunks.splice(index, 1);
  }

  scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    this.#scan(lo, hi, reverse, (key, value) => {
      this.scanned += 1;
      return visit(key, value);
    });
  }

  #scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    if (!reverse) {
      let index = this.#chunkOf(lo);
      let at = lowerBound(this.#chunks[index] as ByteKey[], lo);
      for (; index < this.#chunks.length; index += 1, at = 0) {
        const chunk = this.#chunks[index] as ByteKey[];
        for (; at < chunk.length; at += 1) {
          const key = chunk[at] as ByteKey;
          if (key >= hi || !visit(key, this.#values.get(key) as Buffer)) return;
        }
      }
      return;
    }
    let index = this.#chunkOf(hi);
    let at = lowerBound(this.#chunks[index] as ByteKey[], hi) - 1;
    for (;;) {
      const chunk = this.#chunks[index] as ByteKey[];
      for (; at >= 0; at -= 1) {
        const key = chunk[at] as ByteKey;
        if (key < lo || !visit(key, this.#values.get(key) as Buffer)) return;
      }
      if (index === 0) return;
      index -= 1;
      at = (this.#chunks[index] as ByteKey[]).length - 1;
    }
  }

  firstKey(lo: ByteKey, hi: ByteKey): ByteKey | undefined {
    let first: ByteKey | undefined;
    this.#scan(lo, hi, false, (key) => {
      first = key;
      return false;
    });
    return first;
  }

  async write(...[ranges, changes, trailer]: Parameters<OrderedStore['write']>): Promise<void> {
    for (const { lo, hi } of ranges) for (const key of this.keys(lo, hi)) this.#delete(key);
    const changed = [...changes].map(({ key, source, from, to }) => [key, source?.subarray(from, to) ?? null] as const);
    for (const [key, value] of [...changed, ...trailer]) {
      if (value === null) this.#delete(key);
      else this.#put(key, Buffer.from(value));
    }
  }

  async estimateBytes(ranges: Iterable<KeyRange>): Promise<number> {
    let bytes = 0;
    for (const { lo, hi } of ranges) {
      this.#scan(lo, hi, false, (key, value) => {
        bytes += key.length + value.length;
        return true;
      });
    }
    return bytes;
  }

  protected keys(lo: ByteKey, hi: ByteKey): ByteKey[] {
    const keys: ByteKey[] = [];
    this.#scan(lo, hi, false, (key) => keys.push(key) > 0);
    return keys;
  }

  /** The chunk in which a key is or belongs. */
  #chunkOf(key: ByteKey): number {
    let low = 0;
    let high = this.#chunks.length - 1;
    while (low < high) {
      const middle = (low + high + 1) >>> 1;
      if (((this.#chunks[middle] as ByteKey[])[0] as ByteKey) <= key) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}

function lowerBound(keys: readonly ByteKey[], key: ByteKey): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] as ByteKey) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}
