/** Limits of one node. */
import { LOCAL, type OptionSpec } from './option-spec.ts';

const MIB = 1_024 * 1_024;

export const LIMIT_OPTIONS = {
  'max-clients': {
    group: 'Limits',
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 1_000_000,
    placeholder: 'N',
    description: 'Maximum client connections per door and node.',
    commands: LOCAL,
    reloadable: false,
  },
  'proto-max-bulk-len': {
    group: 'Limits',
    type: 'bytes',
    default: 512 * MIB,
    min: MIB,
    max: 512 * MIB,
    placeholder: 'BYTES',
    description: 'The longest single argument of a Redis command.',
    commands: LOCAL,
    reloadable: false,
  },
  'max-inflight-bytes': {
    group: 'Limits',
    type: 'bytes',
    default: 256 * MIB,
    min: MIB,
    max: 16 * 1_024 * MIB,
    placeholder: 'BYTES',
    description: 'Bytes of writes in flight in one tablet; past it clients wait or are told to try again.',
    commands: LOCAL,
    reloadable: false,
  },
  'max-client-buffer-bytes': {
    group: 'Limits',
    type: 'bytes',
    default: 0,
    min: 0,
    max: 1_024 * 1_024 * MIB,
    placeholder: 'BYTES',
    description:
      'Memory for the requests and replies of all clients of one node; past it the largest connections are closed. 0 is a quarter of the memory.',
    commands: LOCAL,
    reloadable: false,
  },
  'read-cache-bytes': {
    group: 'Limits',
    type: 'bytes',
    default: 64 * MIB,
    min: 0,
    max: 64 * 1_024 * MIB,
    placeholder: 'BYTES',
    description: 'Read cache size per node; 0 disables it.',
    commands: LOCAL,
    reloadable: false,
  },
  'wal-segment-bytes': {
    group: 'Limits',
    type: 'bytes',
    default: 16 * MIB,
    min: MIB,
    max: 1_024 * MIB,
    placeholder: 'BYTES',
    description: 'Size of a write-ahead log segment.',
    commands: LOCAL,
    reloadable: false,
  },
} as const satisfies Record<string, OptionSpec>;
