/** What `folkmoot backup` and `restore` are to do. */
import type { OptionSpec } from './option-spec.ts';

const BACKUP = { group: 'Command', commands: ['backup', 'start', 'up'], reloadable: false } as const;
const RESTORE = { group: 'Command', commands: ['restore'], reloadable: false, flagOnly: true } as const;
const TEXT = { type: 'string', default: undefined } as const;

export const BACKUP_OPTIONS = {
  'backup-to': {
    ...BACKUP,
    ...TEXT,
    commands: ['start', 'up'],
    placeholder: 'TARGET',
    description:
      'Back up the cluster continuously to this S3 bucket or shared folder. Give all nodes the same target; one node at a time runs the backup.',
  },
  'seal-every-ms': {
    ...BACKUP,
    alias: 'restore-point-every-ms',
    type: 'integer',
    default: 10_000,
    min: 100,
    max: 3_600_000,
    placeholder: 'MS',
    description:
      'How often a continuous backup (--follow or --backup-to) creates a restore point. --restore-point-every-ms is the same option.',
  },
  'full-every-hours': {
    ...BACKUP,
    type: 'integer',
    default: 24,
    min: 1,
    max: 336,
    placeholder: 'HOURS',
    description: 'How often a continuous backup (--follow or --backup-to) takes a new full backup.',
  },
  'max-pause-ms': {
    ...BACKUP,
    type: 'integer',
    default: 0,
    min: 0,
    max: 5_000,
    placeholder: 'MS',
    description:
      'The longest time that creating a restore point may pause writes. The backup first allows 15 ms, and raises that as needed up to this maximum. With 0, the maximum is six round trips between the nodes or 100 ms, whichever is more.',
  },
  'copy-percent': {
    ...BACKUP,
    type: 'integer',
    default: 10,
    min: 1,
    max: 100,
    placeholder: 'PERCENT',
    description:
      'While a node is busy with clients, a full backup copies from it for only this share of the time. 100 turns the throttling off.',
  },
  keep: {
    ...BACKUP,
    ...TEXT,
    placeholder: 'RULE',
    description:
      'Which backups to keep, such as within=3d,last=2,daily=7,weekly=4,monthly=12. `within` defaults to one day. Without this option all complete backups are kept, and only the leftovers of failed attempts are deleted.',
  },
  restore: {
    ...BACKUP,
    commands: ['backup'],
    flagOnly: true,
    type: 'boolean',
    default: false,
    placeholder: '',
    description:
      'With `backup verify`: also restore the backup into a temporary node on this machine, and compare the data. --time and --scratch apply to that restore.',
  },
  time: {
    ...RESTORE,
    commands: ['restore', 'backup'],
    ...TEXT,
    placeholder: 'TIME',
    description:
      'The time to restore to, such as 2026-03-01T14:30:00Z. The last restore point at or before that time is used. With --database, the restore has every commit up to that instant.',
  },
  keyspace: { ...RESTORE, ...TEXT, placeholder: 'NAME', description: 'Restore only this CQL keyspace.' },
  database: { ...RESTORE, ...TEXT, placeholder: 'NAME', description: 'Restore only this SQL database.' },
  as: { ...RESTORE, ...TEXT, placeholder: 'NAME', description: 'Restore the keyspace or database under this name.' },
  keys: {
    ...RESTORE,
    ...TEXT,
    placeholder: 'PATTERN',
    description: 'Restore only the Redis keys that match this pattern, written as for the KEYS command.',
  },
  'from-db': {
    ...RESTORE,
    ...TEXT,
    placeholder: 'NUMBER',
    description:
      'With --keys: the Redis database to take the keys from, or "all". Without this option all databases are searched, but --replace is refused if keys match in more than one.',
  },
  'to-db': {
    ...RESTORE,
    ...TEXT,
    placeholder: 'NUMBER',
    description:
      'With --from-db: the Redis database to put the keys into. The default is the database that they came from.',
  },
  'dry-run': {
    ...RESTORE,
    commands: ['restore', 'recover', 'remove', 'drain', 'replication-factor', 'standby'],
    type: 'boolean',
    default: false,
    placeholder: '',
    description: 'Show what would be restored, moved, given up or lost, and change nothing.',
  },
  'without-sql': {
    ...RESTORE,
    type: 'boolean',
    default: false,
    placeholder: '',
    description: 'Restore everything except the SQL data, for example into a cluster without PostgreSQL.',
  },
  replace: {
    ...RESTORE,
    type: 'boolean',
    default: false,
    placeholder: '',
    description: 'With --keys: overwrite keys that exist.',
  },
  scratch: {
    ...RESTORE,
    commands: ['restore', 'backup'],
    ...TEXT,
    placeholder: 'DIR',
    description:
      'The directory to unpack the backup in, for a restore of a part or of a backup of release 0.5 or older. It is kept if the restore is interrupted. The default is a temporary directory.',
  },
} as const satisfies Record<string, OptionSpec>;
