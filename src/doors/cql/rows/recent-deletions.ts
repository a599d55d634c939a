/**
 * Short-lived records of deletions in the order of arrival, so that a late part of a logged batch does not bring back what was deleted after the
 * batch was logged. Only such parts read them: they are kept apart from the rows, and cost ordinary reads nothing.
 *
 *   space 19 | slot u16 | 'x' | minute u48 | space, slot and token of the partition | ms u48 | what makes the key unique
 *
 * The value is the partition, then for each deletion: stamp i64 | is a range u8 | its bounds, or a row and its deleted parts.
 * The minute comes first so that old ones go as one range.
 */

import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Column } from '../schema/model.ts';
import { afterPrefix } from '../types/key-format.ts';
import { CommandReader, CommandWriter } from './byte-codec.ts';
import { elementName } from './collections.ts';
import {
  AGE_UNKNOWN,
  type CollectionChange,
  type PutElements,
  type RemoveElements,
  type RowChange,
  type RowMutation,
  type RowWrite,
  type Stamp,
  type Upsert,
} from './commands.ts';
import { firstKey } from './first-key.ts';
import { elementPrefix, HEAD_BYTES, ROW_AREA, ROW_VALUE, rowKey } from './layout.ts';
import { recentDeletionsHead, u48 } from './tablet-keys.ts';
import { Tombstones } from './tombstones.ts';

const MINUTE_MS = 60_000;
export const DELETIONS_KEPT_MS = 15 * MINUTE_MS;
const PARTITION_END = afterPrefix(ROW_AREA);

const writer = new CommandWriter();

/** `age_ms`: as in `BatchPart`. */
export function noteDeletions(
  transaction: Transaction,
  { mutations }: RowWrite,
  slotFirst: number,
  age_ms: number,
): void {
  if (age_ms >= DELETIONS_KEPT_MS) return;
  for (let i = 0; i < mutations.length; i += 1) {
    const { table, partition, changes } = mutations[i] as RowMutation;
    if (table.isCounter || !changes.some(deletes)) continue;
    const moment_ms = Math.floor(transaction.now_ms - age_ms);
    writer.begin();
    writer.key(partition);
    for (const change of changes) if (deletes(change)) putDeletion(change, change.stamp ?? moment_ms * 1_000);
    const head = minuteHead(slotFirst, moment_ms) + partition.slice(0, HEAD_BYTES);
    transaction.put(`${head}${u48(moment_ms)}${transaction.term} ${transaction.sequence} ${i}`, writer.take());
  }
}

/** True when younger ones are left. */
export function forgetOldDeletions(transaction: Transaction, slotFirst: number): boolean {
  const lo = minuteHead(slotFirst, 0);
  const hi = minuteHead(slotFirst, transaction.now_ms - DELETIONS_KEPT_MS);
  if (firstKey(transaction, lo, hi) !== undefined) transaction.deleteRange(lo, hi);
  return firstKey(transaction, hi, afterPrefix(recentDeletionsHead(slotFirst))) !== undefined;
}

/** A late write without what has been deleted since its batch was logged: the same object when that is nothing. */
export function withoutDeleted(transaction: Transaction, write: RowWrite, slotFirst: number, age_ms: number): RowWrite {
  const logged_ms = age_ms >= AGE_UNKNOWN ? 0 : Math.floor(transaction.now_ms - age_ms);
  const byPartition = new Map<ByteKey, LaterDeletions>();
  const mutations = write.mutations.map((mutation) => {
    const { partition, changes } = mutation;
    const later = byPartition.get(partition) ?? new LaterDeletions(transaction, slotFirst, partition, logged_ms);
    byPartition.set(partition, later);
    return { ...mutation, changes: changes.flatMap((change) => later.remainderOf(change)) };
  });
  return [...byPartition.values()].some(({ hasShadowed }) => hasShadowed) ? { ...write, mutations } : write;
}

function minuteHead(slotFirst: number, moment_ms: number): ByteKey {
  return recentDeletionsHead(slotFirst) + u48(Math.floor(moment_ms / MINUTE_MS));
}

function deletes(change: RowChange): boolean {
  return change.kind !== 'upsert' || change.values.includes(null) || change.collections.some(deletesElements);
}

/** Removals from a list by index or value are about the elements that they found, as in Cassandra. */
function deletesElements(change: CollectionChange): boolean {
  return change.kind === 'remove' || (change.kind === 'put' && (change.replace || change.values.includes(null)));
}

function putDeletion(change: RowChange, stamp: Stamp): void {
  writer.i64(BigInt(stamp));
  if (change.kind === 'upsert') putParts(change.clustering, deletedParts(change));
  else if (change.kind === 'deleteRow') putParts(change.clustering, [ROW_VALUE]);
  else if (change.kind === 'deletePartition') putRange('', PARTITION_END);
  else if (change.slice.isRow) putParts(change.slice.lo, [ROW_VALUE]);
  else putRange(ROW_AREA + change.slice.lo, change.slice.hi === null ? PARTITION_END : ROW_AREA + change.slice.hi);
}

