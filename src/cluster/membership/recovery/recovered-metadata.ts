/** Makes the metadata that of the survivors. After a crash it is done again, over all or a part of its own result. */
import { assert } from '../../../base/assert.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { replicaId } from '../../../tablet/replica-id.ts';
import {
  type CatalogRecords,
  raiseCatalogVersion,
  readCatalogVersion,
  TransactionRecords,
} from '../../catalog/catalog-store.ts';
import { finishRemoval } from '../../metadata/membership-changes.ts';
import { deleteRemoved, putCluster, putNode, putTablet, readMetadata } from '../../metadata/metadata.ts';
import type { NodeId } from '../../view.ts';
import type { Identity, Recovery } from '../identity.ts';
import type { RecoveryPlan } from './plan.ts';

/** A replica may be frozen for a split that the surviving metadata has not heard of. It thaws once that one's id is in the past. */
const TABLETS_SKIPPED = 10_000;

/** Brings those sections of the catalog in line that name nodes or give out key spaces. */
export type RecoverSections = (
  open: (section: string) => CatalogRecords,
  facts: { readonly survivors: readonly NodeId[]; readonly lastSpace: number; readonly lastGroup: number },
) => void;

export function recoverMetadata(
  transaction: Transaction,
  { clusterId, recovery }: Pick<Identity, 'clusterId'> & { readonly recovery: Recovery },
  { inventories, sources, emptied }: RecoveryPlan,
  recoverSections: RecoverSections | undefined,
): void {
  const { cluster, nodes, tablets } = readMetadata(transaction);
  assert(cluster !== null, 'a cluster that has tablets has its record');
  const { origin, survivors, at_ms } = recovery;
  for (const record of nodes.values()) if (!survivors.includes(record.id)) finishRemoval(transaction, record);
  for (const { node } of inventories) {
    // No old log is left in the new cluster, so replica ids begin anew. A survivor may have been removed unawares.
    const { id, redisId, name, host, zone, ports, announced, token, sibling } = {
      announced: undefined,
      ...(nodes.get(node.id) ?? node),
    };
    putNode(transaction, { id, redisId, name, host, zone, ports, announced, token, sibling });
    deleteRemoved(transaction, id);
  }
  for (const { id, slotFirst, slotLast, sections } of tablets.values()) {
    const source = sources.get(id);
    assert(source !== undefined, 'the plan is of the tablets of this metadata');
    const replicas = [replicaId(source, 1)];
    const generations = { [source]: 1 };
    putTablet(transaction, {
      id,
      slotFirst,
      slotLast,
      ...(sections && { sections }),
      founders: [],
      replicas,
      confirmed: replicas,
      generations,
    });
  }
  const earlier = (cluster.recoveries ?? []).filter((each) => each.origin !== origin);
  const nextNode = Math.max(cluster.nextNode, ...survivors.map((node) => node + 1));
  const recoveries = [...earlier, { at_ms, origin, survivors, emptied }];
  const nextTablet = cluster.nextTablet + TABLETS_SKIPPED;
  putCluster(transaction, { ...cluster, clusterId, nextNode, nextTablet, recoveries });

  const fence = Math.max(...inventories.map((each) => each.fence));
  while (readCatalogVersion(transaction) < fence) raiseCatalogVersion(transaction);
  const opened: TransactionRecords[] = [];
  const open = (section: string): CatalogRecords => {
    const records = new TransactionRecords(transaction, section);
    opened.push(records);
    return records;
  };
  const lastSpace = Math.max(...inventories.map((each) => each.lastSpace));
  const lastGroup = Math.max(...inventories.map((each) => each.lastGroup ?? 0));
  recoverSections?.(open, { survivors, lastSpace, lastGroup });
  for (const records of opened) records.commit();
}
