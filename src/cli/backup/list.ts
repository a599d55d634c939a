/** `folkmoot backup list`: the spans of time that can be restored. */
import { megabytes } from '../../backup/progress.ts';
import { inBatches } from '../../backup/repository/target.ts';
import type { Repository } from '../../backup/repository/types.ts';
import { chainsOf } from '../../backup/verify.ts';
import { count } from '../../base/count.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { left, right, table } from '../table.ts';

export async function listBackups({ options, print, warn }: CommandContext, repository: Repository): Promise<ExitCode> {
  const backups = await inBatches([...(await chainsOf(repository, warn))], async ([name, seals]) => ({
    name,
    stored_bytes: await repository.storedBytes(name),
    seals: seals.map(({ time_ms }) => new Date(time_ms).toISOString()),
  }));
  const columns = [left('backup'), left('from'), left('to'), right('restore points'), right('size')];
  const rows = backups.map(({ name, seals, stored_bytes }) => [
    name,
    seals[0] ?? '',
    seals.at(-1) ?? '',
    count(seals.length),
    megabytes(stored_bytes),
  ]);
  print(
    options.json ? JSON.stringify({ encrypted: repository.isEncrypted, backups }) : table(columns, rows).join('\n'),
  );
  return ExitCode.ok;
}
