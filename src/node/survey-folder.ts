/** Reads what the data folder of a node that does not run holds, and changes none of it. */
import { join } from 'node:path';
import { silentLogger } from '../base/log.ts';
import { TransactionRecords } from '../cluster/catalog/catalog-store.ts';
import { type Survey, surveyStorage } from '../cluster/membership/recovery/inventory.ts';
import type { NodeId } from '../cluster/view.ts';
import { readGroups } from '../pg/databases/directory.ts';
import { GROUP_SECTION, type GroupId, type GroupRecord } from '../pg/group/group-record.ts';
import { recoverLog } from '../storage/wal/recovery.ts';
import { readMetas } from '../tablet/tablet-meta.ts';
import { openStore, SPARE_FOLDER } from './open-store.ts';
import { lastGroupIn } from './postgres.ts';
import { RealDisk } from './real-disk.ts';

export interface FolderSurvey extends Omit<Survey, 'metadataReplica'> {
  readonly postgres: readonly [GroupId, GroupRecord][];
  /** Some replica is marked as lost, and will not run again without a rebuild or a recovery. */
  readonly hasLost: boolean;
}

export async function surveyFolder(folder: string, node: NodeId): Promise<FolderSurvey> {
  const log = await recoverLog(new RealDisk(), join(folder, 'wal'));
  for (const { file } of [...log.segments, ...log.prepared]) await file.close();
  const recovery = { groups: log.replay.groups, damage: log.damage, tornTail: log.tornTail };
  const open = (name: string) =>
    openStore(join(folder, name), false, silentLogger, { isChecked: true, isReadOnly: true });
  const { store } = await open('store');
  const { store: spares } = await open(SPARE_FOLDER);
  try {
    const { metadataReplica, ...survey } = surveyStorage(
      { store, recovery, lastBatch: log.nextSequence - 1 },
      spares,
      node,
    );
    const inventory = { ...survey.inventory, lastGroup: await lastGroupIn(folder) };
    const hasLost = [...readMetas(store).metas.values()].some((meta) => meta?.damaged);
    return {
      ...survey,
      inventory,
      hasLost,
      postgres: readGroups(new TransactionRecords(metadataReplica.state, GROUP_SECTION)),
    };
  } finally {
    await spares.close();
    await store.close();
  }
}
