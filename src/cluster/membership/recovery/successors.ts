/**
 * Survivors may have got differently far with a split or merge. Before a folder is rewritten, its replicas become those of the tablets
 * that the recovered metadata has.
 */

import type { Wal } from '../../../storage/wal/wal.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { replicaId } from '../../../tablet/replica-id.ts';
import { OfflineReplica, type OfflineStorage, ReplicaRewriter } from '../../../tablet/replicas/offline-replicas.ts';
import { encodeTabletMeta, metaKey, RETIRED_META } from '../../../tablet/tablet-meta.ts';
import { type CatalogRecords, TransactionRecords } from '../../catalog/catalog-store.ts';
import { METADATA_TABLET } from '../../metadata/metadata.ts';
import type { Slot, SlotSpan } from '../../view.ts';
import type { Inventory, Layout } from './inventory.ts';
import { ancestorsOf, hasSources, type RecoveryPlan } from './plan.ts';

/** Gives each slot of `starts` what a section that begins there needs. It is done in pieces; true when there are more. */
export type DivideOffline = (
  open: (section: string) => CatalogRecords,
  section: SlotSpan,
  starts: readonly Slot[],
) => (transaction: Transaction) => boolean;

/** `durable` resolves when the log is. After a crash it is done again: the sources are retired last. */
export async function adoptTablets(
  storage: Omit<OfflineStorage, 'lastBatch'> & { readonly wal: Wal },
  inventory: Inventory,
  { tablets, sources, fromAncestors }: RecoveryPlan,
  { durable, divide }: { readonly durable: () => Promise<void>; readonly divide: DivideOffline | undefined },
): Promise<void> {
  const { store, wal } = storage;
  const here = OfflineReplica.readAll({ ...storage, lastBatch: wal.durableBatch });
  const retired = [...here.keys()].filter(
    (id) => id !== METADATA_TABLET && !tablets.some(({ tablet }) => tablet === id),
  );
  if (retired.length === 0) return;
  const found = (tablet: number, term: number): Promise<void> =>
    new ReplicaRewriter(storage).found(tablet, replicaId(inventory.node.id, 1), new OfflineReplica(store), term);
  for (const { tablet, origin } of tablets) {
    if (origin === null || !hasSources(inventory, origin) || !origin.sources.every(({ id }) => here.get(id))) continue;
    for (const { id } of origin.sources) await here.get(id)?.flush();
    await found(tablet, origin.term);
  }
  const heirs = tablets.filter(
    ({ tablet }) => fromAncestors.includes(tablet) && sources.get(tablet) === inventory.node.id,
  );
  const starts = tablets.flatMap(({ slotFirst, sections }) => [slotFirst, ...sections]).sort((a, b) => a - b);
  const catalog = here.get(METADATA_TABLET)?.state;
  const ancestors = new Map(
    heirs.flatMap((heir) => ancestorsOf(inventory, heir).map(({ tablet, layout }) => [tablet, layout])),
  );
  for (const [id, layout] of ancestors) {
    const replica = here.get(id);
    await replica?.flush();
    if (!replica || catalog === undefined || divide === undefined) continue;
    for (const section of sectionsOf(layout)) {
      const within = starts.filter((slot) => section.slotFirst < slot && slot <= section.slotLast);
      if (within.length > 0)
        await inPieces(
          replica,
          divide((name) => new TransactionRecords(catalog, name), section, within),
        );
    }
  }
  for (const { tablet } of heirs) await found(tablet, 1);
  await durable();
  await store.write(
    [],
    [],
    retired.map((id) => [metaKey(id), encodeTabletMeta(RETIRED_META)]),
  );
}

function sectionsOf({ starts, slotLast }: Layout): SlotSpan[] {
  return starts.map((slotFirst, at) => ({ slotFirst, slotLast: (starts[at + 1] ?? slotLast + 1) - 1 }));
}

async function inPieces(replica: OfflineReplica, piece: (transaction: Transaction) => boolean): Promise<void> {
  for (let hasMore = true; hasMore; await replica.flush()) {
    replica.change(0, (transaction) => {
      hasMore = piece(transaction);
    });
  }
}
