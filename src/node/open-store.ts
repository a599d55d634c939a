/**
 * Opens a node's store. One that is damaged as a whole is put aside, not removed: until the node's replicas have been rebuilt it
 * may be needed, if the same has happened to the other nodes.
 */

import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isThere } from '../base/absence.ts';
import { FolkmootError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import { ClusterVersion } from '../cluster/cluster-version.ts';
import type { OpenedStorage, StoreFormat } from '../cluster/membership/cluster-options.ts';
import { type MigrationRoom, NOTHING_TO_MIGRATE } from '../cluster/membership/migration-room.ts';
import type { Spares } from '../cluster/membership/recovery/spare-keeper.ts';
import { DamagedError, StoreOpenError } from '../storage/errors.ts';
import { isFileFault } from '../storage/failed-reads.ts';
import { giveUpReserve } from '../storage/lsm/reserve.ts';
import { VersionedStore } from '../storage/migration/versioned-store.ts';
import { volumeOf } from '../storage/volume-space.ts';
import { reserveOf, UNLIMITED } from '../tablet/room/ledger.ts';
import { RealClock } from './real-clock.ts';
import { RealDisk } from './real-disk.ts';
import { type Opening, storeFolder } from './store-folder.ts';

export const SPARE_FOLDER = 'store.spare';

/** The first cluster version whose nodes keep sorted files. */
const SORTED_FILES_VERSION = ClusterVersion.v0_5;

/** For the small files that a start replaces. */
const START_BYTES = 1024 * 1024;

/** On a full volume or past a quota, the store's reserve gives some room. If that fails, the start says what it lacks. */
export async function makeRoomToStart(dataFolder: string): Promise<void> {
  await giveUpReserve(new RealDisk(), join(dataFolder, 'store'), START_BYTES).catch(() => undefined);
}

export function sparesIn(dataFolder: string, logger: Logger): Spares {
  const folder = join(dataFolder, SPARE_FOLDER);
  return {
    open: async (mayCreate, clusterVersion) => {
      if (!mayCreate && !(await isThere(folder))) return null;
      const { store, format } = await openStore(folder, false, logger, { isChecked: true });
      await format.useVersion(clusterVersion);
      return store;
    },
    discard: () => rm(folder, { recursive: true, force: true }),
  };
}

export interface StoreOpening extends Opening {
  /** Told when a migration finds that the node must end. Otherwise the next write or start finds the same. */
  readonly failed?: (error: Error) => void;
  /** Reads have failed for long, and the other nodes are well: a store that still cannot be opened counts as damaged. */
  readonly givesUpUnread?: boolean;
}

/** Where there is no store, `format.useVersion` makes one. */
export async function openStore(
  folder: string,
  canRebuild: boolean,
  logger: Logger,
  opening: StoreOpening = {},
): Promise<Pick<OpenedStorage, 'store' | 'discardDamaged'> & { readonly format: StoreFormat }> {
  const aside = `${folder}.damaged`;
  const discardDamaged = (): Promise<void> => rm(aside, { recursive: true, force: true });
  const openAsItIs = async () => {
    const { failed = () => undefined, isReadOnly } = opening;
    if (!isReadOnly) await mkdir(folder, { recursive: true, mode: 0o700 });
    const files = storeFolder(folder, logger, opening);
    const store = await VersionedStore.open({ folder: files, clock: new RealClock(), nextTurn, logger, failed });
    return { store, format: formatOf(store, folder), discardDamaged };
  };
  try {
    return await openAsItIs();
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
    logger.error({ path: error.path, aside }, `${what}; it is put aside and this node is rebuilt from its peers`);
    // The first one that was put aside has more in it than what was rebuilt since.
    if (await isThere(aside)) await rm(folder, { recursive: true, force: true });
    else await rename(folder, aside);
    return await openAsItIs();
  }
}

function formatOf(store: VersionedStore, folder: string): StoreFormat {
  return {
    useVersion: (clusterVersion) => store.useFormat(clusterVersion >= SORTED_FILES_VERSION),
    room: () => migrationRoom(store, folder),
    migration: () => store.migration,
  };
}

/** A node whose migration took the ledger's reserve would refuse writes. */
async function migrationRoom(store: VersionedStore, folder: string): Promise<MigrationRoom> {
  const needed_bytes = store.bytesToMigrate;
  if (needed_bytes === 0) return NOTHING_TO_MIGRATE;
  const free_bytes = Math.min(await store.freeBytes(), Number.MAX_SAFE_INTEGER);
  const reserve_bytes = reserveOf({ ...UNLIMITED, free_bytes, used_bytes: store.sizeBytes() });
  return {
    volume: await volumeOf(folder),
    needed_bytes,
    free_bytes: Math.max(0, Math.floor(free_bytes - reserve_bytes)),
  };
}
