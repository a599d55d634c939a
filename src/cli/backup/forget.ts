/** `folkmoot backup forget TARGET`: the cluster expects nothing of that target any more. The target is not touched. */
import { describeError, FolkmootError } from '../../base/errors.ts';
import { METADATA_TABLET } from '../../cluster/metadata/metadata.ts';
import { type CommandContext, ExitCode } from '../command.ts';
import { openLink } from './link.ts';
import { askHealth } from './status.ts';
import { targetNameOf } from './target.ts';

export async function forgetTarget({ options, print }: CommandContext, given: string): Promise<ExitCode> {
  const link = await openLink(options);
  const { schedules } = (await askHealth(link)).health;
  const { target, endpoint } = targetNameOf(given, options['s3-endpoint']);
  const named = schedules.filter((each) => each.target === target);
  const [schedule, second] =
    named.length > 1 && endpoint !== '' ? named.filter((each) => each.endpoint === endpoint) : named;
  const known = schedules.map((each) => `${each.target}${each.endpoint && ` at ${each.endpoint}`}`).join(', ');
  if (schedule === undefined)
    throw new FolkmootError(
      'NOT_FOUND',
      `this node knows of no continuous backup to ${target}`,
      `It knows of ${known || 'none'}.`,
    );
  if (second !== undefined)
    throw new FolkmootError(
      'BAD_REQUEST',
      `${target} means more than one bucket`,
      `Choose with --s3-endpoint among ${known}.`,
    );
  await link.ask('schedule-forget', schedule, { leaderOf: METADATA_TABLET }).catch((cause: unknown) => {
    if (describeError(cause).code !== 'BAD_REQUEST') throw cause;
    const text = 'the node that leads the metadata runs a release that cannot forget a target';
    throw new FolkmootError('WRONG_VERSION', text, 'Upgrade it first.', { cause });
  });
  print(`the cluster has forgotten the backup to ${target}; nothing was deleted there`);
  print('a backup that still runs to this target is watched again, and begins anew if the target is empty');
  return ExitCode.ok;
}
