/** Chunks are records of the backup's stream for one section. One transaction applies one. */
import type { ByteKey, KeyFinder } from '../../storage/ordered-store.ts';
import { decodeWriteBatch } from '../../storage/write-batch.ts';
import type { Transaction } from '../../tablet/operation.ts';
import type { FollowedWrites } from '../backup/loading.ts';
import { malformed } from '../backup/messages.ts';
import { writeBatchesOf } from '../backup/stream.ts';
import { isOwnKeyOfTablet } from '../routing/key-spaces.ts';

export function cutInto(data: Buffer, lengths: readonly number[]): Buffer[] {
  let end = 0;
  const parts = lengths.map((length) => {
    end += length;
    return data.subarray(end - length, end);
  });
  if (end !== data.length) throw malformed('the chunks do not have their lengths');
  return parts;
}

export function applyChunk(transaction: Transaction, chunk: Buffer, listeners: readonly FollowedWrites[]): void {
  const admits = (key: ByteKey): boolean => {
    if (isOwnKeyOfTablet(key)) return false;
    for (const listener of listeners) listener.written(key);
    return true;
  };
  for (const batch of writeBatchesOf(chunk, keysOf(transaction))) {
    decodeWriteBatch(batch, {
      range(lo, hi) {
        if (isOwnKeyOfTablet(lo)) return;
        for (const listener of listeners) listener.rangeDeleted(lo, hi);
        transaction.deleteRange(lo, hi);
      },
      put: (key, data, from, to) => admits(key) && transaction.put(key, data.subarray(from, to)),
      delete: (key) => admits(key) && transaction.delete(key),
    });
  }
  transaction.bypassedDoors?.();
}

export function keysOf(transaction: Transaction): KeyFinder {
  return {
    firstKey(lo, hi) {
      let first: ByteKey | undefined;
      transaction.scan(lo, hi, false, (key) => {
        first = key;
        return false;
      });
      return first;
    },
  };
}
