/** What the catalog says about backups: the newest seal, and a restore that has begun and not ended. */
import {
  anything,
  count,
  dictionaryOf,
  flag,
  listOf,
  optional,
  recordOf,
  type TypeOf,
  text,
} from '../../base/shape.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { COPYING_TEXT, phaseOf } from '../catalog/standby-record.ts';
import type { Schedule, SealName } from './schedules.ts';

export const BACKUP_SECTION = 'backup';
export const SEAL_KEY = 'seal';
export const RESTORE_KEY = 'restore';
/** The number of the restore that has finished last. */
export const FINISHED_KEY = 'restored';
/** The same of those that have replaced the tablets. */
export const COPIED_KEY = 'copied';

export interface LastSeal extends SealName {
  /** Null: of a single backup. Records from before release 0.4 lack it. */
  readonly schedule?: Schedule | null | undefined;
}

/** Equal plans send equal batches, so one can go on where the other was interrupted. */
export const restorePlan = recordOf({
  seal: text,
  /** What is restored, in words. */
  what: text,
  /** True: everything, and the doors are closed meanwhile. */
  isWhole: flag,
  /** Of the command. */
  version: text,
  /** Of keys: between which databases. After a SWAPDB its batches are others, and it begins anew. */
  moves: optional(listOf(recordOf({}))),
  /** Of a whole one: the cluster takes the backup's tablets, and their keys as they are. */
  isCopy: optional(flag),
});
export type RestorePlan = TypeOf<typeof restorePlan>;

const restoreCopy = recordOf({
  /** The backup's have replaced the cluster's own. */
  hasTablets: flag,
  /** So many rounds are staged for certain. */
  rounds: count,
});
export type RestoreCopy = TypeOf<typeof restoreCopy>;

const restoreRecord = recordOf({
  plan: restorePlan,
  /** Ascends from one restore of a cluster to the next. */
  number: count,
  /** By section: what `SectionRestorer.reserve` has set aside. */
  reserved: dictionaryOf(anything),
  isPublished: flag,
  /** With `plan.isCopy`. */
  copy: optional(restoreCopy),
});
export type RestoreRecord = TypeOf<typeof restoreRecord>;

export function openRestore(catalog: Catalog): RestoreRecord | undefined {
  return catalog.section(BACKUP_SECTION).records.get(RESTORE_KEY) as RestoreRecord | undefined;
}

/** Whether clients must be kept out. */
export function isRestoring(catalog: Catalog): boolean {
  return openRestore(catalog)?.plan.isWhole === true || phaseOf(catalog) === 'copying';
}

/** Why they are kept out. */
export function restoringText(catalog: Catalog): string {
  return phaseOf(catalog) === 'copying' ? COPYING_TEXT : RESTORING_TEXT;
}

export const RESTORING_TEXT =
  'the cluster is being restored from a backup; if `folkmoot restore` was interrupted, run it again';
