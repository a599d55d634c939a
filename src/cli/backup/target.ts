/** Which repository a command line means. */
import { resolve } from 'node:path';
import { openTarget } from '../../backup/repository/repository.ts';
import type { RepositoryOptions } from '../../backup/repository/types.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import type { Schedule, TargetName } from '../../cluster/backup/schedules.ts';
import { findPassword } from '../password.ts';

export async function repositoryOptionsOf(target: string, options: OptionValues): Promise<RepositoryOptions> {
  const { 's3-endpoint': endpoint, 's3-access-key': accessKey, 's3-secret-key': secretKey } = options;
  const s3 =
    endpoint && accessKey && secretKey
      ? {
          endpoint,
          region: options['s3-region'],
          accessKey,
          secretKey,
          sessionToken: options['s3-session-token'],
          isVirtualHosted: options['s3-virtual-hosted'],
        }
      : undefined;
  return { target, s3, passphrase: await passphraseOf(options) };
}

/** The same for all ways to write one target. */
export function targetNameOf(target: string, endpoint = ''): TargetName {
  if (!target.startsWith('s3://')) return { target: resolve(target), endpoint: '' };
  const parts = target.slice('s3://'.length).split('/').filter(Boolean);
  return { target: `s3://${parts.join('/')}`, endpoint: URL.canParse(endpoint) ? new URL(endpoint).origin : '' };
}

/** Rejects with OPTION_INVALID for what is no target, so that the cluster never records a URL with a password in it. */
export async function scheduleOf(
  repository: RepositoryOptions,
  options: OptionValues,
  runBy: Schedule['runBy'],
): Promise<Schedule> {
  await openTarget(repository);
  return {
    ...targetNameOf(repository.target, repository.s3?.endpoint),
    runBy,
    every_ms: options['seal-every-ms'],
    fullEvery_ms: options['full-every-hours'] * 3_600_000,
  };
}

async function passphraseOf({ passphrase: given, 'passphrase-file': file }: OptionValues): Promise<string | undefined> {
  if (given === undefined && file === undefined) return undefined;
  const passphrase = await findPassword({ given, file, fileOption: 'passphrase-file', question: null });
  if (passphrase !== '') return passphrase;
  throw new FolkmootError('OPTION_INVALID', 'the passphrase is empty', 'Put it on the first line of its file.');
}
