/**
 * Changes of materialized views on their way from the tablet of a base row to the tablet of the view's row. A row of a view has one base row,
 * so one queue has all of its changes, in their order:
 *
 *   1. A parcel is queued in the transaction that changes the base.
 *   2. Parcels are sent once they are committed, always beginning with the oldest that is not known to have arrived.
 *   3. The receiver applies those above the last id that it has noted, and notes theirs: what comes twice or late does nothing.
 *
 *   space 19 | first slot of the sender | 'q' first slot of the receiver u16 | id   a parcel: ms u48, then keys, each with a value or null
 *   space 19 | first slot of the receiver | 'w' first slot of the sender u16       the id of the last parcel that was applied
 */
import type { ByteKey } from '../../../../storage/ordered-store.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import { CommandReader, CommandWriter } from '../../rows/byte-codec.ts';
import type { TableSource } from '../../rows/command-codec.ts';
import type { Parcel, ViewDelivery } from '../../rows/commands.ts';
import { spaceOfKey } from '../../rows/layout.ts';
import { Space, tabletHead } from '../../rows/tablet-keys.ts';
import { afterPrefix } from '../../types/key-format.ts';
import { nextId, u16 } from '../batch-log.ts';

/** A parcel, and a delivery, end with what goes beyond this. */
const BYTES_MAX = 1024 * 1024;
const PARCELS_MAX = 1_000;

/** Null: the key is deleted. */
export type KeyChange = readonly [key: ByteKey, value: Buffer | null];

/** A queue, by the first slots of its tablets. */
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

export function enqueue(transaction: Transaction, queue: QueueName, changes: readonly KeyChange[]): Queued {
  const head = queueHead(queue);
  const own = nextId(transaction);
  // Several sweeps share a transaction.
  let count = transaction.count(head + own, afterPrefix(head));
  let id = '';
  for (let at = 0; at < changes.length; count += 1) {
    writer.begin();
    writer.u48(transaction.now_ms);
    for (let bytes = 0; at < changes.length && bytes < BYTES_MAX; at += 1) {
      const [key, value] = changes[at] as KeyChange;
      writer.key(key);
      writer.cell(value);
      bytes += key.length + (value?.length ?? 0);
    }
    id = own + u16(count);
    transaction.put(head + id, writer.take());
  }
  return { ...queue, id };
}

/** The next delivery: parcels behind `after`. */
export function oldestParcels(transaction: Transaction, queue: QueueName, after: ByteKey): Parcel[] {
  const head = queueHead(queue);
  const parcels: Parcel[] = [];
  let size = 0;
  transaction.scan(`${head}${after}\x00`, afterPrefix(head), false, (key, bytes) => {
    size += bytes.length;
    return parcels.push({ id: key.slice(head.length), bytes }) < PARCELS_MAX && size < BYTES_MAX;
  });
  return parcels;
}

/** Removes the parcels up to this one, which have arrived. */
export function trim(transaction: Transaction, queued: Queued): void {
  const head = queueHead(queued);
  const end = `${head}${queued.id}\x00`;
  if (transaction.keyAt(head, end, 0) !== undefined) transaction.deleteRange(head, end);
}

/** When the parcel was queued, by the clock of the leader then. */
export function queuedAt_ms({ bytes }: Parcel): number {
  return bytes.readUIntBE(0, 6);
}

/** The queues of a tablet that have parcels. */
export function filledQueues(transaction: Transaction, source: number): QueueName[] {
  const head = queuesHead(source);
  const queues: QueueName[] = [];
  for (let key = transaction.keyAt(head, afterPrefix(head), 0); key !== undefined; ) {
    const queue = { source, target: (key.charCodeAt(head.length) << 8) | key.charCodeAt(head.length + 1) };
    queues.push(queue);
    key = transaction.keyAt(afterPrefix(queueHead(queue)), afterPrefix(head), 0);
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
  for (const { bytes } of fresh) {
    const reader = new CommandReader(bytes);
    reader.u48();
    while (reader.at < bytes.length) {
      const key = reader.key();
      const value = reader.value();
      if (tables.tableOfSpace(spaceOfKey(key)) === undefined) continue;
      if (value === null) transaction.delete(key);
      else transaction.put(key, Buffer.from(value));
    }
  }
  const last = fresh.at(-1);
  if (last !== undefined) transaction.put(note, Buffer.from(last.id, 'latin1'));
}
