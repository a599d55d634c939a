import { openRepository } from '../../backup/repository/repository.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { CommandContext, ExitCode } from '../command.ts';
import { forgetTarget } from './forget.ts';
import { listBackups } from './list.ts';
import { askForBackup, takeBackup } from './run-backup.ts';
import { followBackup } from './run-follow.ts';
import { showClusterStatus, showTargetStatus } from './status.ts';
import { repositoryOptionsOf } from './target.ts';
import { commandLike, confirmNewFolder, refuseMistypedBucket } from './target-slips.ts';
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
    throw new FolkmootError(
      'OPTION_INVALID',
      problem,
      'Write folkmoot backup create TARGET, or folkmoot backup --now.',
    );
  }
  if (options.now) return askForBackup(context);
  if (words.length === 1) return runWithOneWord(context);
  const [, target = ''] = words;
  if (words.length === 2) {
    if (argument === 'forget') return forgetTarget(context, target);
    refuseMistypedBucket(target);
    if (argument === 'create') return create({ ...context, argument: target });
    const action = ACTIONS.get(argument);
    if (action !== undefined) return action(context, await openRepository(await repositoryOptionsOf(target, options)));
  }
  throw misunderstood(context);
}

async function runWithOneWord(context: CommandContext): Promise<ExitCode> {
  const { argument } = context;
  if (argument === 'status') return showClusterStatus(context);
  if (ACTIONS.has(argument) || argument === 'forget' || argument === 'create') throw misunderstood(context);
  refuseMistypedBucket(argument);
  await confirmNewFolder(context);
  return create(context);
}

function create(context: CommandContext): Promise<ExitCode> {
  return (context.options.follow ? followBackup : takeBackup)(context);
}

function misunderstood({ words, argument }: CommandContext): FolkmootError {
  const meant = words.length > 2 ? undefined : commandLike(argument);
  const cure = meant
    ? `Did you mean ${meant}?`
    : 'Write folkmoot backup [create | list | verify | status | forget] TARGET.';
  return new FolkmootError('OPTION_INVALID', `"${words.join(' ')}" does not name one target`, cure);
}
