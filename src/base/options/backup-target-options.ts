/** How the target of backups is reached and opened. */
import type { OptionSpec } from './option-spec.ts';

const TEXT = {
  group: 'Command',
  type: 'string',
  default: undefined,
  commands: ['backup', 'restore', 'start', 'up'],
  reloadable: false,
} as const;

const STANDBY_TEXT = { ...TEXT, commands: ['start', 'up'] } as const;

export const TARGET_OPTIONS = {
  's3-endpoint': {
    ...TEXT,
    placeholder: 'URL',
    description: 'The URL of the server for an s3:// target. It may have a path. There is no default.',
  },
  's3-region': { ...TEXT, default: 'us-east-1', placeholder: 'REGION', description: 'The region of the bucket.' },
  's3-access-key': { ...TEXT, placeholder: 'ID', description: 'The access key for the bucket.' },
  's3-secret-key': {
    ...TEXT,
    placeholder: 'SECRET',
    description:
      'The secret key for the bucket. Other users of the machine can see flags, so prefer FOLKMOOT_S3_SECRET_KEY.',
  },
  's3-session-token': {
    ...TEXT,
    placeholder: 'TOKEN',
    description: 'The session token that comes with temporary S3 keys. Prefer FOLKMOOT_S3_SESSION_TOKEN to the flag.',
  },
  's3-credentials-file': {
    ...TEXT,
    placeholder: 'FILE',
    description:
      'A credentials file of AWS with the keys for the bucket, in the profile "default" or in its only one. Changes take effect at once.',
  },
  's3-credentials-command': {
    ...TEXT,
    placeholder: 'COMMAND',
    description:
      'A shell command that prints the keys for the bucket in the format of credential_process of AWS. It runs again before they expire.',
  },
  's3-web-identity-token-file': {
    ...TEXT,
    placeholder: 'FILE',
    description:
      'A file with a token, as Kubernetes provides it, that is exchanged for temporary keys. It needs --s3-role-arn and --s3-sts-endpoint.',
  },
  's3-role-arn': {
    ...TEXT,
    placeholder: 'ARN',
    description: 'The role that is assumed with the web identity token.',
  },
  's3-sts-endpoint': {
    ...TEXT,
    placeholder: 'URL',
    description: 'The URL of the server that exchanges the web identity token for keys. There is no default.',
  },
  's3-virtual-hosted': {
    ...TEXT,
    type: 'boolean',
    default: false,
    placeholder: '',
    description: 'Address the bucket as BUCKET.HOST instead of HOST/BUCKET.',
  },
  's3-encryption': {
    ...TEXT,
    placeholder: 'METHOD',
    description:
      'The encryption that the server is asked for with each file: AES256, aws:kms, aws:kms:dsse or none. Without it, the default of the bucket applies.',
  },
  's3-kms-key': {
    ...TEXT,
    placeholder: 'KEY',
    description: 'The id, alias or ARN of the key for --s3-encryption=aws:kms.',
  },
  passphrase: {
    ...TEXT,
    placeholder: 'TEXT',
    description:
      'The passphrase that encrypts a new backup target, or opens an encrypted one. Prefer FOLKMOOT_PASSPHRASE or --passphrase-file to the flag.',
  },
  'passphrase-file': { ...TEXT, placeholder: 'FILE', description: 'A file whose first line is the passphrase.' },
  'standby-s3-endpoint': {
    ...STANDBY_TEXT,
    placeholder: 'URL',
    description: 'The URL of the server for the s3:// target that a standby follows. The default is --s3-endpoint.',
  },
  'standby-s3-region': {
    ...STANDBY_TEXT,
    placeholder: 'REGION',
    description: 'The region of the bucket that a standby follows. The default is --s3-region.',
  },
  'standby-s3-credentials-file': {
    ...STANDBY_TEXT,
    placeholder: 'FILE',
    description:
      'A credentials file for the bucket that a standby follows. The default is the keys that the --s3 options give.',
  },
  'standby-s3-credentials-command': {
    ...STANDBY_TEXT,
    placeholder: 'COMMAND',
    description: 'As --s3-credentials-command, for the bucket that a standby follows.',
  },
  'standby-s3-encryption': {
    ...STANDBY_TEXT,
    placeholder: 'METHOD',
    description:
      'The encryption for the small files that a standby writes to the bucket that it follows. The default is --s3-encryption.',
  },
  'standby-s3-kms-key': {
    ...STANDBY_TEXT,
    placeholder: 'KEY',
    description:
      'The KMS key for the bucket that a standby follows. The default is --s3-kms-key, unless --standby-s3-encryption is set.',
  },
} as const satisfies Record<string, OptionSpec>;
