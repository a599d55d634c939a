/**
 * Survivors may have got differently far with a split or merge. Before a folder is rewritten, its replicas become those of the tablets
 * that the recovered metadata has.
 */

import { OfflineReplica, ReplicaRewriter } from '../../../tablet/offline-replicas.ts';
import { replicaId } from '../../../tablet/replica-id.ts';
import { encodeTabletMeta, metaKey, RETIRED_META } from '../../../tablet/tablet-meta.ts';
import { METADATA_TABLET } from '../../metadata/metadata.ts';
import type { OpenedStorage } from '../cluster-options.ts';
import type { Inventory } from './inventory.ts';
import { hasSources, type RecoveryPlan } from './plan.ts';

/** `durable` resolves when the log is. After a crash it is done again: the sources are retired last. */
export async function adoptTablets(
  storage: OpenedStorage,
  inventory: Inventory,
  { tablets }: RecoveryPlan,
  durable: () => Promise<void>,
): Promise<void> {
  const { store, wal } = storage;
  const here = OfflineReplica.readAll({ ...storage, lastBatch: wal.durableBatch });
  const retired = [...here.keys()].filter(
    (id) => id !== METADATA_TABLET && !tablets.some(({ tablet }) => tablet === id),
  );
  if (retired.length === 0) return;
  for (const { tablet, origin } of tablets) {
    if (origin === null || !hasSources(inventory, origin) || !origin.sources.every(({ id }) => here.get(id))) continue;
    for (const { id } of origin.sources) await here.get(id)?.flush();
    const replica = replicaId(inventory.node.id, 1);
    await new ReplicaRewriter(storage).found(tablet, replica, new OfflineReplica(store), origin.term);
  }
  await durable();
  await store.write(
    [],
    [],
    retired.map((id) => [metaKey(id), encodeTabletMeta(RETIRED_META)]),
  );
}
