/** The slots that have keys, from the counts that each write keeps. */

import type { SlotRange } from '../keys/databases.ts';
import {
  countKey,
  countRangeEnd,
  KEY_MOMENTS,
  momentKey,
  momentRangeEnd,
  momentRangeStart,
  slotOfKey,
} from '../keys/key-layout.ts';
import { type Total, totalOfKeys } from '../keys/key-totals.ts';
import { WALK_START, walkKeys } from '../keys/key-walk.ts';
import { countOf } from '../keys/keyspace.ts';
import { expireOf } from '../keys/value.ts';
import type { CommandContext } from './context.ts';

/** Visits the slots first..last that have keys, in order. The visitor returns false to end. */
export function visitCounts(
  context: CommandContext,
  first: number,
  last: number,
  visit: (slot: number, count: number) => boolean,
): void {
  if (first > last) return;
  context.keyspace.transaction.scan(countKey(first), countRangeEnd(last), false, (key, value) =>
    visit(slotOfKey(key), countOf(value)),
  );
}

export function slotsWithKeys(context: CommandContext, first: number, last: number): number[] {
  const slots: number[] = [];
  visitCounts(context, first, last, (slot) => {
    slots.push(slot);
    return true;
  });
  return slots;
}

export function countKeys(context: CommandContext, range: SlotRange): number {
  return totalIn(context, range).keys;
}

export function totalIn(context: CommandContext, range: SlotRange): Readonly<Total> {
  const { keyspace } = context;
  if (range.first !== range.last) return totalOfKeys(keyspace.transaction, range, () => addUpCounts(context, range));
  const keys = keyspace.count(range.first);
  return { ...range, keys, bySlot: Float64Array.of(keys) };
}

function addUpCounts(context: CommandContext, { first, last }: SlotRange): Total {
  const total = { first, last, keys: 0, bySlot: new Float64Array(last - first + 1) };
  visitCounts(context, first, last, (slot, count) => {
    total.keys += count;
    total.bySlot[slot - first] = count;
    return true;
  });
  return total;
}

/** Whether the time of all `count` keys of a slot has come. It only counts in the index of moments, which is far cheaper than to read them. */
export function haveAllExpired({ keyspace }: CommandContext, slot: number, count: number): boolean {
  const [lo, hi] = [momentRangeStart(KEY_MOMENTS, slot), momentKey(KEY_MOMENTS, slot, keyspace.now_ms + 1, '')];
  return keyspace.transaction.keyAt(lo, hi, count - 1) !== undefined;
}

const EXACT_MAX = 1_000;
const SAMPLE_KEYS = 50;
const ESTIMATE_MS = 1_000;
/** An estimate is made anew when the number of keys has changed by this share. */
const ESTIMATE_DRIFT = 0.1;

interface Estimate {
  readonly at_ms: number;
  readonly total: number;
  /** Of the keys that have a time to live. */
  readonly share: number;
}

/** By `Transaction.lineage` and first slot. */
const estimates = new WeakMap<object, Map<number, Estimate>>();

/** How many of a range's `total` keys have a time to live. Many are estimated, once a second: clients send INFO as they connect. */
export function countExpiring({ keyspace }: CommandContext, range: SlotRange, total: number): number {
  if (total === 0) return 0;
  const { transaction, now_ms } = keyspace;
  const { lineage = {} } = transaction;
  let estimate = estimates.get(lineage)?.get(range.first);
  if (estimate === undefined || !isRecent(estimate, now_ms, total)) {
    const [lo, hi] = [momentRangeStart(KEY_MOMENTS, range.first), momentRangeEnd(KEY_MOMENTS, range.last)];
    if (transaction.keyAt(lo, hi, EXACT_MAX) === undefined) return transaction.count(lo, hi);
    const { keys } = walkKeys(keyspace, range, WALK_START, SAMPLE_KEYS);
    estimate = { at_ms: now_ms, total, share: keys.filter(({ value }) => expireOf(value) !== 0).length / keys.length };
    estimates.set(lineage, (estimates.get(lineage) ?? new Map()).set(range.first, estimate));
  }
  return Math.max(EXACT_MAX, Math.round(total * estimate.share));
}

function isRecent(estimate: Estimate, now_ms: number, total: number): boolean {
  const hasDrifted = total <= EXACT_MAX || Math.abs(total - estimate.total) > ESTIMATE_DRIFT * total;
  return !hasDrifted && Math.abs(now_ms - estimate.at_ms) < ESTIMATE_MS;
}
