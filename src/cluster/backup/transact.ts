/** One transaction on a tablet that this node leads, as a promise. */
import { FolkmootError } from '../../base/errors.ts';
import { isStateFault } from '../../storage/errors.ts';
import { Outcome, RefusedError, type Transaction } from '../../tablet/operation.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletId } from '../view.ts';
import { unavailable } from './messages.ts';
import type { BackupNode } from './requests.ts';

export function ledTablet({ host }: BackupNode, id: TabletId): Tablet {
  const tablet = host?.get(id);
  if (!tablet?.serving) throw unavailable(`the leader of tablet ${id} is changing`);
  return tablet;
}

/** When `work` throws, its writes are taken back. After UNAVAILABLE it may have had its effect, so it must be repeatable. */
export function transact<T>(tablet: Tablet, work: (transaction: Transaction) => T, usesReserve = false): Promise<T> {
  return new Promise((resolve, reject) => {
    let result: T;
    let failure: unknown;
    tablet.submit({
      usesReserve,
      execute(transaction) {
        try {
          result = work(transaction);
        } catch (error) {
          if (isStateFault(error) || error instanceof RefusedError) throw error;
          failure = error;
          throw new RefusedError('the request has failed');
        }
      },
      complete(outcome) {
        if (outcome === Outcome.done) resolve(result);
        else reject(failure ?? errorOf(tablet, outcome));
      },
    });
  });
}

function errorOf({ id }: Tablet, outcome: Outcome): FolkmootError {
  if (outcome === Outcome.full) {
    return new FolkmootError(
      'DISK_FULL',
      `the disks of tablet ${id} are full`,
      'Free some space, then run the command again.',
    );
  }
  return unavailable(`tablet ${id} ${outcome === Outcome.overloaded ? 'is overloaded' : 'has lost its leader'}`);
}
