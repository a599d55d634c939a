/**
 * How far a conversion has come. It is a record among the sorted files, so it changes together with their data. It is there from before
 * the first copy until the LMDB file has gone. Release 0.5 writes and reads the same record, so either goes on where the other stopped.
 *
 * Value: JSON. Version log: first, with cluster version 5.
 */
import type { ByteKey, OrderedStore } from '../../storage/ordered-store.ts';

/** Above every key of a node, and the key of the record. */
export const END: ByteKey = '\xff'.repeat(10);

export interface Progress {
  /** Below it, the LMDB file does not count. `END` when all is copied. */
  readonly cursor: ByteKey;
  /** The entries that the LMDB file has below the cursor, and in all. */
  readonly passed: number;
  readonly total: number;
  /** Keys below the cursor whose values were damaged. They ascend. */
  readonly damaged: readonly ByteKey[];
  /** The writes that release 0.5 has taken while it migrated. Without any, the LMDB file alone is the whole store. */
  readonly writes: number;
}

export function progressRecord(progress: Progress | null): [ByteKey, Buffer | null] {
  return [END, progress && Buffer.from(JSON.stringify(progress))];
}

export function readProgress(sorted: OrderedStore): Progress | null {
  const value = sorted.get(END);
  return value === undefined ? null : (JSON.parse(String(value)) as Progress);
}

/** Without the record of the progress. */
export function hasKeys(sorted: OrderedStore): boolean {
  return sorted.firstKey('', END) !== undefined;
}
