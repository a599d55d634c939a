/** What the catalog says about backups: the newest seal, and a restore that has begun and not ended. */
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
  /** Null: of a single backup. Nodes and commands before 0.4 leave it out. */
  readonly schedule?: Schedule | null;
}

/** Equal plans send equal batches, so one can go on where the other was interrupted. */
export interface RestorePlan {
  readonly seal: string;
  /** What is restored, in words. */
  readonly what: string;
  /** True: everything, and the doors are closed meanwhile. */
  readonly isWhole: boolean;
  /** Of the command. */
  readonly version: string;
  /** Of keys: between which databases. After a SWAPDB its batches are others, and it begins anew. */
  readonly moves?: readonly object[];
  /** Of a whole one: the cluster takes the backup's tablets, and their keys as they are. */
  readonly isCopy?: true;
}

export interface RestoreCopy {
  /** The backup's have replaced the cluster's own. */
  readonly hasTablets: boolean;
  /** So many rounds are staged for certain. */
  readonly rounds: number;
}

export interface RestoreRecord {
  readonly plan: RestorePlan;
  /** Ascends from one restore of a cluster to the next. */
  readonly number: number;
  /** By section: what `SectionRestorer.reserve` has set aside. */
  readonly reserved: Readonly<Record<string, unknown>>;
  readonly isPublished: boolean;
  /** With `plan.isCopy`. */
  readonly copy?: RestoreCopy;
}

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
