/** Which repository a command line means. */
import { resolve } from 'node:path';
import { openTarget } from '../../backup/repository/repository.ts';
import type { RepositoryOptions, S3Access } from '../../backup/repository/types.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import type { Schedule, TargetName } from '../../cluster/backup/schedules.ts';
import { findPassword } from '../password.ts';

export function repositoryOptionsOf(target: string, options: OptionValues): Promise<RepositoryOptions> {
  return withServer(target, options, {});
}

/** Of the target that a standby follows, which may be on another server than that of its own backups. */
export function standbyRepositoryOptionsOf(target: string, options: OptionValues): Promise<RepositoryOptions> {
  return withServer(target, options, {
    endpoint: options['standby-s3-endpoint'],
    region: options['standby-s3-region'],
    credentialsFile: options['standby-s3-credentials-file'],
  });
}

async function withServer(
  target: string,
  options: OptionValues,
  other: Partial<Record<'endpoint' | 'region' | 'credentialsFile', string | undefined>>,
): Promise<RepositoryOptions> {
  const endpoint = other.endpoint || options['s3-endpoint'];
  const region = other.region || options['s3-region'];
  const access = other.credentialsFile ? { credentialsFile: other.credentialsFile } : accessOf(options);
  const s3 =
    endpoint && access ? { endpoint, region, isVirtualHosted: options['s3-virtual-hosted'], ...access } : undefined;
  return { target, s3, passphrase: await passphraseOf(options) };
}

function accessOf(options: OptionValues): S3Access | undefined {
  const { 's3-access-key': accessKey, 's3-secret-key': secretKey, 's3-credentials-file': credentialsFile } = options;
  const { 's3-web-identity-token-file': tokenFile, 's3-role-arn': roleArn, 's3-sts-endpoint': stsEndpoint } = options;
  if ([accessKey, credentialsFile, tokenFile].filter(Boolean).length > 1) {
    const cure = 'Set only one of --s3-access-key, --s3-credentials-file and --s3-web-identity-token-file.';
    throw new FolkmootError('OPTION_INVALID', 'the keys for the bucket are given in more than one way', cure);
  }
  if (tokenFile && roleArn && stsEndpoint) return { tokenFile, roleArn, stsEndpoint };
  if (tokenFile || roleArn || stsEndpoint) {
    const cure = 'Set all of --s3-web-identity-token-file, --s3-role-arn and --s3-sts-endpoint. None has a default.';
    throw new FolkmootError('OPTION_INVALID', 'the web identity is incomplete', cure);
  }
  if (credentialsFile) return { credentialsFile };
  return accessKey && secretKey ? { accessKey, secretKey, sessionToken: options['s3-session-token'] } : undefined;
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
