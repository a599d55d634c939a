/**
 * What the removal of a long range leaves of a sorted set. The range of 's' entries goes at once, but its
 * 'd' entries lie all over the order of hashes. A 'd' entry without its 's' entry is stale: no reader sees it, and the background
 * walks round that order until none is left. The head's `expiring` is their number, and its `bytes` still includes them.
 *
 *   'c'  ->  lowest score f64 | highest score f64 of all that are stale | the key at which the walk goes on
 */
import { threshold } from '../../../base/thresholds.ts';
import { hashBytes, hashOfSuffix, Order, SCORE_BYTES, scoreBytes, TIDY_CURSOR } from './element-keys.ts';
import type { Entry } from './entry-page.ts';
import type { LargePart } from './large-part.ts';
import { partOf } from './member-entries.ts';

const BATCH_MEMBERS = threshold('redis.tidiedMembers', 128);
const BOUNDS_BYTES = 16;

interface Walk {
  readonly low: number;
  readonly high: number;
  readonly from: string;
}

export function isStale(large: LargePart, suffix: string, score: number): boolean {
  return large.expiring > 0 && !large.scores.has(scoreBytes(score) + partOf(suffix));
}

/** So many more are stale, with scores from `low` to `high`. */
export function addStale(large: LargePart, count: number, low: number, high: number): void {
  const walk = large.expiring > 0 ? readWalk(large) : { low, high, from: Order.member };
  writeWalk(large, { low: Math.min(low, walk.low), high: Math.max(high, walk.high), from: walk.from });
  large.expiring += count;
}

/** A stale entry is deleted or overwritten. */
export function forgetStale(large: LargePart, suffix: string, data: Buffer): void {
  large.bytes -= suffix.length + data.length + SCORE_BYTES + partOf(suffix).length;
  large.expiring -= 1;
  if (large.expiring === 0) large.space.delete(TIDY_CURSOR);
}

/** A step of the walk. Returns how many entries it has looked at. */
export function removeStale(large: LargePart): number {
  const { low, high, from } = readWalk(large);
  const entries: Entry[] = [];
  const hash = from === Order.member ? 0 : hashOfSuffix(from.slice(1));
  const next = large.members.scanFrom(hash, BATCH_MEMBERS.value, (key, data) => entries.push({ key, data }));
  writeWalk(large, { low, high, from: Order.member + hashBytes(next) });
  for (const { key, data } of entries) {
    const score = data.readDoubleBE(0);
    if (score < low || score > high || !isStale(large, key, score)) continue;
    large.members.delete(key);
    forgetStale(large, key, data);
  }
  return entries.length;
}

function readWalk({ space }: LargePart): Walk {
  const value = space.get(TIDY_CURSOR) as Buffer;
  return { low: value.readDoubleBE(0), high: value.readDoubleBE(8), from: value.latin1Slice(BOUNDS_BYTES) };
}

function writeWalk({ space }: LargePart, { low, high, from }: Walk): void {
  const value = Buffer.allocUnsafe(BOUNDS_BYTES + from.length);
  value.latin1Write(from, value.writeDoubleBE(high, value.writeDoubleBE(low)));
  space.put(TIDY_CURSOR, value);
}
