/** Options of `up` alone. */
import type { OptionSpec } from './option-spec.ts';

export const UP_OPTIONS = {
  'free-ports': {
    group: 'Ports',
    type: 'boolean',
    default: false,
    placeholder: '',
    description:
      'Choose loopback addresses and ports that nothing uses, so that several clusters can run at once. A port that you name is kept. With a program behind `--`, this is always so.',
    commands: ['up'],
    reloadable: false,
    flagOnly: true,
  },
} as const satisfies Record<string, OptionSpec>;
