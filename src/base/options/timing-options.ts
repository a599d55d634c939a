/** Intervals and patience. */
import { LOCAL, type OptionSpec } from './option-spec.ts';

export const FLUSH_INTERVAL_MS = 10_000;
export const BUSY_FLUSH_INTERVAL_MS = 60_000;

export const TIMING_OPTIONS = {
  'heartbeat-interval-ms': {
    group: 'Timing',
    type: 'integer',
    default: 100,
    min: 10,
    max: 10_000,
    placeholder: 'MS',
    description: 'Interval between heartbeats of nodes.',
    commands: LOCAL,
    reloadable: false,
  },
  'support-duration-ms': {
    group: 'Timing',
    type: 'integer',
    default: 600,
    min: 100,
    max: 60_000,
    placeholder: 'MS',
    description:
      'Failure detection timeout and lease duration: the minimum time until a dead leader is replaced. At least three heartbeats.',
    commands: LOCAL,
    reloadable: false,
  },
  'tick-ms': {
    group: 'Timing',
    type: 'integer',
    default: 50,
    min: 5,
    max: 1_000,
    placeholder: 'MS',
    description: "Raft's unit of time.",
    commands: LOCAL,
    reloadable: false,
  },
  'election-ticks': {
    group: 'Timing',
    type: 'integer',
    default: 3,
    min: 2,
    max: 100,
    placeholder: 'N',
    description:
      'Election timeout in ticks, randomized up to twice this. The first election after --support-duration-ms begins sooner.',
    commands: LOCAL,
    reloadable: false,
  },
  'flush-interval-ms': {
    group: 'Timing',
    type: 'integer',
    default: FLUSH_INTERVAL_MS,
    min: 10,
    max: 60_000,
    placeholder: 'MS',
    description:
      'Longest time before changes are flushed to the store; at the default, a minute under sustained writes. Durability rests on the WAL.',
    commands: LOCAL,
    reloadable: false,
  },
  'request-timeout-ms': {
    group: 'Timing',
    type: 'integer',
    default: 10_000,
    min: 100,
    max: 600_000,
    placeholder: 'MS',
    description: 'How long a request waits for a leader before it is refused.',
    commands: LOCAL,
    reloadable: false,
  },
  'drain-timeout-ms': {
    group: 'Timing',
    type: 'integer',
    default: 5_000,
    min: 0,
    max: 600_000,
    placeholder: 'MS',
    description:
      'Timeout for each step of a graceful shutdown: handing over PostgreSQL, handing over tablets, closing connections.',
    commands: LOCAL,
    reloadable: false,
  },
} as const satisfies Record<string, OptionSpec>;
