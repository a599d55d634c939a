/** `folkmoot backup list`: the spans of time that can be restored. */
import { megabytes } from '../../backup/progress.ts';
import type { Repository, SealRef } from '../../backup/repository/types.ts';
import { chainsOf } from '../../backup/verify.ts';
import { count } from '../../base/count.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { left, right, table } from '../table.ts';

export async function listBackups({ options, print, warn }: CommandContext, repository: Repository): Promise<ExitCode> {
  const backups: { name: string; stored_bytes: number; seals: string[] }[] = [];
  const rows: string[][] = [];
  for await (const [name, seals] of chainsOf(repository, warn)) {
    const stored_bytes = await repository.storedBytes(name);
    if (options.json) backups.push({ name, stored_bytes, seals: seals.map(timeOf) });
    rows.push([name, timeOf(seals[0]), timeOf(seals.at(-1)), count(seals.length), megabytes(stored_bytes)]);
  }
  const columns = [left('backup'), left('from'), left('to'), right('restore points'), right('size')];
  if (options.json) print(JSON.stringify({ encrypted: repository.isEncrypted, backups }));
  else for (const line of table(columns, rows)) print(line);
  return ExitCode.ok;
}

function timeOf(seal: SealRef | undefined): string {
  return seal === undefined ? '' : new Date(seal.time_ms).toISOString();
}
