/** How the target of backups is reached and opened. */
import type { OptionSpec } from './option-spec.ts';

const TEXT = {
  group: 'Command',
  type: 'string',
  default: undefined,
  commands: ['backup', 'restore', 'start'],
  reloadable: false,
} as const;

export const TARGET_OPTIONS = {
  's3-endpoint': { ...TEXT, placeholder: 'URL', description: 'The server of an s3:// target. There is no default.' },
  's3-region': { ...TEXT, default: 'us-east-1', placeholder: 'REGION', description: 'The region of the bucket.' },
  's3-access-key': { ...TEXT, placeholder: 'ID', description: 'The access key for the bucket.' },
  's3-secret-key': {
    ...TEXT,
    placeholder: 'SECRET',
    description: 'Its secret. Flags are visible to other users: prefer FOLKMOOT_S3_SECRET_KEY.',
  },
  's3-session-token': {
    ...TEXT,
    placeholder: 'TOKEN',
    description: 'With temporary keys. Prefer FOLKMOOT_S3_SESSION_TOKEN.',
  },
  's3-virtual-hosted': {
    ...TEXT,
    type: 'boolean',
    default: false,
    placeholder: '',
    description: 'Address the bucket as BUCKET.HOST instead of HOST/BUCKET.',
  },
  passphrase: {
    ...TEXT,
    placeholder: 'TEXT',
    description: 'Encrypts a new target, and opens an encrypted one. Prefer FOLKMOOT_PASSPHRASE or the file below.',
  },
  'passphrase-file': { ...TEXT, placeholder: 'FILE', description: 'A file whose first line is the passphrase.' },
} as const satisfies Record<string, OptionSpec>;
