/** `folkmoot backup verify`. */
import { megabytes } from '../../backup/progress.ts';
import type { Repository } from '../../backup/repository/types.ts';
import { chainsOf, verifyChain } from '../../backup/verify.ts';
import { FolkmootError } from '../../base/errors.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { parseTime } from './run-restore.ts';

export async function verifyBackups(context: CommandContext, repository: Repository): Promise<ExitCode> {
  const { options, print, warn } = context;
  const time_ms = options.time === undefined ? undefined : parseTime(options.time);
  let damaged = 0;
  for await (const [name, seals] of chainsOf(repository, warn)) {
    const { intact, problems, bytes } = await verifyChain(repository, seals, print);
    // A running backup may have deleted it by its rule meanwhile.
    if (problems.length > 0 && (await repository.lastSeal(name)) === undefined) continue;
    for (const problem of problems) print(problem);
    const reach =
      intact === undefined ? 'cannot be restored' : `restorable up to ${new Date(intact.time_ms).toISOString()}`;
    print(`${name}: ${problems.length === 0 ? 'intact' : 'DAMAGED'}, ${megabytes(bytes)}, ${reach}`);
    damaged += problems.length;
  }
  if (damaged > 0) {
    throw new FolkmootError(
      'BACKUP_DAMAGED',
      `files that are missing or damaged: ${damaged}`,
      'Make a new full backup.',
    );
  }
  if (options.restore) await (await import('./trial-restore.ts')).restoreOnTrial(context, repository, time_ms);
  return ExitCode.ok;
}
