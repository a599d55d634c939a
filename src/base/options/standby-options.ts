/** A standby cluster, and `folkmoot standby`. */
import type { OptionSpec } from './option-spec.ts';

const NODE = { group: 'Cluster', commands: ['start', 'up'], reloadable: false } as const;
const COMMAND = { group: 'Command', commands: ['standby'], reloadable: false, flagOnly: true } as const;
const TEXT = { type: 'string', default: undefined } as const;

export const STANDBY_OPTIONS = {
  'standby-of': {
    ...NODE,
    ...TEXT,
    placeholder: 'TARGET',
    description:
      'Form the cluster as a standby that follows this S3 bucket or folder, the --backup-to of its primary. Give all nodes the same target. The option never changes the role of a cluster that exists; `folkmoot standby` does that.',
  },
  'standby-delay-ms': {
    ...NODE,
    type: 'integer',
    default: 0,
    min: 0,
    max: 30 * 86_400_000,
    placeholder: 'MS',
    description:
      'Keep a standby this far behind its primary, so that a mistake there can be noticed before it arrives.',
  },
  'demote-when-replaced': {
    ...NODE,
    type: 'boolean',
    default: true,
    placeholder: '',
    description:
      'Refuse writes at all doors once the backup of this cluster finds that a standby was promoted in its place. With `--demote-when-replaced=false` on all its nodes, the cluster goes on taking writes that the new primary never gets.',
  },
  'restore-point': {
    ...COMMAND,
    type: 'choice',
    choices: ['auto', 'newest', 'applied'],
    default: 'auto',
    placeholder: 'WHICH',
    description:
      'With `standby promote`: `newest` first applies what is left in the target, and `applied` does not. `auto` is `newest`. A standby with a delay needs one of the two, except with `--keep-primary`, where `auto` is `applied`.',
  },
  'all-or-nothing': {
    ...COMMAND,
    type: 'boolean',
    default: false,
    placeholder: '',
    description:
      'With `standby promote`: wait for a minute, and not only for seconds, for a target that cannot be read. After that the cluster stays a standby, and the command exits with 1.',
  },
  'without-target': {
    ...COMMAND,
    type: 'boolean',
    default: false,
    placeholder: '',
    description:
      'With `standby promote`: open the cluster even if the target cannot be read. The restore points that the standby has not applied are then lost to it.',
  },
  'keep-primary': {
    ...COMMAND,
    type: 'boolean',
    default: false,
    placeholder: '',
    description:
      'With `standby promote`: make an independent copy, as for a drill. The primary is not told, and its backup goes on.',
  },
  primary: {
    ...COMMAND,
    ...TEXT,
    placeholder: 'HOST',
    description: 'With `standby switch`: a node of the primary, as HOST or HOST:ADMIN-PORT.',
  },
  'primary-ca': {
    ...COMMAND,
    ...TEXT,
    placeholder: 'FILE',
    description: 'With `standby switch`: the CA certificate of the primary, if it is not that of --ca.',
  },
} as const satisfies Record<string, OptionSpec>;
