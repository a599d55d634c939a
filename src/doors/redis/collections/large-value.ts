/** Strings and documents in pieces have the metadata of a large collection, so they are copied, reclaimed and restored like one. */
import type { Keyspace } from '../keys/keyspace.ts';
import { headerBytes, typeOf, ValueFlag, ValueType } from '../keys/value.ts';
import { listEntriesOf } from './list-pages.ts';
import { readLayout } from './page-layout.ts';
import { Encoding, headBytes, LARGE_BYTES, type LargeHead, writeHead, writeLargeHead } from './payload.ts';

export function newLargeValue(keyspace: Keyspace, type: ValueType, expire_ms: number, head: LargeHead): Buffer {
  const value = keyspace.newValue(type, ValueFlag.elementsOutside, expire_ms, headBytes(0) + LARGE_BYTES);
  writeLargeHead(value, writeHead(value, headerBytes(expire_ms), Encoding.listpack, 0), head);
  return value;
}

/** The key of a piece in its `ElementSpace`: one char, and the number as u32. */
export function numberedKey(kind: string, number: number): string {
  return kind + String.fromCharCode(number >>> 24, (number >>> 16) & 0xff, (number >>> 8) & 0xff, number & 0xff);
}

export function numberOfKey(key: string): number {
  return key.charCodeAt(1) * 0x100_0000 + ((key.charCodeAt(2) << 16) | (key.charCodeAt(3) << 8) | key.charCodeAt(4));
}

/** About how many entries hold the elements of any large value. */
export function entriesOf(value: Buffer, head: LargeHead): number {
  const type = typeOf(value);
  if (type === ValueType.list) return listEntriesOf(value, head);
  const hasMembers = type === ValueType.hash || type === ValueType.set || type === ValueType.sortedSet;
  const layout = hasMembers ? readLayout(value) : undefined;
  return layout === undefined ? head.count : Math.min(layout.pages, layout.inPages) + layout.singles;
}