function putRange(lo: ByteKey, hi: ByteKey): void {
  writer.bool(true);
  writer.key(lo);
  writer.key(hi);
}

function putParts(clustering: ByteKey | null, parts: readonly ByteKey[]): void {
  writer.bool(false);
  writer.key(rowKey('', clustering));
  writer.u32(parts.length);
  for (const part of parts) writer.key(part);
}

/** Any column is named by its `elementPrefix`, an element by its key within the row. */
function deletedParts({ columns, values, collections }: Upsert): ByteKey[] {
  const parts: ByteKey[] = [];
  for (let i = 0; i < columns.length; i += 1)
    if (values[i] === null) parts.push(elementPrefix((columns[i] as Column).id));
  for (const change of collections) {
    if (change.kind === 'put' && change.replace) parts.push(elementPrefix(change.column.id));
    else if (change.kind === 'put' || change.kind === 'remove') addDeletedElements(change, parts);
  }
  return parts;
}

function addDeletedElements(change: PutElements | RemoveElements, parts: ByteKey[]): void {
  for (const [i, key] of change.keys.entries()) {
    if (change.kind === 'remove' || change.values[i] === null) parts.push(elementName(change.column, key));
  }
}

/** What was deleted in one partition after a moment. */
class LaterDeletions {
  hasShadowed = false;
  readonly #logged_us: number;
  /** The order may have been switched since the batch was logged. */
  readonly #tombstones: Tombstones;
  readonly #parts = new Map<ByteKey, bigint>();
  readonly #ranges: { readonly lo: ByteKey; readonly hi: ByteKey; readonly stamp: bigint }[] = [];

  constructor(transaction: Transaction, slotFirst: number, partition: ByteKey, logged_ms: number) {
    this.#logged_us = logged_ms * 1_000;
    this.#tombstones = new Tombstones(transaction, slotFirst, partition);
    const end = afterPrefix(recentDeletionsHead(slotFirst));
    let from = minuteHead(slotFirst, logged_ms);
    for (let found = firstKey(transaction, from, end); found !== undefined; found = firstKey(transaction, from, end)) {
      const minute = found.slice(0, minuteHead(slotFirst, 0).length);
      const head = minute + partition.slice(0, HEAD_BYTES);
      transaction.scan(head + u48(logged_ms + 1), afterPrefix(head), false, (_key, value) => {
        const reader = new CommandReader(value);
        if (reader.key() === partition) while (reader.at < value.length) this.#take(reader);
        return true;
      });
      from = afterPrefix(minute);
    }
  }

  remainderOf(whole: RowChange): RowChange[] {
    if (whole.kind !== 'upsert') return [whole];
    const change = this.#tombstones.remainderOf(whole, whole.stamp ?? this.#logged_us);
    this.hasShadowed ||= change === null || this.#tombstones.hasSuperseded;
    if (change === null) return [];
    const row = rowKey('', change.clustering);
    const isDeleted = (part: ByteKey): boolean => this.#shadows(row, part, change.stamp ?? this.#logged_us);
    if (isDeleted(ROW_VALUE)) return [];
    const values = change.columns.map(({ id }, i) =>
      change.values[i] && isDeleted(elementPrefix(id)) ? undefined : change.values[i],
    );
    const collections = change.collections
      .filter(({ column }) => !isDeleted(elementPrefix(column.id)))
      .map((each) => {
        if (each.kind !== 'put' || each.keys.length === 0) return each;
        const isKept = each.keys.map((key) => !isDeleted(elementName(each.column, key)));
        return {
          ...each,
          keys: each.keys.filter((_, i) => isKept[i]),
          values: each.values.filter((_, i) => isKept[i]),
        };
      });
    return [{ ...change, values, collections }];
  }

  #take(reader: CommandReader): void {
    const stamp = reader.i64();
    if (reader.bool()) {
      this.#ranges.push({ lo: reader.key(), hi: reader.key(), stamp });
      return;
    }
    const row = reader.key();
    for (let count = reader.u32(); count > 0; count -= 1) {
      const key = row + reader.key();
      if (stamp >= (this.#parts.get(key) ?? stamp)) this.#parts.set(key, stamp);
    }
  }

  #shadows(row: ByteKey, part: ByteKey, written: Stamp): boolean {
    const key = row + part;
    const isShadowed =
      (this.#parts.get(key) ?? Number.NEGATIVE_INFINITY) >= written ||
      (part === ROW_VALUE && this.#ranges.some(({ lo, hi, stamp }) => lo <= key && key < hi && stamp >= written));
    this.hasShadowed ||= isShadowed;
    return isShadowed;
  }
}
