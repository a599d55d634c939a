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
    description: 'How often nodes send heartbeats to each other.',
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
      "How long a node may be silent before it counts as failed. This is also the length of a leader's lease, and so the minimum time until a dead leader is replaced. It must be at least three heartbeat intervals.",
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
    description: 'The length of a Raft tick, the unit of --election-ticks.',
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
      'The Raft election timeout in ticks. Each wait is chosen at random between this value and twice this value. The first election after a leader has been silent for --support-duration-ms begins sooner.',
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
      'The longest time before changes are flushed from memory to the store on disk. With the default value, a tablet under sustained writes waits up to a minute. This does not affect durability, since every write is already in the write-ahead log.',
    commands: LOCAL,
    reloadable: false,
  },
  'keepalive-ms': {
    group: 'Timing',
    type: 'integer',
    default: 300_000,
    min: 1_000,
    max: 7_200_000,
    placeholder: 'MS',
    description:
      "How long a client's connection to any door may be silent before TCP keepalive probes it, rounded down to seconds. Keep it below the idle timeout of load balancers and NAT.",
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
      'The time limit for each step of a graceful shutdown: handing over the PostgreSQL primary, handing over the leadership of tablets, and closing connections.',
    commands: LOCAL,
    reloadable: false,
  },
} as const satisfies Record<string, OptionSpec>;
