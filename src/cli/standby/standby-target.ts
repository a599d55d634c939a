/** Which target a standby follows. */
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import type { StandbyRecord } from '../../cluster/catalog/standby-record.ts';
import type { FollowerNote } from '../../cluster/standby/standby-health.ts';
import { targetNameOf } from '../backup/target.ts';
import { refuseMistypedBucket } from '../backup/target-slips.ts';

/** As the catalog has it, which must never get a URL with a password in it. */
export function standbyTargetOf(given: string): string {
  refuseMistypedBucket(given);
  if (given !== '' && (!/^\w+:\//.test(given) || /^s3:\/\/\w[\w.-]*(\/|$)/.test(given)))
    return targetNameOf(given).target;
  throw new FolkmootError(
    'OPTION_INVALID',
    'the target of the standby is of no known kind',
    'Name a folder, or s3://BUCKET/PREFIX.',
  );
}

/** A node may know a folder by another path than the other region does. But a command has the last word. */
export function followedTarget({ target, isTargetNamed }: StandbyRecord, { 'standby-of': own }: OptionValues): string {
  return isTargetNamed || own === undefined ? target : standbyTargetOf(own);
}

export function settingsOf(
  target: string,
  options: OptionValues,
): Pick<FollowerNote, 'target' | 'delay_ms' | 'backupTo'> {
  const own = options['backup-to'];
  return {
    target,
    delay_ms: options['standby-delay-ms'],
    backupTo: own === undefined ? null : targetNameOf(own).target,
  };
}
