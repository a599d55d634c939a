/** From the command line of `folkmoot backup TARGET` to a backup. */
import { type BackupOptions, backUp } from '../../backup/backup.ts';
import { Pace } from '../../backup/pace.ts';
import { openRepository } from '../../backup/repository/repository.ts';
import { parseRetention } from '../../backup/repository/retention.ts';
import type { RetentionRule } from '../../backup/repository/types.ts';
import { askHistory } from '../../backup/schedule-notes.ts';
import { PostgresCapture } from '../../backup/sql/groups.ts';
import type { OptionValues } from '../../base/options.ts';
import { HANDOVER_MS } from '../../console-api/full-backups.ts';
import { adminClient } from '../admin-host.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { openLink, stopSignal } from './link.ts';
import { repositoryOptionsOf, targetNameOf } from './target.ts';

export async function takeBackup({ argument, options, print }: CommandContext): Promise<ExitCode> {
  const retention = retentionOf(options);
  const signal = stopSignal();
  const link = await openLink(options, signal);
  const name = targetNameOf(argument, options['s3-endpoint']);
  const repository = await openRepository(await repositoryOptionsOf(argument, options), {
    create: true,
    // A new chain would make the target of a continuous backup look whole again.
    history: () => askHistory(link, name),
  });
  await backUp({
    ...backupOptionsOf(options, { link, repository, signal, report: (line) => print(line) }),
    retention,
    targetName: name,
  });
  return ExitCode.ok;
}

export function retentionOf({ keep }: OptionValues): RetentionRule | undefined {
  return keep === undefined ? undefined : parseRetention(keep);
}

export function backupOptionsOf(
  options: OptionValues,
  parts: Pick<BackupOptions, 'link' | 'repository' | 'signal' | 'report'>,
): BackupOptions {
  const shared = { ...parts, pace: new Pace(parts.link, options['copy-percent']) };
  return {
    ...shared,
    sql: (chain, parent) => new PostgresCapture(shared, chain, parent),
    hold_ms_max: options['max-pause-ms'] || undefined,
  };
}

export async function askForBackup({ options, print }: CommandContext): Promise<ExitCode> {
  const client = adminClient({ ...options, 'timeout-ms': options['timeout-ms'] + HANDOVER_MS });
  const { node } = (await client.call('POST', '/api/full-backup', {})) as { node: string };
  print(`${node} begins a full backup; "folkmoot backup status" names it when it is complete`);
  return ExitCode.ok;
}
