/**
 * A page of a hash, set or sorted set: entries of one order, ascending, in one value of the store. Each is two packed texts
 * (payload.ts), its key and its data. A page is never changed: a write makes a new one.
 */
import { assert } from '../../../base/assert.ts';
import { copyBytes } from '../../../base/copy-bytes.ts';
import { viewOf } from '../../../base/view-of.ts';
import { putVarint, sizeOfVarint } from '../../../storage/varint.ts';
import type { ElementVisitor } from './element-space.ts';
import { PackedReader, packedTextBytes, putText } from './payload.ts';

export const NO_BYTES: Buffer = Buffer.alloc(0);

export type Allocate = (bytes: number) => Buffer;

export interface Entry {
  readonly key: string;
  readonly data: Buffer;
}

/** Where a key is in a page, or would be. */
export interface Spot {
  readonly page: Buffer;
  /** How many entries are below it. */
  readonly index: number;
  /** Its entry is page[from, to), which is empty if it has none. */
  readonly from: number;
  readonly to: number;
  /** Undefined if it has no entry. */
  readonly data: Buffer | undefined;
}

export function entryBytes(key: string, data: Buffer): number {
  return packedTextBytes(key) + sizeOfVarint(data.length) + data.length;
}

/** `below`: the spot in this page of a key that is not higher. */
export function seek(page: Buffer, key: string, below?: Spot): Spot {
  let index = below?.index ?? 0;
  for (const reader = new PackedReader(page, below?.from ?? 0); !reader.done; index += 1) {
    const from = reader.at;
    reader.next();
    const order = compare(page, reader.start, reader.end, key);
    if (order > 0) return { page, index, from, to: from, data: undefined };
    reader.next();
    if (order === 0) return { page, index, from, to: reader.at, data: dataOf(reader) };
  }
  return { page, index, from: page.length, to: page.length, data: undefined };
}

function compare(page: Buffer, start: number, end: number, key: string): number {
  const length = Math.min(end - start, key.length);
  for (let at = 0; at < length; at += 1) {
    const order = (page[start + at] as number) - key.charCodeAt(at);
    if (order !== 0) return order;
  }
  return end - start - key.length;
}

function dataOf({ buffer, start, end }: PackedReader): Buffer {
  return start === end ? NO_BYTES : viewOf(buffer.buffer, buffer.byteOffset + start, end - start);
}

/** The page with this entry at the spot of its key, or with none. */
export function spliced(allocate: Allocate, { page, from, to }: Spot, entry?: Entry): Buffer {
  const size = entry === undefined ? 0 : entryBytes(entry.key, entry.data);
  const changed = allocate(page.length - (to - from) + size);
  // Copying all, and moving a part, is cheaper than making views of the parts.
  if (changed.length >= page.length) {
    changed.set(page);
    if (from + size !== to) changed.copyWithin(from + size, to, page.length);
  } else {
    copyBytes(page, 0, from, changed, 0);
    copyBytes(page, to, page.length, changed, from + size);
  }
  if (entry !== undefined) putEntry(changed, from, entry);
  return changed;
}

function putEntry(page: Buffer, at: number, { key, data }: Entry): number {
  return copyBytes(data, 0, data.length, page, putVarint(page, putText(page, at, key), data.length));
}

/** `entries` are ascending. */
export function pageOf(entries: readonly Entry[]): Buffer {
  const page = Buffer.allocUnsafe(entries.reduce((sum, { key, data }) => sum + entryBytes(key, data), 0));
  let at = 0;
  for (const [index, entry] of entries.entries()) {
    assert(index === 0 || (entries[index - 1] as Entry).key < entry.key, 'the entries of a page are ascending');
    at = putEntry(page, at, entry);
  }
  return page;
}

/** Where each entry begins. */
export function offsetsOf(page: Buffer): number[] {
  const offsets: number[] = [];
  for (const reader = new PackedReader(page, 0); !reader.done; reader.next()) {
    offsets.push(reader.at);
    reader.next();
  }
  return offsets;
}

export function entryAt(page: Buffer, offset: number): Entry {
  const reader = new PackedReader(page, offset);
  reader.next();
  const key = reader.text();
  reader.next();
  return { key, data: dataOf(reader) };
}

/** Visits the entries from the one with so many before it on, or down with `reverse`. False when the visitor has ended that. */
export function visitPage(page: Buffer, first: number, reverse: boolean, visit: ElementVisitor): boolean {
  // A part of a string costs a fifth of a string that is made of bytes.
  const text = page.latin1Slice();
  const { buffer: memory, byteOffset } = page;
  const offsets = reverse ? offsetsOf(page) : undefined;
  const reader = new PackedReader(page, 0);
  for (let index = reverse ? first : 0; reverse ? index >= 0 : !reader.done; index += reverse ? -1 : 1) {
    if (offsets !== undefined) reader.at = offsets[index] as number;
    reader.next();
    const { start, end } = reader;
    reader.next();
    if (!reverse && index < first) continue;
    const data =
      reader.start === reader.end ? NO_BYTES : viewOf(memory, byteOffset + reader.start, reader.end - reader.start);
    if (!visit(text.slice(start, end), data)) return false;
  }
  return true;
}

export function entriesIn(page: Buffer): Entry[] {
  const entries: Entry[] = [];
  visitPage(page, 0, false, (key, data) => entries.push({ key, data }) > 0);
  return entries;
}

export function byKey(a: Entry, b: Entry): number {
  if (a.key === b.key) return 0;
  return a.key < b.key ? -1 : 1;
}
