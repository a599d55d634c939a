/**
 * Changes of materialized views on their way from the tablet of a base row to the tablet of the view's row. A row of a view has one base row,
 * so one queue has all of its changes, in their order:
 *
 *   1. A parcel is queued in the transaction that changes the base.
 *   2. Parcels are sent once they are committed, always beginning with the oldest that is not known to have arrived.
 *   3. The receiver applies those above the last id that it has noted, and notes theirs: what comes twice or late does nothing.
 *
 * A queue leads to all the slots that one tablet had when the cluster was formed, its root, however they are divided since: so a row's
 * changes stay in one queue. Each section there gets its share of a delivery.
 *
 *   space 19 | first slot of the sender | 'q' first slot of the root u16 | id       a parcel: ms u48, then keys, each with a value or null
 *   space 19 | first slot of the receiver | 'w' first slot of the sender u16       the id of the last parcel that was applied
 *
 * Version log: from cluster version 7 on, a value may be 00 and a key, up to which all keys are deleted.
 */

import { threshold } from '../../../../base/thresholds.ts';
import type { ByteKey } from '../../../../storage/ordered-store.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import { CommandReader, CommandWriter } from '../../rows/byte-codec.ts';
import type { TableSource } from '../../rows/command-codec.ts';
import type { Parcel, ViewDelivery } from '../../rows/commands.ts';
import { firstKey } from '../../rows/first-key.ts';
import { slotOfKey, spaceOfKey } from '../../rows/layout.ts';
import { Space, tabletHead } from '../../rows/tablet-keys.ts';
import { afterPrefix } from '../../types/key-format.ts';
import { nextId, u16 } from '../batch-log.ts';

/** A parcel, and a delivery, end with what goes beyond this. Its receiver applies it in one transaction. */
const BYTES_MAX = threshold('cql.viewQueue.bytes', 128 * 1024, 64);
const PARCELS_MAX = threshold('cql.viewQueue.parcels', 1_000);

/** No row or element begins so. */
const RANGE = '\x00';

/** Null: the key is deleted. See also `rangeUpTo`. */
export type KeyChange = readonly [key: ByteKey, value: Buffer | null];

/** A queue, by the first slots of its section and of the root that it leads to. */
export interface QueueName {
  readonly source: number;
  readonly target: number;
}

/** The last parcel that a transaction has put into a queue. */
export interface Queued extends QueueName {
  readonly id: ByteKey;
}

const writer = new CommandWriter();

function queuesHead(source: number): ByteKey {
  return `${tabletHead(Space.records, source)}q`;
}

export function queueHead({ source, target }: QueueName): ByteKey {
  return queuesHead(source) + u16(target);
}

/** In place of a value: the keys from that of the change up to `hi` are deleted. */
export function rangeUpTo(hi: ByteKey): Buffer {
  return Buffer.from(RANGE + hi, 'latin1');
}

export function enqueue(transaction: Transaction, queue: QueueName, changes: readonly KeyChange[]): Queued {
  const head = queueHead(queue);
  const own = nextId(transaction);
  let id = '';
  for (let at = 0, count = 0; at < changes.length; count += 1) {
    const first = at;
    for (let bytes = 0; at < changes.length && bytes < BYTES_MAX.value; at += 1) {
      const [key, value] = changes[at] as KeyChange;
      bytes += key.length + (value?.length ?? 0);
    }
    id = own + u16(count);
    transaction.put(head + id, encodeParcel(transaction.now_ms, changes.slice(first, at)));
  }
  return { ...queue, id };
}

function encodeParcel(queued_ms: number, changes: readonly KeyChange[]): Buffer {
  writer.begin();
  writer.u48(queued_ms);
  for (const [key, value] of changes) {
    writer.key(key);
    writer.cell(value);
  }
  return writer.take();
}

export function changesOf({ bytes }: Parcel): KeyChange[] {
  const reader = new CommandReader(bytes);
  const changes: KeyChange[] = [];
  reader.u48();
  while (reader.at < bytes.length) changes.push([reader.key(), reader.value()]);
  return changes;
}

/** What each section gets of these parcels, under their ids; by its first slot. */
export function sharesOf(parcels: readonly Parcel[], firstSlot: (slot: number) => number): Map<number, Parcel[]> {
  const shares = new Map<number, Parcel[]>();
  for (const parcel of parcels) {
    const bySection = new Map<number, KeyChange[]>();
    for (const change of changesOf(parcel)) append(bySection, firstSlot(slotOfKey(change[0])), change);
    for (const [section, changes] of bySection) {
      append(shares, section, { id: parcel.id, bytes: encodeParcel(queuedAt_ms(parcel), changes) });
    }
  }
  return shares;
}

function append<T>(lists: Map<number, T[]>, key: number, item: T): void {
  const list = lists.get(key);
  if (list === undefined) lists.set(key, [item]);
  else list.push(item);
}

/** The next delivery: parcels behind `after`. */
export function oldestParcels(transaction: Transaction, queue: QueueName, after: ByteKey): Parcel[] {
  const head = queueHead(queue);
  const parcels: Parcel[] = [];
  let size = 0;
  transaction.scan(`${head}${after}\x00`, afterPrefix(head), false, (key, bytes) => {
    size += bytes.length;
    return parcels.push({ id: key.slice(head.length), bytes }) < PARCELS_MAX.value && size < BYTES_MAX.value;
  });
  return parcels;
}

/** Removes the parcels up to this one, which have arrived. */
export function trim(transaction: Transaction, queued: Queued): void {
  const head = queueHead(queued);
  const end = `${head}${queued.id}\x00`;
  if (firstKey(transaction, head, end) !== undefined) transaction.deleteRange(head, end);
}

/** When the parcel was queued, by the clock of the leader then. */
export function queuedAt_ms({ bytes }: Parcel): number {
  return bytes.readUIntBE(0, 6);
}

/** The queues of a tablet that have parcels. */
export function filledQueues(transaction: Transaction, source: number): QueueName[] {
  const head = queuesHead(source);
  const queues: QueueName[] = [];
  for (let key = firstKey(transaction, head, afterPrefix(head)); key !== undefined;) {
    const queue = { source, target: (key.charCodeAt(head.length) << 8) | key.charCodeAt(head.length + 1) };
    queues.push(queue);
    key = firstKey(transaction, afterPrefix(queueHead(queue)), afterPrefix(head));
  }
  return queues;
}

/** On the receiver. What is of a view that is gone is left out, since nobody would remove it. */
export function applyDelivery(
  transaction: Transaction,
  { source, parcels }: ViewDelivery,
  slotFirst: number,
  tables: TableSource,
): void {
  const note = `${tabletHead(Space.records, slotFirst)}w${u16(source)}`;
  const applied = transaction.get(note)?.latin1Slice() ?? '';
  const fresh = parcels.filter(({ id }) => id > applied);
  for (const parcel of fresh) {
    for (const [key, value] of changesOf(parcel)) {
      if (tables.tableOfSpace(spaceOfKey(key)) === undefined) continue;
      if (value === null) transaction.delete(key);
      else if (value[0] === RANGE.charCodeAt(0)) transaction.deleteRange(key, value.latin1Slice(RANGE.length));
      else transaction.put(key, Buffer.from(value));
    }
  }
  const last = fresh.at(-1);
  if (last !== undefined) transaction.put(note, Buffer.from(last.id, 'latin1'));
}
