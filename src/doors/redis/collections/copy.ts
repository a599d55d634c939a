/** COPY of a large collection: its elements, with their index, below an id of their own. */

import { threshold } from '../../../base/thresholds.ts';
import { afterPrefix, elementPrefix } from '../keys/key-layout.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { typeOf, ValueType } from '../keys/value.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { bodyStart, collectionIdOf, readLargeHead } from './payload.ts';

/** A command is one log entry, and a log entry has to fit into one frame between nodes. */
export const COPY_BYTES_MAX = 256 * 1_048_576;
const CHUNK_ENTRIES = threshold('redis.copiedEntries', 1_000);
/** What an entry adds to the bytes that a collection counts: key, counters of the index. */
const ENTRY_BYTES = 64;

/** Throws when a collection of so many entries and bytes cannot be written by this operation. */
export function assertCanWrite(keyspace: Keyspace, entries: number, bytes: number): void {
  assertFitsOneCommand(entries, bytes);
  keyspace.written.write(entries, bytes);
}

function assertFitsOneCommand(count: number, bytes: number): void {
  if (bytes + count * ENTRY_BYTES > COPY_BYTES_MAX) throw replyError(ErrorText.tooLargeToCopy);
}

/** Throws unless a value with elements outside fits into one log entry. A string has a limit of its own, and always fits. */
export function assertCanBeCopied(value: Buffer): void {
  const { count, bytes } = readLargeHead(value);
  if (typeOf(value) !== ValueType.string) assertFitsOneCommand(count, bytes);
}

/** Returns a metadata value that names the copy. */
export function copyElements(keyspace: Keyspace, slot: number, value: Buffer): Buffer {
  assertCanBeCopied(value);
  const { transaction } = keyspace;
  const from = elementPrefix(slot, collectionIdOf(value));
  const end = afterPrefix(from);
  if (typeOf(value) !== ValueType.string)
    keyspace.written.write(transaction.count(from, end), readLargeHead(value).bytes);
  const id = keyspace.newCollectionId(slot);
  const to = elementPrefix(slot, id);
  let lo = from;
  for (let more = true; more;) {
    // A visitor must not write, so entries are read and written in turns.
    const entries: { key: string; value: Buffer }[] = [];
    transaction.scan(lo, end, false, (key, element) => entries.push({ key, value: element }) < CHUNK_ENTRIES.value);
    for (const entry of entries) transaction.put(to + entry.key.slice(from.length), entry.value);
    more = entries.length === CHUNK_ENTRIES.value;
    if (more) lo = `${(entries[entries.length - 1] as { key: string }).key}\0`;
  }
  const copy = Buffer.from(value);
  copy.latin1Write(id, bodyStart(copy));
  return copy;
}
