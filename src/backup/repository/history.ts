/** A target that has lost its backups gets no new ones unasked: an empty folder may be what an unmounted share has left. */
import { FolkmootError } from '../../base/errors.ts';
import { forgetCommand, type History } from '../../cluster/backup/schedules.ts';
import type { ChainIndex } from './chain-index.ts';
import { DESCRIPTION } from './files.ts';
import type { Target } from './target.ts';
import type { SealRef } from './types.ts';

/** The expected seal may have been deleted by `--keep`, but only in favour of a later one. */
export async function checkHistory(target: Target, index: ChainIndex, { isOpened, seal }: History): Promise<void> {
  if (!isOpened) return;
  // A record that has gone through a release before 0.5 has only times; names of chains begin with one.
  const isThere = ({ chain, time_ms, place }: SealRef): boolean =>
    seal === null ||
    chain === seal.chain ||
    (seal.place === undefined ? chain > seal.chain || time_ms >= seal.time_ms : place >= seal.place);
  if ((await index.landmarks()).some(isThere)) return;
  if (seal !== null) throw historyLost(target.location);
  await checkDescribed(target);
}

export async function checkDescribed(target: Target): Promise<void> {
  if ((await target.read(DESCRIPTION)) === null) throw historyLost(target.location);
}

export function historyLost(target: string): FolkmootError {
  const back = target.startsWith('s3://')
    ? 'Put them back'
    : 'Mount the folder or put it back, on every machine that runs the backup';
  return new FolkmootError(
    'BACKUP_HISTORY_LOST',
    `the backups that were made to ${target} are no longer there`,
    `${back}. To give them up and begin anew there, run "${forgetCommand({ target })}".`,
  );
}
