/** `folkmoot backup status`: how much would be lost now, as the target shows it or else as the cluster has been told. */
import type { Repository } from '../../backup/repository/types.ts';
import { count } from '../../base/count.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import type { LastSeal } from '../../cluster/backup/records.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { openLink } from './link.ts';

export async function showStatus({ options, print }: CommandContext, repository?: Repository): Promise<ExitCode> {
  const { chain, time_ms } = await (repository?.findSeal() ?? askCluster(options));
  const time = new Date(time_ms).toISOString();
  const age_s = Math.max(0, Math.round((Date.now() - time_ms) / 1_000));
  print(
    options.json
      ? JSON.stringify({ backup: chain, time, age_s })
      : `last seal ${time}, ${count(age_s)} s ago, in backup ${chain}`,
  );
  return ExitCode.ok;
}

async function askCluster(options: OptionValues): Promise<LastSeal> {
  const { result } = await (await openLink(options)).ask<LastSeal | null>('last-seal', null);
  if (result !== null) return result;
  throw new FolkmootError('NOT_FOUND', 'this cluster has never been backed up', 'Run folkmoot backup TARGET.');
}
