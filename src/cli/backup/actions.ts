/** Which of `folkmoot backup TARGET`, `list`, `verify`, `status` and `forget` is meant. */
import { openRepository } from '../../backup/repository/repository.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { CommandContext, ExitCode } from '../command.ts';
import { forgetTarget } from './forget.ts';
import { listBackups } from './list.ts';
import { askForBackup, takeBackup } from './run-backup.ts';
import { followBackup } from './run-follow.ts';
import { showClusterStatus, showTargetStatus } from './status.ts';
import { repositoryOptionsOf } from './target.ts';
import { verifyBackups } from './verify.ts';

const ACTIONS = new Map([
  ['list', listBackups],
  ['verify', verifyBackups],
  ['status', showTargetStatus],
]);

export async function runBackupCommand(context: CommandContext): Promise<ExitCode> {
  const { words, argument, options } = context;
  if (options.now !== (words.length === 0)) {
    const problem = options.now ? '--now takes no target' : 'the target is missing';
    throw new FolkmootError('OPTION_INVALID', problem, 'Write folkmoot backup TARGET, or folkmoot backup --now.');
  }
  if (options.now) return askForBackup(context);
  const action = ACTIONS.get(argument);
  if (argument === 'forget') {
    if (words.length === 2) return forgetTarget(context, words[1] ?? '');
  } else if (words.length === 1 && action === undefined) return (options.follow ? followBackup : takeBackup)(context);
  if (words.length === 1 && argument === 'status') return showClusterStatus(context);
  if (words.length !== 2 || action === undefined) {
    const cure = 'Write folkmoot backup [list | verify | status | forget] TARGET.';
    throw new FolkmootError('OPTION_INVALID', `"${words.join(' ')}" does not name one target`, cure);
  }
  return action(context, await openRepository(await repositoryOptionsOf(words[1] ?? '', options)));
}
