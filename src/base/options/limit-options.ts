/** Limits of one node. */
import { LOCAL, type OptionSpec } from './option-spec.ts';

const MIB = 1_024 * 1_024;

export const LIMIT_OPTIONS = {
  'memory-bytes': {
    group: 'Limits',
    type: 'bytes',
    default: 0,
    min: 0,
    max: 1_024 * 1_024 * MIB,
    placeholder: 'BYTES',
    description:
      'The memory budget of each node, from which it sizes its caches and buffers. PostgreSQL is outside it. 0 means the memory of the machine, or the limit of its cgroups if that is less; a larger value counts as that.',
    commands: LOCAL,
    reloadable: false,
  },
  'max-clients': {
    group: 'Limits',
    type: 'integer',
    default: 10_000,
    min: 1,
    max: 1_000_000,
    placeholder: 'N',
    description:
      'The maximum number of client connections that a node accepts for each protocol (Redis, CQL and PostgreSQL).',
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
    description:
      'The maximum size of all unfinished writes to one tablet. Beyond it, clients wait or are told to try again.',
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
      'The memory that one node may use for the requests and replies of all its clients. Beyond it, the node closes the connections that use the most. Large requests wait while a sixteenth of it is under way. 0 means a quarter of the memory budget.',
    commands: LOCAL,
    reloadable: false,
  },
  'snapshot-bytes-per-second': {
    group: 'Limits',
    type: 'bytes',
    default: 64 * MIB,
    min: MIB,
    max: 16 * 1_024 * MIB,
    placeholder: 'BYTES',
    description:
      'The maximum rate at which this node copies replicas to other nodes, in bytes as they are stored. While the node is busy, copies for rebalancing also get at most a sixth of its time.',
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
    description:
      'A fixed size for the read cache of each node. 0 turns the cache off. Without this option the cache begins with the default, grows while the node and its machine have memory to spare, and shrinks when they run short.',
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
