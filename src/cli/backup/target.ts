/** Which repository a command line means. */
import { resolve } from 'node:path';
import { openTarget } from '../../backup/repository/repository.ts';
import { endpointOf } from '../../backup/repository/s3-route.ts';
import type { RepositoryOptions, S3Access, S3Encryption } from '../../backup/repository/types.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { OptionValues } from '../../base/options.ts';
import type { Schedule, TargetName } from '../../cluster/backup/schedules.ts';
import { findPassword } from '../password.ts';
import { tellNode } from './child-messages.ts';

const ENCRYPTIONS = ['none', 'AES256', 'aws:kms', 'aws:kms:dsse'];

type OtherServer = Partial<
  Record<'endpoint' | 'region' | 'credentialsFile' | 'credentialsCommand' | 'encryption' | 'kmsKey', string | undefined>
>;

export function repositoryOptionsOf(target: string, options: OptionValues): Promise<RepositoryOptions> {
  return withServer(target, options, {});
}

/** Of the target that a standby follows, which may be on another server than that of its own backups. */
export function standbyRepositoryOptionsOf(target: string, options: OptionValues): Promise<RepositoryOptions> {
  return withServer(target, options, {
    endpoint: options['standby-s3-endpoint'],
    region: options['standby-s3-region'],
    credentialsFile: options['standby-s3-credentials-file'],
    credentialsCommand: options['standby-s3-credentials-command'],
    encryption: options['standby-s3-encryption'],
    kmsKey: options['standby-s3-kms-key'],
  });
}

async function withServer(target: string, options: OptionValues, other: OtherServer): Promise<RepositoryOptions> {
  const endpoint = other.endpoint || options['s3-endpoint'];
  const region = other.region || options['s3-region'];
  const access = otherAccessOf(other) ?? accessOf(options);
  const encryption = other.encryption
    ? encryptionOf('--standby-s3', other.encryption, other.kmsKey)
    : encryptionOf('--s3', options['s3-encryption'], other.kmsKey || options['s3-kms-key']);
  const onRepeat = (line: string): void => reportRepeat(line, options.supervised);
  const s3 =
    endpoint && access
      ? { endpoint, region, isVirtualHosted: options['s3-virtual-hosted'], encryption, onRepeat, ...access }
      : undefined;
  return { target, s3, passphrase: await passphraseOf(options) };
}

/** The child of a node writes to that node's log. */
function reportRepeat(line: string, isSupervised: boolean): void {
  if (isSupervised) void tellNode({ type: 'log', level: 'warn', line });
  else process.stderr.write(`folkmoot: warning: ${line}\n`);
}

function encryptionOf(prefix: string, given: string | undefined, kmsKey: string | undefined): S3Encryption | undefined {
  const method = given || 'none';
  if (!ENCRYPTIONS.includes(method))
    throw new FolkmootError(
      'OPTION_INVALID',
      `${prefix}-encryption is "${method}"`,
      `Write one of ${ENCRYPTIONS.join(', ')}.`,
    );
  if (kmsKey && !method.startsWith('aws:kms'))
    throw new FolkmootError(
      'OPTION_INVALID',
      'a KMS key is given, but no encryption by KMS',
      `Set ${prefix}-encryption=aws:kms.`,
    );
  return method === 'none' ? undefined : { method, kmsKey };
}

function otherAccessOf({ credentialsFile, credentialsCommand }: OtherServer): S3Access | undefined {
  if (credentialsFile && credentialsCommand)
    throw severalWays('--standby-s3-credentials-file and --standby-s3-credentials-command');
  if (credentialsFile) return { credentialsFile };
  return credentialsCommand ? { credentialsCommand } : undefined;
}

function severalWays(flags: string): FolkmootError {
  const text = 'the keys for the bucket are given in more than one way';
  return new FolkmootError('OPTION_INVALID', text, `Set only one of ${flags}.`);
}

function accessOf(options: OptionValues): S3Access | undefined {
  const { 's3-access-key': accessKey, 's3-secret-key': secretKey, 's3-credentials-file': credentialsFile } = options;
  const { 's3-web-identity-token-file': tokenFile, 's3-role-arn': roleArn, 's3-sts-endpoint': stsEndpoint } = options;
  const credentialsCommand = options['s3-credentials-command'];
  if ([accessKey, credentialsFile, credentialsCommand, tokenFile].filter(Boolean).length > 1)
    throw severalWays(
      '--s3-access-key, --s3-credentials-file, --s3-credentials-command and --s3-web-identity-token-file',
    );
  if (tokenFile && roleArn && stsEndpoint) return { tokenFile, roleArn, stsEndpoint };
  if (tokenFile || roleArn || stsEndpoint) {
    const cure = 'Set all of --s3-web-identity-token-file, --s3-role-arn and --s3-sts-endpoint. None has a default.';
    throw new FolkmootError('OPTION_INVALID', 'the web identity is incomplete', cure);
  }
  if (credentialsFile) return { credentialsFile };
  if (credentialsCommand) return { credentialsCommand };
  return accessKey && secretKey ? { accessKey, secretKey, sessionToken: options['s3-session-token'] } : undefined;
}

/** The same for all ways to write one target. */
export function targetNameOf(target: string, endpoint = ''): TargetName {
  if (!target.startsWith('s3://')) return { target: resolve(target), endpoint: '' };
  const parts = target.slice('s3://'.length).split('/').filter(Boolean);
  return { target: `s3://${parts.join('/')}`, endpoint: URL.canParse(endpoint) ? endpointOf(endpoint) : '' };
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
