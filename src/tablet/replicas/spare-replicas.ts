/**
 * Replicas that a recovery has passed over for better ones, in a store of their own. They are kept until the better ones
 * have been copied, so that a second recovery can fall back on them (docs/internals/copies.md).
 */
import type { KeyRange, OrderedStore } from '../../storage/ordered-store.ts';
import { EMPTY_CONF_STATE } from '../conf-state-codec.ts';
import { encodeTabletMeta, metaKey, readMetas, SOUND } from '../tablet-meta.ts';
import { copyState, OfflineReplica } from './offline-replicas.ts';

export function readSpares(store: OrderedStore): Map<number, OfflineReplica> {
  const spares = new Map<number, OfflineReplica>();
  for (const [id, meta] of readMetas(store).metas) {
    if (meta !== null) spares.set(id, new OfflineReplica(store, meta.appliedIndex, meta.appliedTerm));
  }
  return spares;
}

/** `rangesIn`: the keys of the tablet, as far as a store or replica has any. A crash leaves no spare of this tablet. */
export async function saveSpare(
  store: OrderedStore,
  id: number,
  source: OfflineReplica,
  rangesIn: (content: Pick<OrderedStore, 'firstKey'>) => readonly KeyRange[],
): Promise<void> {
  await store.write([], [], [[metaKey(id), null]]);
  await store.write(rangesIn(store), [], []);
  await copyState(source, rangesIn(source.overlay), store);
  const position = { appliedIndex: source.overlay.appliedIndex, appliedTerm: source.term, consistentIndex: 0 };
  const meta = encodeTabletMeta({ replica: 0, ...position, confState: EMPTY_CONF_STATE, ...SOUND });
  await store.write([], [], [[metaKey(id), meta]]);
}
