/**
 * Opens a node's store. One that is damaged as a whole is put aside, not removed: until the node's replicas have been rebuilt it
 * may be needed, if the same has happened to the other nodes.
 */

import { existsSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { FolkmootError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import type { OpenedStorage } from '../cluster/membership/cluster-options.ts';
import type { Spares } from '../cluster/membership/recovery/spare-keeper.ts';
import { DamagedError, StoreOpenError } from '../storage/errors.ts';
import type { OrderedStore } from '../storage/ordered-store.ts';
import type { LmdbStoreOptions } from '../storage/store/lmdb-store.ts';
import { StoreThreadCode } from '../storage/store/lmdb-thread.ts';
import { NodeStore } from '../storage/store/node-store.ts';

/** From src/ (with a Node that strips types) it is a .ts file; from dist/ a .js file, whatever this one has become part of. */
const STORE_WORKER = new URL(
  `../storage/store/lmdb-worker.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`,
  import.meta.url,
);

export function storeThreadCode(logger: Logger): StoreThreadCode {
  return new StoreThreadCode(STORE_WORKER, (error) =>
    logger.warn({ error: String(error) }, 'the store thread cannot start, so flushes delay clients; restart the node'),
  );
}

export function sparesIn(dataFolder: string, logger: Logger): Spares {
  const folder = join(dataFolder, 'store.spare');
  return {
    open: async (mayCreate) => (mayCreate || existsSync(folder) ? await openCheckedStore(folder, logger) : null),
    discard: () => rm(folder, { recursive: true, force: true }),
  };
}

/** For a store that no scrub will look at, and whose replicas may become the only ones: checked whole, however large. */
export async function openCheckedStore(folder: string, logger: Logger): Promise<OrderedStore> {
  return (await openStore(folder, false, logger, { checkedBytesMax: Number.POSITIVE_INFINITY })).store;
}

export async function openStore(
  folder: string,
  canRebuild: boolean,
  logger: Logger,
  more: Pick<LmdbStoreOptions, 'checkedBytesMax' | 'threadCode'> = {},
): Promise<Pick<OpenedStorage, 'store' | 'discardDamaged'>> {
  const emptiedFreeLists = (lists: number): void =>
    logger.warn(
      { path: folder, lists },
      'wrong lists of free pages in the store were emptied; `folkmoot compact` gives their space back',
    );
  const options = { path: folder, nextTurn, now_ms: () => performance.now(), emptiedFreeLists, ...more };
  const aside = `${folder}.damaged`;
  const discardDamaged = (): Promise<void> => rm(aside, { recursive: true, force: true });
  await mkdir(folder, { recursive: true, mode: 0o700 });
  try {
    return { store: new NodeStore(options), discardDamaged };
  } catch (error) {
    if (!(error instanceof StoreOpenError && error.cause instanceof DamagedError)) throw error;
    const what = `the store ${error.path} is damaged: ${error.cause.message}`;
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
    if (existsSync(aside)) await rm(folder, { recursive: true, force: true });
    else await rename(folder, aside);
    await mkdir(folder, { recursive: true, mode: 0o700 });
    return { store: new NodeStore(options), discardDamaged };
  }
}
