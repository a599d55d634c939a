/** What a backup or a follower tells the node that has started it. */
import type { Failure } from '../../cluster/backup/schedules.ts';

export type ChildMessage =
  | { readonly type: 'log'; readonly level: 'debug' | 'info' | 'warn'; readonly line: string }
  /** Whether it holds the target's lease. */
  | { readonly type: 'writer'; readonly isWriter: boolean }
  /** Why it ends. The node tells the cluster, which the command may be unable to reach. */
  | { readonly type: 'failed'; readonly failure: Failure };

/** Resolves also when the node is gone. */
export function tellNode(message: ChildMessage): Promise<void> {
  return new Promise((resolve) => {
    if (process.send === undefined) resolve();
    else process.send(message, () => resolve());
  });
}
