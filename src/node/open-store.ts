/**
 * Opens a node's store, and converts it first if an older release has left it in LMDB. One that is damaged as a whole is put aside, not
 * removed: until the node's replicas have been rebuilt it may be needed, if the same has happened to the other nodes.
 */

import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isThere } from '../base/absence.ts';
import { errnoOf, FolkmootError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import type { OpenedStorage } from '../cluster/membership/cluster-options.ts';
import type { Spares } from '../cluster/membership/recovery/spare-keeper.ts';
import { type ConversionOptions, convert, needsConversion, type StoreFiles } from '../migrations/lmdb/convert.ts';
import { DamagedError, isStateFault, StoreOpenError } from '../storage/errors.ts';
import { isFileFault } from '../storage/failed-reads.ts';
import type { LsmStore } from '../storage/lsm/lsm-store.ts';
import { ReadBackError } from '../storage/lsm/read-back.ts';
import { giveUpReserve } from '../storage/lsm/reserve.ts';
import { StoreThreadCode } from '../storage/thread/thread-code.ts';
import { openLsmStore } from './open-lsm-store.ts';
import { namesIn, removeTree } from './system/mount-points.ts';
import { RealClock } from './system/real-clock.ts';
import { RealDisk } from './system/real-disk.ts';

export const STORE_FOLDER = 'store';
export const SPARE_FOLDER = 'store.spare';
/** Holds converted copies of the two while `folkmoot recover` reads them. */
export const SURVEY_FOLDER = 'store.survey';

/** For the small files that a start replaces. */
const START_BYTES = 1024 * 1024;
const DAMAGED = 'damaged';

/** From src/ (with a Node that strips types) it is a .ts file; from dist/ a .js file, whatever this one has become part of. */
const STORE_WORKER = new URL(`../node/store-worker.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`, import.meta.url);

/** On a full volume or past a quota, the store's reserve gives some room. If that fails, the start says what it lacks. */
export async function makeRoomToStart(dataFolder: string): Promise<void> {
  await giveUpReserve(new RealDisk(), join(dataFolder, STORE_FOLDER), START_BYTES).catch(() => undefined);
}

export function sparesIn(dataFolder: string, logger: Logger): Spares {
  const folder = join(dataFolder, SPARE_FOLDER);
  return {
    open: async (mayCreate) => {
      if (!mayCreate && !(await isThere(folder))) return null;
      return (await openStore(folder, false, logger, { isChecked: true })).store;
    },
    discard: () => rm(folder, { recursive: true, force: true }),
  };
}

export interface StoreOpening {
  /** It is checked whole, however large: no scrub will look at it, and its replicas may become the only ones. */
  readonly isChecked?: boolean;
  /** Large writes are made by a thread of their own. */
  readonly hasThread?: boolean;
  /** So many of its files stay open. */
  readonly descriptorsMax?: number;
  /** Nothing in the folder is changed, so it must be there, and an LMDB file in it is not read. */
  readonly isReadOnly?: boolean;
  /** Reads have failed for long, and the other nodes are well: a store that still cannot be opened counts as damaged. */
  readonly givesUpUnread?: boolean;
  readonly checkDamage?: ConversionOptions['checkDamage'];
  /** Called before each step of a conversion, which it ends by throwing. */
  readonly beforeStep?: (percent: number) => void;
}

/** Makes a store where there is none. */
export async function openStore(
  folder: string,
  canRebuild: boolean,
  logger: Logger,
  opening: StoreOpening = {},
): Promise<Pick<OpenedStorage, 'store' | 'discardDamaged'>> {
  const discardDamaged = async (): Promise<void> => {
    const [beside, within] = asidesOf(folder);
    for (const aside of [beside, within, `${within}.part`]) await removeTree(aside);
  };
  try {
    return { store: await openConverted(folder, logger, opening), discardDamaged };
  } catch (error) {
    if (!(error instanceof StoreOpenError)) throw error;
    const { cause } = error;
    if (!(cause instanceof DamagedError || (opening.givesUpUnread && isFileFault(cause)))) throw error;
    const what = `the store ${error.path} is damaged: ${(cause as Error).message}`;
    if (!canRebuild) {
      throw new FolkmootError(
        'UNRECOVERABLE',
        `${what}, and this node knows of no other that has its data`,
        'Nothing was removed. Restore the whole data folder from a backup.',
        { cause: error },
      );
    }
    const aside = await putAside(folder);
    logger.error({ path: error.path, aside }, `${what}; it is put aside and this node is rebuilt from its peers`);
    return { store: await openConverted(folder, logger, opening), discardDamaged };
  }
}

/** Where a damaged store is kept: beside its folder, or within it if that is a mount point. */
function asidesOf(folder: string): [beside: string, within: string] {
  return [`${folder}.damaged`, join(folder, DAMAGED)];
}

/** Leaves no store in the folder. Returns where the damaged one is. */
async function putAside(folder: string): Promise<string> {
  const [beside, within] = asidesOf(folder);
  const names = (await namesIn(folder)).filter((name) => !name.startsWith(DAMAGED));
  for (const aside of [beside, within]) {
    if (!(await isThere(aside))) continue;
    // The first one that was put aside has more in it than what was rebuilt since.
    for (const name of names) await removeTree(join(folder, name));
    return aside;
  }
  try {
    await rename(folder, beside);
    return beside;
  } catch (error) {
    if (errnoOf(error) !== 'EBUSY') throw error;
  }
  // After a crash, what is left of the store is damaged too, and follows the rest.
  const part = `${within}.part`;
  await mkdir(part, { recursive: true, mode: 0o700 });
  for (const name of names) await rename(join(folder, name), join(part, name));
  await rename(part, within);
  return within;
}

/** Lends `look` the files of a store as they are, unchecked and only for reading. Null where the folder is missing. */
export async function lookAtStore<T>(folder: string, look: (files: StoreFiles) => Promise<T>): Promise<T | null> {
  if (!(await isThere(folder))) return null;
  const sorted = await openLsmStore(folder, { isReadOnly: true, checkedBytesMax: 0 });
  return await look({ disk: new RealDisk(), folder, sorted }).finally(() => sorted.close());
}

async function openConverted(folder: string, logger: Logger, opening: StoreOpening): Promise<LsmStore> {
  const { isChecked = false, hasThread, isReadOnly = false, checkDamage, beforeStep = () => undefined } = opening;
  const open = (): Promise<LsmStore> =>
    openLsmStore(folder, {
      isReadOnly,
      isCheckFinal: isChecked,
      descriptorsMax: opening.descriptorsMax,
      ...(isChecked && { checkedBytesMax: Number.POSITIVE_INFINITY }),
      ...(hasThread && { threadCode: threadCodeOf(logger) }),
    });
  if (isReadOnly) return await open();
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const files = { disk: new RealDisk(), folder, sorted: await open() };
  try {
    if (!(await needsConversion(files))) return files.sorted;
    await convert({ ...files, clock: new RealClock(), nextTurn, checkDamage, beforeStep });
  } catch (error) {
    await files.sorted.close();
    const isOfDisk = isStateFault(error) || isFileFault(error) || error instanceof ReadBackError;
    throw isOfDisk ? new StoreOpenError(folder, error) : error;
  }
  // Only the check of an opening tells the node of the damage that the conversion has carried over.
  await files.sorted.close();
  return await open();
}

function threadCodeOf(logger: Logger): StoreThreadCode {
  return new StoreThreadCode(STORE_WORKER, (error) =>
    logger.warn({ error: String(error) }, 'the store thread cannot start, so flushes delay clients; restart the node'),
  );
}
