/** From the command line of `folkmoot backup TARGET` to a backup. */
import { backUp } from '../../backup/backup.ts';
import { Pace } from '../../backup/pace.ts';
import { openRepository } from '../../backup/repository/repository.ts';
import { parseRetention } from '../../backup/repository/retention.ts';
import { PostgresCapture } from '../../backup/sql/capture.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { openLink, stopSignal } from './link.ts';
import { repositoryOptionsOf } from './target.ts';

const HOUR_MS = 3_600_000;

export async function takeBackup({ argument, options, print }: CommandContext): Promise<ExitCode> {
  const retention = options.keep === undefined ? undefined : parseRetention(options.keep);
  const signal = stopSignal();
  const link = await openLink(options, signal);
  const repository = await openRepository(await repositoryOptionsOf(argument, options), { create: true });
  const schedule = { seal_ms: options['seal-every-ms'], full_ms: options['full-every-hours'] * HOUR_MS };
  const shared = { link, repository, signal, report: print, pace: new Pace(link, options['copy-percent']) };
  await backUp({
    ...shared,
    retention,
    sql: (chain, parent) => new PostgresCapture(shared, chain, parent),
    hold_ms: options['max-pause-ms'],
    follow: options.follow ? schedule : undefined,
  });
  return ExitCode.ok;
}
