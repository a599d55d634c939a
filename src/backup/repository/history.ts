/** A target that has lost its backups gets no new ones unasked: an empty folder may be what an unmounted share has left. */
import { FolkmootError } from '../../base/errors.ts';
import { forgetCommand, type SealName } from '../../cluster/backup/schedules.ts';
import type { Files } from './files.ts';

/** `expected` may have been deleted by `--keep`, but only in favour of a later chain. Names of chains sort by time. */
export async function checkHistory(files: Files, expected: SealName | null): Promise<void> {
  if (expected === null) return;
  const seals = await files.seals();
  if (seals.some(({ chain, time_ms }) => chain >= expected.chain || time_ms >= expected.time_ms)) return;
  throw historyLost(files.target.location);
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
