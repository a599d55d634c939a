/**
 * How a large list is stored. Its 'l' entries are pages, by position (positions.ts), and there are two formats of them.
 *
 *   SINGLE   A page is the bytes of one element. No new list gets this old format, but a stored one keeps it.
 *   PACKED   A page is packed texts (payload.ts): one element of any size, or several within the limits of `fits`.
 *
 * The metadata of a list with packed pages goes on behind the large head, which counts only what is in pages:
 *
 *   next front u48 | next back u48 | has deep positions u8 | elements of the front u8 | the front, then the back, as packed texts
 *
 * Front and back are the elements before the first page and behind the last, each at most a full page. A push or pop rewrites only
 * these, however long the list is, and a page is written or deleted once for many elements.
 */
import { threshold } from '../../../base/thresholds.ts';
import { LEAF_MAX } from './counted-index.ts';
import { bodyStart, LARGE_BYTES, type LargeHead, PackedReader, packedTextBytes, putText } from './payload.ts';

const USUAL_PAGE_BYTES = 384;
const USUAL_PAGE_ELEMENTS = 32;
const PAGE_BYTES_MAX = threshold('redis.listPageBytes', USUAL_PAGE_BYTES, 4);
const PAGE_ELEMENTS_MAX = threshold('redis.listPageElements', USUAL_PAGE_ELEMENTS);
export const ENDS_HEAD_BYTES = 6 + 6 + 1 + 1;

export interface PageFormat {
  /** Whether so many elements with so many packed bytes may share a page, or an end. */
  fits(count: number, bytes: number): boolean;
  countOf(page: Buffer): number;
  /** Start and end of the bytes of each element, in turns. */
  boundsOf(page: Buffer): number[];
  encode(elements: readonly string[]): Buffer;
  /** What the page adds to the `bytes` of the large head. */
  bytesOf(position: string, page: Buffer): number;
}

export const SINGLE: PageFormat = {
  fits: () => false,
  countOf: () => 1,
  boundsOf: (page) => [0, page.length],
  encode: ([element]) => Buffer.from(element as string, 'latin1'),
  bytesOf: (position, page) => position.length + page.length,
};

export const PACKED: PageFormat = {
  fits: (count, bytes) =>
    bytes <= PAGE_BYTES_MAX.value && count <= Math.min(PAGE_ELEMENTS_MAX.value, LEAF_MAX.value / 2),
  countOf: (page) => PACKED.boundsOf(page).length / 2,
  boundsOf(page) {
    const bounds: number[] = [];
    for (const reader = new PackedReader(page, 0); !reader.done;) {
      reader.next();
      bounds.push(reader.start, reader.end);
    }
    return bounds;
  },
  encode(elements) {
    const page = Buffer.allocUnsafe(elements.reduce((sum, element) => sum + packedTextBytes(element), 0));
    let at = 0;
    for (const element of elements) at = putText(page, at, element);
    return page;
  },
  bytesOf: (_position, page) => page.length,
};

export function elementsOf(format: PageFormat, page: Buffer): string[] {
  const bounds = format.boundsOf(page);
  const elements: string[] = [];
  for (let at = 0; at < bounds.length; at += 2) elements.push(page.latin1Slice(bounds[at], bounds[at + 1]));
  return elements;
}

/** The elements in as few pages as keep their order. */
export function cutIntoPages(format: PageFormat, elements: readonly string[]): Buffer[] {
  const pages: Buffer[] = [];
  let from = 0;
  let bytes = 0;
  for (const [at, element] of elements.entries()) {
    const size = packedTextBytes(element);
    if (at > from && !format.fits(at - from + 1, bytes + size)) {
      pages.push(format.encode(elements.slice(from, at)));
      from = at;
      bytes = 0;
    }
    bytes += size;
  }
  if (from < elements.length) pages.push(format.encode(elements.slice(from)));
  return pages;
}

/** The positions, of one digit each, that the next page at each end gets. All pages lie between them. */
export interface NextPositions {
  front: number;
  back: number;
  /** Whether a page may have a position of several digits. Otherwise the next page is found by counting, without a scan. */
  hasDeep: boolean;
}

/** Where the head of the ends begins in the metadata of a large list. */
function endsStart(value: Buffer): number {
  return bodyStart(value) + LARGE_BYTES;
}

/** Undefined for a large list of the format SINGLE. */
export function readEndsHead(value: Buffer): { next: NextPositions; frontCount: number } | undefined {
  const at = endsStart(value);
  if (at === value.length) return undefined;
  const next = { front: value.readUIntBE(at, 6), back: value.readUIntBE(at + 6, 6), hasDeep: value[at + 12] === 1 };
  return { next, frontCount: value[at + 13] as number };
}

export function writeEndsHead(value: Buffer, at: number, next: NextPositions, frontCount: number): void {
  value.writeUIntBE(next.front, at, 6);
  value.writeUIntBE(next.back, at + 6, 6);
  value.writeUInt8(next.hasDeep ? 1 : 0, at + 12);
  value.writeUInt8(frontCount, at + 13);
}

/** How many entries hold the pages of a large list. For packed pages that is an estimate. */
export function listEntriesOf(value: Buffer, { count, bytes }: LargeHead): number {
  if (endsStart(value) === value.length) return count;
  return Math.min(count, Math.ceil(Math.max(count / USUAL_PAGE_ELEMENTS, bytes / USUAL_PAGE_BYTES)));
}
