/**
 * The `bytes` of a large list. Where a trim both removes and keeps very many elements, they are estimated, and the background
 * counts them again. Meanwhile the head's `expiring` is 1 more than the bytes below the cursor.
 *
 *   'c'  ->  the position at which the count goes on
 */
import { threshold } from '../../../base/thresholds.ts';
import { Order, OrderEnd, TIDY_CURSOR } from './element-keys.ts';
import type { LargePart } from './large-part.ts';
import type { PageFormat } from './list-pages.ts';

const BATCH_BYTES = threshold('redis.recountedListBytes', 4_096);

/** The page at a position has come, gone or changed its length. */
export function addBytes(large: LargePart, position: string, bytes: number): void {
  large.bytes = Math.max(0, large.bytes + bytes);
  if (large.expiring > 0 && position < cursorOf(large)) large.expiring += bytes;
}

/** Before the elements from <= index < to are removed, which are whole pages. */
export function subtractRange(large: LargePart, format: PageFormat, from: number, to: number): void {
  visitSizes(large, format, from, to, (position, bytes) => addBytes(large, position, -bytes));
}

/** Before all but the elements from <= index < to are removed, which are whole pages. */
export function countKept(large: LargePart, format: PageFormat, from: number, to: number): void {
  let sum = 0;
  visitSizes(large, format, from, to, (_position, bytes) => {
    sum += bytes;
  });
  setExact(large, sum);
}

/** Before all but so many elements are removed. */
export function estimateKept(large: LargePart, kept: number): void {
  large.bytes = Math.round(large.bytes * (kept / large.count));
  large.expiring = 1;
  large.space.put(TIDY_CURSOR, Buffer.alloc(0));
}

/** A step of the count. Returns how many pages it has read. */
export function recount(large: LargePart, format: PageFormat): number {
  const enough = large.expiring + BATCH_BYTES.value;
  let looked = 0;
  let last = '';
  large.space.scan(Order.position + cursorOf(large), OrderEnd.position, false, (key, data) => {
    last = key.slice(1);
    looked += 1;
    large.expiring += format.bytesOf(last, data);
    return large.expiring < enough;
  });
  if (large.expiring < enough) setExact(large, large.expiring - 1);
  else large.space.put(TIDY_CURSOR, Buffer.from(`${last}\0`, 'latin1'));
  return looked;
}

function setExact(large: LargePart, bytes: number): void {
  if (large.expiring > 0) large.space.delete(TIDY_CURSOR);
  large.expiring = 0;
  large.bytes = bytes;
}

function cursorOf({ space }: LargePart): string {
  return (space.get(TIDY_CURSOR) as Buffer).latin1Slice();
}

function visitSizes(
  large: LargePart,
  format: PageFormat,
  from: number,
  to: number,
  visit: (position: string, bytes: number) => void,
): void {
  let left = to - from;
  if (left <= 0) return;
  large.space.scan(Order.position + (large.index.at(from) as string), OrderEnd.position, false, (key, data) => {
    const position = key.slice(1);
    visit(position, format.bytesOf(position, data));
    left -= format.countOf(data);
    return left > 0;
  });
}
