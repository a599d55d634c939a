/** `folkmoot backup TARGET --follow`, by itself or as the child of a node with `--backup-to`. */
import { setTimeout as pause } from 'node:timers/promises';
import { backUp, RETRY_MS } from '../../backup/backup.ts';
import { FullBackupWish } from '../../backup/full-backup-wish.ts';
import type { Report } from '../../backup/progress.ts';
import { openRepository } from '../../backup/repository/repository.ts';
import { Superseded } from '../../backup/repository/writer-epoch.ts';
import { failureOf, ScheduleNotes } from '../../backup/schedule-notes.ts';
import { describeError } from '../../base/errors.ts';
import { isRetriable } from '../../cluster/backup/messages.ts';
import { hasPasswordFile } from '../admin-host.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { tellNode } from './child-messages.ts';
import type { WishMessage } from './kept-wish.ts';
import { openLink, stopSignal } from './link.ts';
import { backupOptionsOf, retentionOf } from './run-backup.ts';
import { repositoryOptionsOf, scheduleOf } from './target.ts';

const HOUR_MS = 3_600_000;

export async function followBackup(context: CommandContext): Promise<ExitCode> {
  const { options } = context;
  try {
    await follow(context);
    return ExitCode.ok;
  } catch (error) {
    if (options.supervised) await tellNode({ type: 'failed', failure: failureOf(error) });
    throw error;
  }
}

async function follow({ argument, options, print }: CommandContext): Promise<void> {
  const retention = retentionOf(options);
  const signal = stopSignal();
  const link = await openLink(options, signal);
  const target = await repositoryOptionsOf(argument, options);
  const notes = new ScheduleNotes(link, await scheduleOf(target, options, options.supervised ? 'nodes' : 'command'));
  const say = (level: 'debug' | 'info' | 'warn', line: string): void =>
    options.supervised ? void tellNode({ type: 'log', level, line }) : print(line);
  const report: Report = (line, kind) => {
    say(kind === 'routine' ? 'debug' : kind === 'warning' ? 'warn' : 'info', line);
    if (kind === 'progress') void notes.note('copying');
  };
  const onFailure = (error: unknown): void => {
    const failure = failureOf(error);
    say(
      'warn',
      `${failure.text}; trying again${failure.isLasting || error instanceof Superseded ? `. ${failure.cure}` : ''}`,
    );
    void notes.note('failed', failure);
  };
  const wish = new FullBackupWish();
  process.on('message', ({ after }: WishMessage) => (after === undefined ? wish.make() : wish.remind(after)));
  const schedule = {
    seal_ms: options['seal-every-ms'],
    full_ms: options['full-every-hours'] * HOUR_MS,
    wish,
    onWriter: (isWriter: boolean) => void (options.supervised && tellNode({ type: 'writer', isWriter })),
  };
  const history = () => notes.history();
  await notes.note('started');
  for (let hasOpened = false; !signal.aborted;) {
    try {
      const repository = await openRepository(target, { create: true, history, onSilence: onFailure });
      hasOpened = true;
      await backUp({
        ...backupOptionsOf(options, { link, repository, signal, report }),
        retention,
        follow: schedule,
        notes,
        targetName: notes.schedule,
        onFailure,
      });
    } catch (error) {
      if (signal.aborted) return;
      const { code } = describeError(error);
      // An operator mends these without touching the command.
      const isMendable =
        code === 'BACKUP_HISTORY_LOST' || (code === 'UNAUTHORIZED' && hasOpened && hasPasswordFile(options));
      if (!isMendable && !(hasOpened && isRetriable(error))) {
        await notes.note('failed', failureOf(error));
        throw error;
      }
      onFailure(error);
      await pause(RETRY_MS, null, { signal }).catch(() => undefined);
    }
  }
}
