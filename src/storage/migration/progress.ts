/**
 * How far a migration has come. It is a record among the sorted files, so it changes together with their data. It is there from the first
 * write of the migration until the old file has gone.
 *
 * Value: JSON. Version log: first, with cluster version 5.
 */
import type { ByteKey, OrderedStore } from '../ordered-store.ts';

/** Above every key of a node, and the key of the record. */
export const END: ByteKey = '\xff'.repeat(10);

export interface Progress {
  /** Below it, the old file does not count. `END` when all is copied. */
  readonly cursor: ByteKey;
  /** The entries that the old file has below the cursor, and in all. */
  readonly passed: number;
  readonly total: number;
  /** Keys below the cursor whose values were damaged, and have not been written or deleted since. They ascend. */
  readonly damaged: readonly ByteKey[];
  /** Goes up with each write. */
  readonly writes: number;
}

export function progressRecord(progress: Progress | null): [ByteKey, Buffer | null] {
  return [END, progress && Buffer.from(JSON.stringify(progress))];
}

export function readProgress(sorted: OrderedStore): Progress | null {
  const value = sorted.get(END);
  return value === undefined ? null : (JSON.parse(String(value)) as Progress);
}
