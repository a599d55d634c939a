/**
 * The estimates that a leader has worked out, each until the next write of its key. Redis stores the estimate in the value, which a read
 * cannot do here.
 *
 * An estimate is true for one stamp of its key (value.ts) in one `Transaction.lineage`. It is kept only if that stamp is older than the
 * transaction's own: then no later write has the same one, neither in this transaction nor after a restore from another history.
 */
import { DoorCache } from '../../common/door-cache.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { stampOf, ValueType } from '../keys/value.ts';
import type { StringPlace } from '../strings/stored-string.ts';

/** Of a door. */
const KEYS_MAX = 10_000;
const KEY_BYTES_MAX = 256;
/** A `Counted` with its stamp. */
const COUNTED_BYTES = 110;

interface Counted {
  readonly lineage: object;
  readonly stamp: string;
  readonly count: number;
}

const byDoor = new WeakMap<Keyspace, DoorCache<string, Counted>>();

const nameOf = (slot: number, key: string): string => String.fromCharCode(slot) + key;

/** `value` is the key's metadata. */
export function rememberedCount({ keyspace, slot }: StringPlace, key: string, value: Buffer): number | undefined {
  const counted = byDoor.get(keyspace)?.get(nameOf(slot, key));
  const isTrue = counted?.lineage === keyspace.transaction.lineage && counted?.stamp === stampOf(value);
  return isTrue ? counted.count : undefined;
}

export function rememberCount({ keyspace, slot }: StringPlace, key: string, value: Buffer, count: number): void {
  const { lineage } = keyspace.transaction;
  const stamp = stampOf(value);
  const ownStamp = stampOf(keyspace.newValue(ValueType.string, 0, 0, 0));
  if (lineage === undefined || stamp >= ownStamp || key.length > KEY_BYTES_MAX) return;
  const counts = byDoor.getOrInsertComputed(keyspace, () => new DoorCache({ entries_max: KEYS_MAX }));
  counts.set(nameOf(slot, key), { lineage, stamp, count }, COUNTED_BYTES);
}
