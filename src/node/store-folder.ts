/** The files of a store on the real disk. LMDB is loaded only for a folder that has its file, or is to get one. */
import { readdir } from 'node:fs/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { unlessAbsent } from '../base/absence.ts';
import type { Logger } from '../base/log.ts';
import { isLsmFolder } from '../storage/lsm/store-state.ts';
import type { StoreFolder } from '../storage/migration/versioned-store.ts';
import { COPY_NAME, FILE_NAME, LOCK_NAME, STARTS_NAME } from '../storage/store/file-names.ts';
import { StoreThreadCode } from '../storage/thread/thread-code.ts';
import { openLsmStore } from './open-lsm-store.ts';
import { RealDisk } from './real-disk.ts';

export interface Opening {
  /** It is checked whole, however large: no scrub will look at it, and its replicas may become the only ones. */
  readonly isChecked?: boolean;
  /** Large writes are made by a thread of their own. */
  readonly hasThread?: boolean;
  /** Nothing in the folder is changed. */
  readonly isReadOnly?: boolean;
}

export function storeFolder(path: string, logger: Logger, opening: Opening): StoreFolder {
  const { isChecked, hasThread, isReadOnly = false } = opening;
  const common = { isReadOnly, ...(isChecked && { checkedBytesMax: Number.POSITIVE_INFINITY }) };
  // Now, since a migration may begin after another release has been installed.
  const [oldThread, sortedThread] = ['storage/store/lmdb-worker', 'node/store-worker'].map((program) =>
    hasThread ? { threadCode: threadCodeOf(program, logger) } : {},
  );
  const emptiedFreeLists = (lists: number): void =>
    logger.warn(
      { path, lists },
      'wrong lists of free pages in the store were emptied; `folkmoot compact` gives their space back',
    );
  return {
    path,
    look: async () => {
      const names = (await unlessAbsent(path, () => readdir(path))) ?? [];
      return { hasOld: names.includes(FILE_NAME), hasSorted: isLsmFolder(names) };
    },
    openOld: async (mayWrite) => {
      const { NodeStore } = await import('../storage/store/node-store.ts');
      const writing = mayWrite && !isReadOnly ? { emptiedFreeLists, ...oldThread } : {};
      return new NodeStore({ path, nextTurn, now_ms: () => performance.now(), ...common, ...writing });
    },
    removeOld: async () => {
      const disk = new RealDisk();
      for (const name of [COPY_NAME, STARTS_NAME, LOCK_NAME, FILE_NAME]) await disk.remove(`${path}/${name}`);
    },
    openSorted: () => openLsmStore(path, { ...common, ...sortedThread, isCheckFinal: isChecked === true }),
  };
}

/** `program` is its path below src/ (with a Node that strips types) or dist/, whatever this file has become part of. */
function threadCodeOf(program: string, logger: Logger): StoreThreadCode {
  const file = new URL(`../${program}.${import.meta.url.endsWith('.ts') ? 'ts' : 'js'}`, import.meta.url);
  return new StoreThreadCode(file, (error) =>
    logger.warn({ error: String(error) }, 'the store thread cannot start, so flushes delay clients; restart the node'),
  );
}
