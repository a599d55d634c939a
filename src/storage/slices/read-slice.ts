/** Reads the applied state of a tablet as a slice. It does so at one moment, so nothing has to keep a file from being merged away. */
import { hidesKeys } from '../errors.ts';
import { setOf } from '../lsm/key-ranges.ts';
import type { ByteKey, KeyRange, RunBlocks } from '../ordered-store.ts';
import type { Overlay } from '../overlay/overlay.ts';
import { gapsOf } from '../overlay/range-set.ts';
import { encodeWriteBatch } from '../write-batch.ts';
import { encodeSlice } from './slice.ts';

/** A seek in a run takes about as long as passing so many of its bytes. */
const STEP_COST_BYTES = 4 * 1024;
/** The encoder may write into the room before a value of this size, which is the tablet's. */
const SHARED_BYTES_MAX = 256 * 1024;

export interface SliceLimits {
  /** About. It takes more for a large value. */
  readonly bytes: number;
  /** Of the keys that are not in blocks, each of which costs time. */
  readonly entries: number;
}

export interface ReadSlice {
  readonly slice: Buffer;
  /** About the bytes of its keys and values, in which the sizes of tablets are given. */
  readonly rawBytes: number;
  /** Where the next one begins; null after the last. */
  readonly next: ByteKey | null;
}

/** The keys of `ranges`, which ascend, from `from` on. It changes nothing, and throws what a scan of those keys would. */
export function readSlice(
  overlay: Overlay,
  ranges: readonly KeyRange[],
  from: ByteKey,
  limits: SliceLimits,
): ReadSlice {
  const builder = new SliceBuilder(overlay, limits);
  for (const range of ranges) {
    for (let lo = from > range.lo ? from : range.lo; lo < range.hi; lo = builder.add({ lo, hi: range.hi }))
      if (builder.isFull) return builder.finish(lo);
  }
  return builder.finish(null);
}

class SliceBuilder {
  readonly #overlay: Overlay;
  readonly #ranges: KeyRange[] = [];
  readonly #layers: RunBlocks[][] = [];
  readonly #keys: { readonly key: ByteKey }[] = [];
  readonly #values: (Buffer | null)[] = [];
  readonly #entriesMax: number;
  #bytesLeft: number;
  #blocksRawBytes = 0;

  constructor(overlay: Overlay, { bytes, entries }: SliceLimits) {
    this.#overlay = overlay;
    this.#bytesLeft = bytes;
    this.#entriesMax = entries;
  }

  get isFull(): boolean {
    return this.#bytesLeft <= 0 || this.#keys.length >= this.#entriesMax;
  }

  /** Takes a first part of `range`, and returns where that ends. */
  add(range: KeyRange): ByteKey {
    const end = this.#addBlocks(range) ?? this.#addKeys(range);
    this.#ranges.push({ lo: range.lo, hi: end });
    return end;
  }

  /** Null before a huge value, and where a block cannot be read: newer data may hide those. */
  #addBlocks(range: KeyRange): ByteKey | null {
    const { blocks } = this.#overlay;
    const [count, bytesLeft] = [this.#keys.length, this.#bytesLeft];
    try {
      const step = blocks.stepOf(range, bytesLeft);
      if (step === null) return null;
      let hi = step.end;
      const cells = this.#overlay.appliedCells({ lo: range.lo, hi });
      for (let key = cells.nextKey(); key !== null; key = cells.nextKey()) {
        if (this.isFull) {
          hi = key;
          break;
        }
        this.#addChange(key, cells.take(key));
      }
      const runs = blocks.read([...gapsOf(cells.hidden, range.lo, hi)]);
      for (const [depth, run] of runs.entries()) {
        this.#layers[depth] ??= [];
        this.#layers[depth].push(run);
      }
      this.#bytesLeft -= step.bytes + STEP_COST_BYTES * runs.length;
      this.#blocksRawBytes += step.rawBytes;
      return hi;
    } catch (error) {
      if (!hidesKeys(error)) throw error;
      this.#keys.length = this.#values.length = count;
      this.#bytesLeft = bytesLeft;
      return null;
    }
  }

  #addKeys({ lo, hi }: KeyRange): ByteKey {
    let end = hi;
    this.#overlay.scan(lo, hi, false, false, (key, value) => {
      this.#addChange(key, value);
      if (this.isFull) end = `${key}\0`;
      return !this.isFull;
    });
    return end;
  }

  #addChange(key: ByteKey, value: Buffer | null): void {
    this.#keys.push({ key });
    this.#values.push(value === null || value.length < SHARED_BYTES_MAX ? value : Buffer.from(value));
    this.#bytesLeft -= key.length + (value?.length ?? 0);
  }

  finish(next: ByteKey | null): ReadSlice {
    const changes = encodeWriteBatch([], this.#keys, this.#values);
    const slice = encodeSlice({ ranges: setOf(this.#ranges).toArray(), layers: this.#layers, changes });
    return { slice, rawBytes: this.#blocksRawBytes + changes.length, next };
  }
}
