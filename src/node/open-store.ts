/**
 * Opens a node's store. One that is damaged as a whole is put aside, not removed: until the node's replicas have been rebuilt it
 * may be needed, if the same has happened to the other nodes.
 */

import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { FolkmootError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import type { OpenedStorage } from '../cluster/membership/cluster-options.ts';
import type { Spares } from '../cluster/membership/recovery/spare-keeper.ts';
import { DamagedError, StoreOpenError } from '../storage/errors.ts';
import { isLsmFolder } from '../storage/lsm/store-state.ts';
import type { OrderedStore } from '../storage/ordered-store.ts';
import { FILE_NAME } from '../storage/store/lmdb-database.ts';
import { NodeStore } from '../storage/store/node-store.ts';
import { StoreThreadCode } from '../storage/thread/thread-code.ts';
import { openLsmStore } from './open-lsm-store.ts';

/** For this project's own tests and benchmarks: with `lsm`, a new store is one of sorted files. No release could open it. */
const NEW_STORE_VARIABLE = 'TEST_FOLKMOOT_STORE';

/** `program` is its path below src/ (with a Node that strips types) or dist/, whatever this file has become part of. */
function threadCodeOf(program: string, logger: Logger): StoreThreadCode {
  const file = new URL(`../${program}.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`, import.meta.url);
  return new StoreThreadCode(file, (error) =>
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

interface Opening {
  /** A larger store is not checked as it is opened. */
  readonly checkedBytesMax?: number;
  /** Large writes are made by a thread of their own. */
  readonly hasThread?: boolean;
}

export async function openStore(
  folder: string,
  canRebuild: boolean,
  logger: Logger,
  opening: Opening = {},
): Promise<Pick<OpenedStorage, 'store' | 'discardDamaged'>> {
  const aside = `${folder}.damaged`;
  const discardDamaged = (): Promise<void> => rm(aside, { recursive: true, force: true });
  await mkdir(folder, { recursive: true, mode: 0o700 });
  try {
    return { store: await openAsItIs(folder, logger, opening), discardDamaged };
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
    return { store: await openAsItIs(folder, logger, opening), discardDamaged };
  }
}

async function openAsItIs(folder: string, logger: Logger, { hasThread, ...more }: Opening): Promise<OrderedStore> {
  const thread = (program: string) => (hasThread ? { threadCode: threadCodeOf(program, logger) } : {});
  const names = await readdir(folder);
  if (!names.includes(FILE_NAME) && (isLsmFolder(names) || process.env[NEW_STORE_VARIABLE] === 'lsm'))
    return openLsmStore(folder, { ...more, ...thread('node/store-worker') });
  const emptiedFreeLists = (lists: number): void =>
    logger.warn(
      { path: folder, lists },
      'wrong lists of free pages in the store were emptied; `folkmoot compact` gives their space back',
    );
  const now_ms = (): number => performance.now();
  return new NodeStore({
    path: folder,
    nextTurn,
    now_ms,
    emptiedFreeLists,
    ...more,
    ...thread('storage/store/lmdb-worker'),
  });
}
