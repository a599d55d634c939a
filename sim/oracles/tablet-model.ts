/**
 * The state of a tablet as its committed log makes it, kept entry by entry, with a hash for every index. The hash is a sum over
 * keys, so that it can be compared with what any replica has applied at any index.
 *
 * The slices of a base that a section takes as files count from the moment at which one replica has them. While such a base is open the
 * replicas may differ, and there is no hash.
 */
import { RESTORE_SPACE, slotKey } from '../../src/cluster/routing/key-spaces.ts';
import type { SlotSpan } from '../../src/cluster/view.ts';
import type { ByteKey } from '../../src/storage/ordered-store.ts';
import { batchesOfSlice } from '../../src/storage/slices/slice-batches.ts';
import { decodeWriteBatch } from '../../src/storage/write-batch.ts';
import type { DurableEntry } from './durable-log.ts';

const ENTRY_NORMAL = 0;
const CURSOR_SPACE = slotKey(RESTORE_SPACE, 0).slice(0, 4);
const FNV_PRIME = 0x01000193;

export class TabletModel {
  readonly values = new Map<ByteKey, Buffer>();
  /** By index; the first ones are those of a log that begins with an imaginary entry. */
  readonly hashes: (number | undefined)[] = [0, 0];
  readonly #onPut: (key: ByteKey, value: Buffer) => void;
  /** By the key of the section's cursor. */
  readonly #openBases = new Map<ByteKey, { readonly name: string; readonly index: number }>();
  #hash = 0;
  #index = 1;

  constructor(onPut: (key: ByteKey, value: Buffer) => void) {
    this.#onPut = onPut;
  }

  /** A successor begins with what its sources held of its slots. */
  inherit(sources: readonly TabletModel[], { slotFirst, slotLast }: SlotSpan): void {
    for (const [key, value] of sources.flatMap(({ values }) => [...values])) {
      const slot = (key.charCodeAt(4) << 8) | key.charCodeAt(5);
      if (slotFirst <= slot && slot <= slotLast) this.#set(key, value);
    }
    this.#noteHash();
  }

  /** A replica that has applied `index` takes these slices of one section. If it lags, they may be of a base that is over. */
  ingest(slices: readonly Buffer[], index: number): void {
    const put = (key: ByteKey, bytes: Buffer, from: number, to: number): void => {
      const own = CURSOR_SPACE + key.slice(4, 6);
      const cursors = [...this.values.keys()].filter((other) => isCursor(other) && other <= `${own}c`);
      const base = this.#openBases.get(cursors.sort().at(-1) ?? '');
      if (base !== undefined && base.index <= index) this.#set(key, bytes.subarray(from, to));
    };
    for (const batch of slices.flatMap(batchesOfSlice))
      decodeWriteBatch(batch, { put, range: () => undefined, delete: () => undefined });
  }

  apply(index: number, entry: DurableEntry): void {
    this.#index = index;
    if (entry.type === ENTRY_NORMAL && entry.data.length > 0) {
      decodeWriteBatch(entry.data, {
        range: (lo, hi) => {
          for (const key of [...this.values.keys()]) if (lo <= key && key < hi) this.#set(key, null);
        },
        put: (key, bytes, from, to) => {
          const value = bytes.subarray(from, to);
          this.#set(key, value);
          this.#onPut(key, value);
        },
        delete: (key) => this.#set(key, null),
      });
    }
    this.#noteHash();
  }

  #noteHash(): void {
    this.hashes[this.#index] = this.#openBases.size === 0 ? this.#hash : undefined;
  }

  #noteCursor(key: ByteKey, value: Buffer): void {
    const { step, base } = JSON.parse(value.toString()) as { step: number; base?: { round: number } };
    const name = `${step} ${base?.round}`;
    if (base === undefined) this.#openBases.delete(key);
    else if (this.#openBases.get(key)?.name !== name) this.#openBases.set(key, { name, index: this.#index });
  }

  #set(key: ByteKey, value: Buffer | null): void {
    const old = this.values.get(key);
    if (old !== undefined) this.#hash -= hashOf(key, old);
    if (value === null) this.values.delete(key);
    else {
      this.values.set(key, value);
      if (isCursor(key)) this.#noteCursor(key, value);
      this.#hash += hashOf(key, value);
    }
  }
}

/** Of a section's chunks (cluster/standby/chunk-queue.ts). */
function isCursor(key: ByteKey): boolean {
  return key.length === 7 && key.endsWith('c') && key.startsWith(CURSOR_SPACE);
}

/** What one entry adds to the hash of a state: sums of a million of them stay exact. */
export function hashOf(key: ByteKey, value: Buffer): number {
  let hash = key.length;
  for (let at = 0; at < key.length; at += 1) hash = Math.imul(hash ^ key.charCodeAt(at), FNV_PRIME);
  for (let at = 0; at < value.length; at += 1) hash = Math.imul(hash ^ (value[at] as number), FNV_PRIME);
  // Mixed once more, or changes in the last bytes of two values could cancel out in the sum.
  return Math.imul(hash ^ (hash >>> 15), 0x85ebca6b) >>> 0;
}
