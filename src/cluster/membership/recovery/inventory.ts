/** What a surviving folder holds. It is taken by `folkmoot recover` and stored, so that every survivor plans by the same facts. */

import { FolkmootError } from '../../../base/errors.ts';
import { count, listOf, optional, orNull, recordOf, type TypeOf, text } from '../../../base/shape.ts';
import { commonKey, type KeyFinder, type KeyRange, type OrderedStore } from '../../../storage/ordered-store.ts';
import { OfflineReplica, type OfflineStorage } from '../../../tablet/replicas/offline-replicas.ts';
import { readSpares } from '../../../tablet/replicas/spare-replicas.ts';
import { readFence } from '../../catalog/tablet-fences.ts';
import { isSibling } from '../../machines.ts';
import { METADATA_RANGE, METADATA_TABLET, type Metadata, readMetadata } from '../../metadata/metadata.ts';
import { lastSpaceIn, slotRanges } from '../../routing/key-spaces.ts';
import type { NodeId } from '../../view.ts';
import { isPorts } from '../node-ports.ts';

const origin = recordOf({ term: count, sources: listOf(recordOf({ id: count, term: count, index: count })) });

/** The first slot of each section, and the last slot of all. */
const layout = recordOf({ starts: listOf(count), slotLast: count });
export type Layout = TypeOf<typeof layout>;

export const inventory = recordOf({
  node: recordOf({
    id: count,
    redisId: text,
    name: text,
    host: text,
    zone: text,
    ports: isPorts,
    token: text,
    sibling: optional(isSibling),
  }),
  /** The sound replicas, that of the metadata group included, with the last entry of each and, if it is in use, the layout of its data. */
  replicas: listOf(recordOf({ tablet: count, term: count, index: count, layout: orNull(layout) })),
  /** Of all tablets, by id. */
  slots: listOf(
    recordOf({ tablet: count, slotFirst: count, slotLast: count, sections: listOf(count), origin: orNull(origin) }),
  ),
  /** The highest catalog version and key space that the data rests on: the surviving metadata may be older. */
  fence: count,
  lastSpace: count,
  /** Likewise the highest group of PostgreSQL servers that has a folder. */
  lastGroup: optional(count),
});
export type Inventory = TypeOf<typeof inventory>;

export interface Slots {
  readonly slotFirst: number;
  readonly slotLast: number;
}

export interface Survey {
  readonly metadata: Metadata;
  readonly metadataReplica: OfflineReplica;
  readonly inventory: Inventory;
}

/** The keys of a tablet, or without `slots` those of the metadata group, as far as `content` has any. */
export function rangesOf(slots: Slots | undefined, content: KeyFinder): KeyRange[] {
  return slots === undefined ? [METADATA_RANGE] : slotRanges(slots.slotFirst, slots.slotLast, content);
}

/** Finds a folder's sound replica of a tablet: the one in use, or else the one that an earlier recovery has put aside. */
export function replicaFinder(storage: OfflineStorage, spareStore: OrderedStore | null) {
  const inUse = OfflineReplica.readAll(storage);
  const spares = spareStore === null ? undefined : readSpares(spareStore);
  return (tablet: number, slots?: Slots): OfflineReplica | undefined => {
    const isSound = ({ store }: OfflineReplica): boolean =>
      commonKey(store.damaged, rangesOf(slots, store)) === undefined;
    return [inUse.get(tablet), spares?.get(tablet)].find((each) => each && isSound(each)) ?? undefined;
  };
}

/** Changes nothing. Throws UNRECOVERABLE when the folder has no metadata to go by. */
export function surveyStorage(storage: OfflineStorage, spareStore: OrderedStore | null, self: NodeId): Survey {
  const find = replicaFinder(storage, spareStore);
  const metadataReplica = find(METADATA_TABLET);
  const metadata = metadataReplica && readMetadata(metadataReplica.state);
  const node = metadata?.nodes.get(self);
  if (!metadataReplica || !metadata || node === undefined || metadata.tablets.size === 0) {
    throw new FolkmootError(
      'UNRECOVERABLE',
      `the metadata in the folder of node ${self} is damaged or incomplete, or no longer lists that node`,
      'Nothing was changed. Recover from the other surviving folders without this one, or restore a backup.',
    );
  }
  const replicas = [lastEntryOf(METADATA_TABLET, metadataReplica, null)];
  let fence = 0;
  let lastSpace = 0;
  const records = [...metadata.tablets.values()];
  // Also the sources of a split or merge that this folder has not carried out yet.
  const sources = new Map(
    records.flatMap((record) => record.origin?.sources.map((each) => [each.id, each] as const) ?? []),
  );
  const sections = records.flatMap((record) => record.sections ?? []).sort((a, b) => a - b);
  for (const tablet of [...records, ...sources.values()]) {
    const replica = find(tablet.id, tablet);
    if (replica === undefined) continue;
    const { id, slotFirst, slotLast } = tablet;
    const starts = [slotFirst, ...sections.filter((slot) => slotFirst < slot && slot <= slotLast)];
    replicas.push(lastEntryOf(id, replica, replica.store === storage.store ? { starts, slotLast } : null));
    fence = Math.max(fence, readFence(replica.state, tablet));
    lastSpace = Math.max(lastSpace, lastSpaceIn(replica.overlay));
  }
  const slots = records.map(({ id, slotFirst, slotLast, sections = [], origin = null }) => ({
    tablet: id,
    slotFirst,
    slotLast,
    sections,
    origin: origin && { term: origin.term, sources: origin.sources },
  }));
  return {
    metadata,
    metadataReplica,
    inventory: { node: { sibling: undefined, ...node }, replicas, slots, fence, lastSpace, lastGroup: 0 },
  };
}

function lastEntryOf(
  tablet: number,
  { term, overlay }: OfflineReplica,
  layout: Layout | null,
): Inventory['replicas'][number] {
  return { tablet, term, index: overlay.appliedIndex, layout };
}
