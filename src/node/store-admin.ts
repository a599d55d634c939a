/** The store as the admin port sees it. A compaction outlasts a request, so its outcome is kept to be asked for. */
import type { StoreAdmin, StoreStatus } from '../admin/admin-source.ts';
import { describeError, FolkmootError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import type { OrderedStore } from '../storage/ordered-store.ts';

export function storeAdmin(store: () => OrderedStore | undefined, logger: Logger): StoreAdmin {
  let last: Pick<StoreStatus, 'compaction' | 'failure'> = { compaction: 'none' };
  const sizes = () => ({ size_bytes: store()?.sizeBytes() ?? 0, free_bytes: store()?.garbageBytes?.() ?? 0 });
  return {
    status: () => ({ ...sizes(), ...last }),
    compact: () => {
      if (last.compaction === 'running') return;
      const compaction = store()?.compact?.();
      if (compaction === undefined) throw new FolkmootError('NOT_READY', 'the node is starting', 'Try again.');
      last = { compaction: 'running' };
      logger.info(sizes(), 'compacting the store');
      compaction.then(
        () => {
          last = { compaction: 'done' };
          logger.info(sizes(), 'the store is compacted');
        },
        (error: unknown) => {
          last = { compaction: 'failed', failure: describeError(error) };
          logger.warn({ error: String(error) }, 'the store could not be compacted');
        },
      );
    },
  };
}
