/**
 * What a start does before it opens the log: it refuses a folder that lacks the room for its conversion, closes the folder to the
 * releases that would not see sorted files, and converts its stores (docs/internals/old-formats.md).
 */

import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessAbsent } from '../base/absence.ts';
import { bytesText } from '../base/count.ts';
import { errnoOf, FolkmootError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import { SORTED_FILES_VERSION } from '../cluster/cluster-version.ts';
import { METADATA_TABLET } from '../cluster/metadata/metadata.ts';
import { bytesToConvert } from '../migrations/lmdb/convert.ts';
import { LMDB_NAMES } from '../migrations/lmdb/lmdb-file.ts';
import { DamagedError, isDiskFull, StoreFullError } from '../storage/errors.ts';
import { isFileFault } from '../storage/failed-reads.ts';
import { freeSpace } from '../storage/free-space.ts';
import type { ByteKey, OrderedStore } from '../storage/ordered-store.ts';
import { readMetas } from '../tablet/tablet-meta.ts';
import { lookAtStore, openStore, SPARE_FOLDER, STORE_FOLDER, type StoreOpening, SURVEY_FOLDER } from './open-store.ts';

const LOG_INTERVAL_MS = 10_000;
const REBUILD_VOTERS_MIN = 3;
const MAKE_ROOM = 'No data was changed. Free some space on that volume or enlarge it, and try again.';
const USE_OLDER =
  'Nothing was removed, so the older release may still serve the other data. Below cluster version 5, run "folkmoot downgrade" of release 0.6 before you start it. To go on with this release, restore a backup, or run "folkmoot recover", which takes what still reads well.';

export interface StoreConversionOptions {
  readonly dataFolder: string;
  readonly logger: Logger;
}

export interface StartFacts {
  readonly canRebuild: boolean;
  /** `folkmoot recover` has already decided what becomes of damaged replicas. */
  readonly isRecovering: boolean;
  readonly givesUpUnread: boolean;
  /** As `node.json` has it. */
  readonly clusterVersion: number;
  /** Resolves when older releases durably refuse the folder. */
  readonly markSortedFiles: () => Promise<void>;
}

export class StoreConversion {
  readonly #options: StoreConversionOptions;
  #percent: number | null = null;
  #running: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(options: StoreConversionOptions) {
    this.#options = options;
  }

  /** Null unless a store is being converted. */
  get percent(): number | null {
    return this.#percent;
  }

  run(facts: StartFacts): Promise<void> {
    const done = this.#run(facts);
    this.#running = done.catch(() => undefined);
    return done;
  }

  /** Resolves when the step under way has ended, so that the folder may be unlocked. The next start goes on from there. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async #run(facts: StartFacts): Promise<void> {
    const { canRebuild, isRecovering, givesUpUnread, clusterVersion, markSortedFiles } = facts;
    const { dataFolder, logger } = this.#options;
    await rm(join(dataFolder, SURVEY_FOLDER), { recursive: true, force: true });
    const [store, spare] = [join(dataFolder, STORE_FOLDER), join(dataFolder, SPARE_FOLDER)];
    const [ofStore, ofSpare] = [await roomToConvert(store), await roomToConvert(spare)];
    await needRoom(ofStore === null ? dataFolder : store, (ofStore ?? 0) + (ofSpare ?? 0));
    if (clusterVersion < SORTED_FILES_VERSION) await markSortedFiles();
    const checkDamage = (key: ByteKey, sorted: OrderedStore): void => {
      if (isRecovering || (canRebuild && !hasTooFewVoters(sorted))) return;
      const what = `the value of key ${Buffer.from(key, 'latin1').toString('hex')} is damaged in ${store}`;
      throw new FolkmootError('UNRECOVERABLE', `${what}, and too few other nodes have it for a rebuild`, USE_OLDER);
    };
    if (ofStore !== null) await this.#convert(store, canRebuild, { givesUpUnread, checkDamage });
    if (ofSpare === null) return;
    await this.#convert(spare, false, {}).catch((error: unknown) => {
      // Only a recovery needs the spare replicas, and it meets the same error.
      if (errnoOf(error) !== 'UNRECOVERABLE' && !isFileFault(error)) throw error;
      logger.warn({ path: spare }, 'the spare replicas are damaged or unreadable, and were not converted');
    });
  }

  async #convert(folder: string, canRebuild: boolean, opening: StoreOpening): Promise<void> {
    const { logger } = this.#options;
    let logAt_ms = 0;
    const beforeStep = (percent: number): void => {
      this.#endIfStopped();
      this.#percent = percent;
      if (performance.now() < logAt_ms) return;
      logAt_ms = performance.now() + LOG_INTERVAL_MS;
      logger.info({ path: folder, percent }, 'converting the store to sorted files; the node serves when that is done');
    };
    try {
      const { store } = await openStore(folder, canRebuild, logger, { ...opening, beforeStep });
      logger.info({ path: folder, size_bytes: store.sizeBytes() }, 'the store is in sorted files now');
      await store.close();
    } catch (error) {
      if (!(error instanceof StoreFullError || isDiskFull(error))) throw error;
      await needRoom(folder, (await roomToConvert(folder)) ?? 0);
      throw new FolkmootError('DISK_FULL', `the disk has filled up while ${folder} was converted`, MAKE_ROOM);
    } finally {
      this.#percent = null;
    }
    this.#endIfStopped();
  }

  #endIfStopped(): void {
    if (this.#isStopped)
      throw new FolkmootError('DRAINING', 'the node was stopped before it served', 'Start it again.');
  }
}

/** True with a replication factor of 1 or 2, where no group has a majority without this node. */
function hasTooFewVoters(store: OrderedStore): boolean {
  const counts = [...readMetas(store).metas]
    .map(([tablet, meta]) => (tablet === METADATA_TABLET ? 0 : (meta?.confState.voters.length ?? 0)))
    .filter((count) => count > 0);
  return counts.length > 0 && counts.every((count) => count < REBUILD_VOTERS_MIN);
}

/** The free space that the conversion of a store needs. Null when its folder has nothing of LMDB. */
export async function roomToConvert(folder: string): Promise<number | null> {
  const names = (await unlessAbsent(folder, () => readdir(folder))) ?? [];
  if (!names.some((name) => LMDB_NAMES.includes(name))) return null;
  try {
    return await lookAtStore(folder, bytesToConvert);
  } catch (error) {
    // Whoever opens the store meets the same error, and decides whether to wait or to put the store aside.
    if (isFileFault(error) || [error, (error as Error).cause].some((each) => each instanceof DamagedError)) return 0;
    throw error;
  }
}

export async function needRoom(folder: string, needed_bytes: number): Promise<void> {
  if (needed_bytes === 0) return;
  const missing_bytes = needed_bytes - (await freeSpace(folder)).bytes;
  if (missing_bytes <= 0) return;
  throw new FolkmootError(
    'DISK_FULL',
    `converting the store in ${folder} needs ${bytesText(needed_bytes)} of free disk space, and ${bytesText(missing_bytes)} of that is missing`,
    MAKE_ROOM,
  );
}
