/** From the command line of `folkmoot backup TARGET` to a backup. */
import { backUp } from '../../backup/backup.ts';
import { FullBackupWish } from '../../backup/full-backup-wish.ts';
import { Pace } from '../../backup/pace.ts';
import { openRepository } from '../../backup/repository/repository.ts';
import { parseRetention } from '../../backup/repository/retention.ts';
import { PostgresCapture } from '../../backup/sql/groups.ts';
import { adminClient } from '../admin-host.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { openLink, stopSignal } from './link.ts';
import { repositoryOptionsOf } from './target.ts';

const HOUR_MS = 3_600_000;

export async function takeBackup({ argument, options, print }: CommandContext): Promise<ExitCode> {
  const retention = options.keep === undefined ? undefined : parseRetention(options.keep);
  const signal = stopSignal();
  const link = await openLink(options, signal);
  const repository = await openRepository(await repositoryOptionsOf(argument, options), { create: true });
  const wish = new FullBackupWish();
  // From and to the node that has started this command, which may be gone.
  process.on('message', () => wish.make());
  const onWriter = (isWriter: boolean): void => void process.send?.({ isWriter }, () => undefined);
  const schedule = {
    seal_ms: options['seal-every-ms'],
    full_ms: options['full-every-hours'] * HOUR_MS,
    wish,
    onWriter,
  };
  const shared = { link, repository, signal, report: print, pace: new Pace(link, options['copy-percent']) };
  await backUp({
    ...shared,
    retention,
    sql: (chain, parent) => new PostgresCapture(shared, chain, parent),
    hold_ms_max: options['max-pause-ms'],
    follow: options.follow ? schedule : undefined,
  });
  return ExitCode.ok;
}

export async function askForBackup({ options, print }: CommandContext): Promise<ExitCode> {
  const { node } = (await adminClient(options).call('POST', '/api/full-backup', {})) as { node: string };
  print(`${node} begins a full backup; "folkmoot backup status" names it when it is complete`);
  return ExitCode.ok;
}
