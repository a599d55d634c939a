/** A slice as ordinary writes, for readers that need keys: a restore of a part, and whatever goes through a log. */
import type { ByteKey } from '../ordered-store.ts';
import { encodeWriteBatch } from '../write-batch.ts';
import { decodeSlice } from './slice.ts';
import { layerCount, visitLayer } from './slice-entries.ts';

const BATCH_ENTRIES = 1_000;
const BATCH_BYTES = 256 * 1024;

/** Write batches that put its keys, each once and in order. They delete nothing. Throws `DamagedError`. */
export function batchesOfSlice(bytes: Buffer): Buffer[] {
  const batches: Buffer[] = [];
  let [keys, values, size]: [{ key: ByteKey }[], Buffer[], number] = [[], [], 0];
  const endBatch = (): void => {
    if (keys.length > 0) batches.push(encodeWriteBatch([], keys, values));
    [keys, values, size] = [[], [], 0];
  };
  for (const [key, value] of entriesOf(bytes)) {
    keys.push({ key });
    values.push(value);
    size += key.length + value.length;
    if (keys.length >= BATCH_ENTRIES || size >= BATCH_BYTES) endBatch();
  }
  endBatch();
  return batches;
}

function entriesOf(bytes: Buffer): [ByteKey, Buffer][] {
  const slice = decodeSlice(bytes);
  const entries = new Map<ByteKey, Buffer>();
  const entry = (key: ByteKey, value: Buffer | null): void => {
    if (value === null) entries.delete(key);
    else entries.set(key, Buffer.from(value));
  };
  for (let depth = 0; depth < layerCount(slice); depth += 1) for (const _ of visitLayer(slice, depth, { entry }));
  return [...entries].sort(([a], [b]) => (a < b ? -1 : 1));
}
