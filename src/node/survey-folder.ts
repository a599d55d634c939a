/** Reads what the data folder of a node that does not run holds, and changes none of it. */
import { mkdir, readdir, rm, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { isThere } from '../base/absence.ts';
import { silentLogger } from '../base/log.ts';
import { TransactionRecords } from '../cluster/catalog/catalog-store.ts';
import { type Survey, surveyStorage } from '../cluster/membership/recovery/inventory.ts';
import type { NodeId } from '../cluster/view.ts';
import { readGroups } from '../pg/databases/directory.ts';
import { GROUP_SECTION, type GroupId, type GroupRecord } from '../pg/group/group-record.ts';
import { needsConversion } from '../storage/conversion/convert.ts';
import type { OrderedStore } from '../storage/ordered-store.ts';
import { recoverLog } from '../storage/wal/recovery.ts';
import { readMetas } from '../tablet/tablet-meta.ts';
import { lookAtStore, openStore, SPARE_FOLDER, STORE_FOLDER } from './open-store.ts';
import { lastGroupIn } from './postgres.ts';
import { RealDisk } from './real-disk.ts';
import { needRoom, roomToConvert } from './store-conversion.ts';

/** Holds converted copies of the stores while they are read. */
const SCRATCH_FOLDER = 'store.survey';

export interface FolderSurvey extends Omit<Survey, 'metadataReplica'> {
  readonly postgres: readonly [GroupId, GroupRecord][];
  /** Some replica is marked as lost, and will not run again without a rebuild or a recovery. */
  readonly hasLost: boolean;
}

export async function surveyFolder(folder: string, node: NodeId): Promise<FolderSurvey> {
  const log = await recoverLog(new RealDisk(), join(folder, 'wal'));
  for (const { file } of [...log.segments, ...log.prepared]) await file.close();
  const recovery = { groups: log.replay.groups, damage: log.damage, tornTail: log.tornTail };
  const scratch = join(folder, SCRATCH_FOLDER);
  const opened: OrderedStore[] = [];
  const open = async (name: string): Promise<OrderedStore> => {
    const path = await readableCopy(join(folder, name), join(scratch, name));
    const { store } = await openStore(path, false, silentLogger, { isChecked: true, isReadOnly: true });
    opened.push(store);
    return store;
  };
  await rm(scratch, { recursive: true, force: true });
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
    await rm(scratch, { recursive: true, force: true });
  }
}

/**
 * The folder of the store in sorted files. One that an older release has left in LMDB is converted in `copy`, from links to its files:
 * a conversion replaces and removes files, and never changes one.
 */
async function readableCopy(folder: string, copy: string): Promise<string> {
  // A store that cannot be looked at fails again when it is opened, with the words for the operator.
  const isCurrent = await lookAtStore(folder, async (files) => !(await needsConversion(files))).catch(() => false);
  if (isCurrent) return folder;
  await mkdir(copy, { recursive: true, mode: 0o700 });
  if (isCurrent === null) return copy;
  await needRoom(copy, (await roomToConvert(folder)) ?? 0);
  for (const name of await readdir(folder))
    if (/^(manifest|data\.mdb)$|\.run$/.test(name)) await symlink(resolve(folder, name), join(copy, name));
  await (await openStore(copy, false, silentLogger)).store.close();
  return copy;
}
