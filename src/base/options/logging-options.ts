/** What a node writes about itself. */
import { CLIENT, LOCAL, type OptionSpec } from './option-spec.ts';

export const LOGGING_OPTIONS = {
  'log-level': {
    group: 'Logging',
    type: 'choice',
    default: 'info',
    choices: ['debug', 'info', 'warn', 'error', 'silent'],
    placeholder: 'LEVEL',
    description: 'Minimum level logged to stderr. Nodes of `up` default to `warn`.',
    commands: ['demo', 'verify', ...LOCAL, ...CLIENT],
    reloadable: true,
  },
  'log-format': {
    group: 'Logging',
    type: 'choice',
    default: 'text',
    choices: ['text', 'json'],
    placeholder: 'FORMAT',
    description: 'Plain text, or one JSON object per line.',
    commands: LOCAL,
    reloadable: false,
  },
  'slow-cql-ms': {
    group: 'Logging',
    type: 'integer',
    default: 500,
    min: 0,
    max: 3_600_000,
    placeholder: 'MS',
    description: 'Log CQL statements that take this long, without their values. 0 disables it.',
    commands: LOCAL,
    reloadable: false,
  },
  'audit-log': {
    group: 'Logging',
    type: 'string',
    default: undefined,
    placeholder: 'FILE',
    description: 'Append logins and changes of users, schemas and the cluster to this file, as JSON lines.',
    commands: LOCAL,
    reloadable: false,
  },
} as const satisfies Record<string, OptionSpec>;
