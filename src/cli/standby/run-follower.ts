/** The follower, as the child of the node that leads a standby's metadata. */
import { PostgresFollower } from '../../backup/sql/follower.ts';
import { PostgresRole } from '../../backup/sql/role.ts';
import { setTimeout as pause } from 'node:timers/promises';
import type { Report } from '../../backup/progress.ts';
import { openRepository } from '../../backup/repository/repository.ts';
import { Follower, type Source } from '../../backup/standby/follower.ts';
import { StandbyLink } from '../../backup/standby/standby-link.ts';
import { TargetFeed } from '../../backup/standby/target-feed.ts';
import { describeError, FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import type { FollowerNote } from '../../cluster/standby/standby-health.ts';
import { tellNode } from '../backup/child-messages.ts';
import { openLink, stopSignal } from '../backup/link.ts';
import { standbyRepositoryOptionsOf, targetNameOf } from '../backup/target.ts';
import { followedTarget } from './standby-target.ts';

export function settingsOf(target: string, options: OptionValues): Pick<FollowerNote, 'target' | 'delay_ms' | 'backupTo'> {
  const own = options['backup-to'];
  return { target, delay_ms: options['standby-delay-ms'], backupTo: own === undefined ? null : targetNameOf(own).target };
}

/** `options`: those of the node, with its admin port as the host. */
export async function runFollower(target: string, options: OptionValues): Promise<void> {
  const signal = stopSignal();
  const link = await openLink(options, signal);
  const report: Report = (line, kind) =>
    void tellNode({ type: 'log', level: kind === 'routine' ? 'debug' : kind === 'warning' ? 'warn' : 'info', line });
  const open = async (): Promise<Source> => {
    const repository = await openRepository(await standbyRepositoryOptionsOf(target, options)).catch(explainEmpty);
    return { feed: new TargetFeed(repository), sql: new PostgresFollower({ link, repository, report, signal }) };
  };
  const standby = new StandbyLink(link, new PostgresRole({ link, report, signal }));
  const follows = (record: StandbyRecord): boolean => followedTarget(record, options) === target;
  const sleep = (delay_ms: number): Promise<void> => pause(delay_ms, undefined, { signal }).catch(() => undefined);
  await new Follower({ ...settingsOf(target, options), standby, open, follows, sleep, report, signal }).run();
}

/** The primary may be about to write its first backup. */
function explainEmpty(error: unknown): never {
  const { code, text } = describeError(error);
  if (code !== 'NOT_FOUND') throw error;
  throw new FolkmootError('UNAVAILABLE', text, 'Check that this is the --backup-to of the primary, and that its backup runs.');
}
