/** `folkmoot pg upgrade`: asks for a newer major version of PostgreSQL and waits for the outcome. */
import { setTimeout as pause } from 'node:timers/promises';
import type { AdminClient } from '../admin/admin-client.ts';
import { FolkmootError } from '../base/errors.ts';
import { type CommandContext, ExitCode } from './command.ts';
import { chosenGroup } from './pg-groups.ts';
import { requestPlanned } from './pg-planned.ts';

const LOOK_MS = 250;

export async function upgrade(
  client: AdminClient,
  [word = '']: readonly string[],
  context: CommandContext,
): Promise<ExitCode> {
  const { options, print } = context;
  if (!/^[1-9]\d{0,2}$/.test(word)) {
    throw new FolkmootError('OPTION_INVALID', `"${word}" is not a major version`, 'Write folkmoot pg upgrade 18.');
  }
  const version = Number(word);
  const body = { version, group: options.group };
  const { epoch } = await requestPlanned<{ epoch: number }>(client, 'upgrade', body, context);
  print(
    `upgrading to PostgreSQL ${version}; SQL is unavailable until that is done, even if this command is interrupted`,
  );
  for (;;) {
    await pause(LOOK_MS);
    const group = chosenGroup(await client.formedStatus(), options.group);
    if (group.epoch < epoch || group.availability !== 'serving') continue;
    if (group.version === version) break;
    const reason = group.upgrade?.problem || 'the server that was being upgraded was lost';
    throw new FolkmootError(
      'CONFLICT',
      `nothing was upgraded: ${reason}`,
      'The old version serves again. Fix the cause and retry.',
    );
  }
  print(`PostgreSQL ${version} is serving; run ANALYZE in each database`);
  return ExitCode.ok;
}
