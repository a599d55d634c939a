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
} as const satisfies Record<string, OptionSpec>;
