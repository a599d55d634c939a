/** The follower, as the child of the node that leads a standby's metadata. */

import { once } from 'node:events';
import { setTimeout as pause } from 'node:timers/promises';
import type { Report } from '../../backup/progress.ts';
import { openRepository } from '../../backup/repository/repository.ts';
import type { ReadObserver } from '../../backup/repository/types.ts';
import { failureOf } from '../../backup/schedule-notes.ts';
import { PostgresFollower } from '../../backup/sql/follower.ts';
import { PostgresRole } from '../../backup/sql/role.ts';
import { Follower, type Source } from '../../backup/standby/follower.ts';
import { StandbyLink } from '../../backup/standby/standby-link.ts';
import { TargetFeed } from '../../backup/standby/target-feed.ts';
import { describeError, FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import { tellNode } from '../backup/child-messages.ts';
import { openLink, stopSignal } from '../backup/link.ts';
import { standbyRepositoryOptionsOf } from '../backup/target.ts';
import { ExitCode } from '../command.ts';
import { followedTarget, settingsOf } from './standby-target.ts';

/** The node sends its options, with its own admin port as the host. */
export async function runFollower(target: string): Promise<ExitCode> {
  if (process.send === undefined)
    throw new FolkmootError('OPTION_INVALID', '--supervised without an IPC channel', 'Leave it out.');
  const [options] = (await once(process, 'message')) as [OptionValues];
  try {
    await follow(target, options);
    return ExitCode.ok;
  } catch (error) {
    await tellNode({ type: 'failed', failure: failureOf(error) });
    throw error;
  }
}

async function follow(target: string, options: OptionValues): Promise<void> {
  const signal = stopSignal();
  const link = await openLink(options, signal);
  const report: Report = (line, kind) =>
    void tellNode({ type: 'log', level: kind === 'routine' ? 'debug' : kind === 'warning' ? 'warn' : 'info', line });
  const open = async (reads: ReadObserver): Promise<Source> => {
    const { s3, ...others } = await standbyRepositoryOptionsOf(target, options);
    const repository = await openRepository({ ...others, s3: s3 && { ...s3, reads } }).catch(explainEmpty);
    const feed = new TargetFeed(repository);
    const get: typeof feed.get = async (object) => {
      const piece = await feed.get(object);
      reads.succeeded(object.name);
      return piece;
    };
    return { feed, sql: new PostgresFollower({ link, repository: { ...repository, get }, report, signal }) };
  };
  const standby = new StandbyLink(link, new PostgresRole({ link, report, signal }));
  const follows = (record: StandbyRecord): boolean => followedTarget(record, options) === target;
  const sleep = (delay_ms: number): Promise<void> => pause(delay_ms, undefined, { signal }).catch(() => undefined);
  const follower = new Follower({ ...settingsOf(target, options), standby, open, follows, sleep, report, signal });
  // It holds nothing that would have to be given back, so a request to a silent target is not waited for.
  await Promise.race([follower.run(), once(signal, 'abort')]);
}

/** The primary may be about to write its first backup. */
function explainEmpty(error: unknown): never {
  const { code, text } = describeError(error);
  if (code !== 'NOT_FOUND') throw error;
  throw new FolkmootError(
    'UNAVAILABLE',
    text,
    'Check that this is the --backup-to of the primary, and that its backup runs.',
  );
}
