/**
 * What a restore carries from a backup to a tablet. A door makes the items and stores them; nobody else reads them.
 *
 *   each:  u16 slot | u32 length of the key | u32 length of the value | key | value
 */
import type { ByteKey } from '../../storage/ordered-store.ts';
import type { Transaction } from '../../tablet/operation.ts';
import { malformed } from './messages.ts';

export interface Item {
  /** Modulo the number of slots, one of the tablet's. */
  readonly slot: number;
  readonly key: ByteKey;
  readonly value: Buffer;
}

const HEADER_BYTES = 10;
const PAGE_ENTRIES = 500;
const PAGE_BYTES = 1_048_576;

export function bytesOfItem({ key, value }: Item): number {
  return HEADER_BYTES + key.length + value.length;
}

export function encodeItems(items: readonly Item[]): Buffer {
  const bytes = Buffer.allocUnsafe(items.reduce((sum, item) => sum + bytesOfItem(item), 0));
  let at = 0;
  for (const { slot, key, value } of items) {
    at = bytes.writeUInt16BE(slot, at);
    at = bytes.writeUInt32BE(key.length, at);
    at = bytes.writeUInt32BE(value.length, at);
    at += bytes.latin1Write(key, at, key.length);
    at += value.copy(bytes, at);
  }
  return bytes;
}

export function decodeItems(bytes: Buffer): Item[] {
  const items: Item[] = [];
  for (let at = 0; at < bytes.length;) {
    const keyAt = at + HEADER_BYTES;
    if (keyAt > bytes.length) throw malformed('an item is cut off');
    const valueAt = keyAt + bytes.readUInt32BE(at + 2);
    const end = valueAt + bytes.readUInt32BE(at + 6);
    if (end > bytes.length) throw malformed('an item is cut off');
    items.push({
      slot: bytes.readUInt16BE(at),
      key: bytes.latin1Slice(keyAt, valueAt),
      value: bytes.subarray(valueAt, end),
    });
    at = end;
  }
  return items;
}

/** A scan that can be interrupted, of a state that does not change. */
export function* entriesIn(state: Pick<Transaction, 'scan'>, lo: ByteKey, hi: ByteKey): Generator<[ByteKey, Buffer]> {
  for (let from = lo; from < hi;) {
    const page: [ByteKey, Buffer][] = [];
    let bytes = 0;
    let next = hi;
    state.scan(from, hi, false, (key, value) => {
      bytes += key.length + value.length;
      if (page.push([key, value]) >= PAGE_ENTRIES || bytes >= PAGE_BYTES) next = `${key}\0`;
      return next === hi;
    });
    yield* page;
    from = next;
  }
}
