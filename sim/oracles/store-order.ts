/** The store never says that it has applied an entry which the log of the same machine could still lose. */
import type { ByteKey } from '../../src/storage/ordered-store.ts';
import { decodeTabletMeta, META_LO, tabletOfMetaKey } from '../../src/tablet/tablet-meta.ts';
import type { Machine } from '../cluster/machine.ts';
import type { DurableLog } from './durable-log.ts';
import { Violation } from './violation.ts';

/** Called for each value at the moment from which a crash may leave it in the store. */
export function checkStoreOrder(machine: Machine, log: DurableLog, key: ByteKey, value: Buffer): void {
  const meta = key.startsWith(META_LO) && !machine.wasDamaged ? decodeTabletMeta(value) : null;
  // A snapshot reaches the store first, and says so.
  if (meta === null || meta.installing || meta.logFollows || meta.damaged) return;
  const tablet = tabletOfMetaKey(key);
  const last = log.group(tablet)?.last;
  if (last === undefined || meta.appliedIndex <= last) return;
  throw new Violation(
    'store-ahead',
    `machine ${machine.number}, tablet ${tablet}: the store has applied ${meta.appliedIndex}, the durable log ends at ${last}`,
  );
}
