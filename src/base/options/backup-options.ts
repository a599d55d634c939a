/** What `folkmoot backup` and `restore` are to do. */
import type { OptionSpec } from './option-spec.ts';

const BACKUP = { group: 'Command', commands: ['backup', 'start'], reloadable: false } as const;
const RESTORE = { group: 'Command', commands: ['restore'], reloadable: false, flagOnly: true } as const;
const TEXT = { type: 'string', default: undefined } as const;

export const BACKUP_OPTIONS = {
  'backup-to': {
    ...BACKUP,
    ...TEXT,
    commands: ['start', 'up'],
    placeholder: 'TARGET',
    description:
      'Back the cluster up continuously to this bucket or shared folder. Give it to all nodes: one at a time does it.',
  },
  'seal-every-ms': {
    ...BACKUP,
    type: 'integer',
    default: 10_000,
    min: 100,
    max: 3_600_000,
    placeholder: 'MS',
    description: 'With --follow: interval between restore points (seals).',
  },
  'full-every-hours': {
    ...BACKUP,
    type: 'integer',
    default: 24,
    min: 1,
    max: 336,
    placeholder: 'HOURS',
    description: 'With --follow: interval between full backups.',
  },
  'max-pause-ms': {
    ...BACKUP,
    commands: ['backup', 'start', 'up'],
    type: 'integer',
    default: 0,
    min: 0,
    max: 5_000,
    placeholder: 'MS',
    description:
      'A ceiling for how long a restore point may pause writes. The limit in use begins at 15 ms and grows as needed; with 0, up to six round trips or 100 ms, whichever is more.',
  },
  'copy-percent': {
    ...BACKUP,
    type: 'integer',
    default: 10,
    min: 1,
    max: 100,
    placeholder: 'PERCENT',
    description: 'Throttle: the share of time that a full backup copies while a node is busy. 100 disables it.',
  },
  keep: {
    ...BACKUP,
    ...TEXT,
    placeholder: 'RULE',
    description:
      'Retention policy, such as within=3d,last=2,daily=7,weekly=4,monthly=12; within defaults to one day. Without it nothing is deleted.',
  },
  restore: {
    ...BACKUP,
    commands: ['backup'],
    flagOnly: true,
    type: 'boolean',
    default: false,
    placeholder: '',
    description:
      'With verify: also restore into a scratch node on this machine, and compare. Takes --time and --scratch.',
  },
  time: {
    ...RESTORE,
    commands: ['restore', 'backup'],
    ...TEXT,
    placeholder: 'TIME',
    description: 'Point in time to restore, such as 2026-03-01T14:30:00Z: the last seal up to then.',
  },
  keyspace: { ...RESTORE, ...TEXT, placeholder: 'NAME', description: 'Restore only this CQL keyspace.' },
  database: { ...RESTORE, ...TEXT, placeholder: 'NAME', description: 'Restore only this SQL database.' },
  as: { ...RESTORE, ...TEXT, placeholder: 'NAME', description: 'Restore it under this name.' },
  keys: {
    ...RESTORE,
    ...TEXT,
    placeholder: 'PATTERN',
    description: 'Restore only the Redis keys that match, as in KEYS.',
  },
  'from-db': {
    ...RESTORE,
    ...TEXT,
    placeholder: 'NUMBER',
    description:
      'With --keys: the Redis database to take them from, or "all". Without it all are searched, but --replace refuses keys of several.',
  },
  'to-db': {
    ...RESTORE,
    ...TEXT,
    placeholder: 'NUMBER',
    description: 'With --from-db: the Redis database to put them into, if it is another one.',
  },
  'dry-run': {
    ...RESTORE,
    commands: ['restore', 'recover', 'remove', 'drain', 'replication-factor'],
    type: 'boolean',
    default: false,
    placeholder: '',
    description: 'Show what would be restored, moved or given up, and change nothing.',
  },
  'without-sql': {
    ...RESTORE,
    type: 'boolean',
    default: false,
    placeholder: '',
    description: 'Restore everything but the SQL data, as into a cluster without PostgreSQL.',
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
    description: 'Directory to unpack the backup in, kept after an interruption. Default: a temporary one.',
  },
} as const satisfies Record<string, OptionSpec>;
