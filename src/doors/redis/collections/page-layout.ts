/**
 * What the metadata of a hash, set or sorted set with pages has behind its large head (payload.ts). Since cluster version 7.
 *
 *   pages u32 | members in pages u48 | their bytes u48 | single members u48 | flags u8 | member cursor | score cursor
 *
 * A cursor is a packed text, and is there only while its flag says that its order is being converted. One without pages has nothing here.
 */
import { bodyStart, LARGE_BYTES, PackedReader, packedTextBytes, putText } from './payload.ts';

const FIXED_BYTES = 4 + 6 + 6 + 6 + 1;
const CONVERTS_MEMBERS = 1;
const CONVERTS_SCORES = 2;

export interface PageLayout {
  /** Of members (member-pages.ts), empty ones included. 0 in the form of version 6, where all members are single. */
  pages: number;
  inPages: number;
  pageBytes: number;
  singles: number;
  /** The single entries below these keys have been looked at. Undefined when that order is not being converted. */
  memberCursor: string | undefined;
  scoreCursor: string | undefined;
}

export function layoutOf(pages: number, singles: number): PageLayout {
  return { pages, inPages: 0, pageBytes: 0, singles, memberCursor: undefined, scoreCursor: undefined };
}

/** Of a large hash, set or sorted set. Undefined for one without pages. */
export function readLayout(value: Buffer): PageLayout | undefined {
  const at = bodyStart(value) + LARGE_BYTES;
  if (at === value.length) return undefined;
  const flags = value[at + FIXED_BYTES - 1] as number;
  const reader = new PackedReader(value, at + FIXED_BYTES);
  return {
    pages: value.readUInt32BE(at),
    inPages: value.readUIntBE(at + 4, 6),
    pageBytes: value.readUIntBE(at + 10, 6),
    singles: value.readUIntBE(at + 16, 6),
    memberCursor: (flags & CONVERTS_MEMBERS) === 0 ? undefined : nextText(reader),
    scoreCursor: (flags & CONVERTS_SCORES) === 0 ? undefined : nextText(reader),
  };
}

function nextText(reader: PackedReader): string {
  reader.next();
  return reader.text();
}

/** A metadata value that ends with the layout, whose first `headEnd` bytes the caller fills. */
export function valueWithLayout(headEnd: number, layout: PageLayout): Buffer {
  if (layout.pages === 0) return Buffer.allocUnsafe(headEnd);
  const { memberCursor, scoreCursor } = layout;
  const value = Buffer.allocUnsafe(headEnd + FIXED_BYTES + cursorBytes(memberCursor) + cursorBytes(scoreCursor));
  let at = value.writeUInt32BE(layout.pages, headEnd);
  at = value.writeUIntBE(layout.inPages, at, 6);
  at = value.writeUIntBE(layout.pageBytes, at, 6);
  at = value.writeUIntBE(layout.singles, at, 6);
  at = value.writeUInt8(
    (memberCursor === undefined ? 0 : CONVERTS_MEMBERS) | (scoreCursor === undefined ? 0 : CONVERTS_SCORES),
    at,
  );
  if (memberCursor !== undefined) at = putText(value, at, memberCursor);
  if (scoreCursor !== undefined) putText(value, at, scoreCursor);
  return value;
}

function cursorBytes(cursor: string | undefined): number {
  return cursor === undefined ? 0 : packedTextBytes(cursor);
}
