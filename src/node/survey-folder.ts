/** Reads what the data folder of a node that does not run holds, and changes none of it. */
import { mkdir, readdir, rm, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { isThere } from '../base/absence.ts';
import { silentLogger } from '../base/log.ts';
import { TransactionRecords } from '../cluster/catalog/catalog-store.ts';
import { type Survey, surveyStorage } from '../cluster/membership/recovery/inventory.ts';
import type { NodeId } from '../cluster/view.ts';
import { needsConversion } from '../migrations/lmdb/convert.ts';
import { readGroups } from '../pg/databases/directory.ts';
import { GROUP_SECTION, type GroupId, type GroupRecord } from '../pg/group/group-record.ts';
import type { OrderedStore } from '../storage/ordered-store.ts';
import { recoverLog } from '../storage/wal/recovery.ts';
import { readMetas } from '../tablet/tablet-meta.ts';
import { openStore, SPARE_FOLDER, STORE_FOLDER, SURVEY_FOLDER } from './open-store.ts';
import { lastGroupIn } from './postgres.ts';
import { needRoom, roomToConvert } from './store-conversion.ts';
import { RealDisk } from './system/real-disk.ts';

export interface FolderSurvey extends Omit<Survey, 'metadataReplica'> {
  readonly postgres: readonly [GroupId, GroupRecord][];
  /** Some replica is marked as lost, and will not run again without a rebuild or a recovery. */
  readonly hasLost: boolean;
}

export async function surveyFolder(folder: string, node: NodeId): Promise<FolderSurvey> {
  const log = await recoverLog(new RealDisk(), join(folder, 'wal'));
  for (const { file } of [...log.segments, ...log.prepared]) await file.close();
  const recovery = { groups: log.replay.groups, damage: log.damage, tornTail: log.tornTail };
  const opened: OrderedStore[] = [];
  const open = async (name: string): Promise<OrderedStore> => {
    const store = await openToRead(join(folder, name), join(folder, SURVEY_FOLDER, name));
    opened.push(store);
    return store;
  };
  const removeCopies = (): Promise<void> => rm(join(folder, SURVEY_FOLDER), { recursive: true, force: true });
  await removeCopies();
  try {
    const store = await open(STORE_FOLDER);
    const spares = (await isThere(join(folder, SPARE_FOLDER))) ? await open(SPARE_FOLDER) : null;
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
    for (const store of opened) await store.close();
    await removeCopies();
  }
}

/**
 * A store that an older release has left in LMDB is converted in `copy`, from links to its files: a conversion replaces and removes
 * files, and never changes one. A store that is missing is read as an empty one there.
 */
async function openToRead(folder: string, copy: string): Promise<OrderedStore> {
  let names: string[] = [];
  if (await isThere(folder)) {
    const { store } = await openStore(folder, false, silentLogger, { isChecked: true, isReadOnly: true });
    if (!(await needsConversion({ disk: new RealDisk(), folder, sorted: store }))) return store;
    await store.close();
    await needRoom(folder, (await roomToConvert(folder)) ?? 0);
    names = (await readdir(folder)).filter((name) => /^(manifest|data\.mdb)$|\.(run|edits)$/.test(name));
  }
  await mkdir(copy, { recursive: true, mode: 0o700 });
  for (const name of names) await symlink(resolve(folder, name), join(copy, name));
  return (await openStore(copy, false, silentLogger, { isChecked: true })).store;
}
