/** The benchmarks of `npm run bench -- all`, with their sizes. bench/README.md has their methods. */
import type { NeedName } from './needs.ts';

export interface Step {
  /** What follows `npm run bench --`. */
  readonly command: string;
  /** Follows the command in a smoke run. Of two flags with one name the later counts. */
  readonly smoke: string;
  readonly needs: readonly NeedName[];
}

export interface Benchmark {
  readonly name: string;
  readonly steps: readonly Step[];
}

export const PLAN: readonly Benchmark[] = [
  {
    name: 'redis',
    steps: [
      {
        command:
          'speed million-get million-get-p16 million-get-node million-get-p16-node million-set million-set-p16 lrange-p16 lpush-p16 zrank single-get-p16 bullmq --commit=none --seconds=2 --warmup=0.5 --unbroken-writes=22',
        smoke: '--keys=2000 --rounds=1 --seconds=1 --unbroken-writes=1 --warmup=0.2',
        needs: ['redis', 'redis-cli'],
      },
      {
        command:
          'speed tls-get tls-set one-get one-get-p16 one-get-lone one-set one-tls-get one-tls-get-p16 one-tls-get-lone one-tls-set --commit=none --seconds=2 --warmup=0.5 --unbroken-writes=22',
        smoke: '--keys=2000 --rounds=1 --seconds=0.5 --unbroken-writes=0.5 --warmup=0.1',
        needs: ['redis', 'redis-cli'],
      },
    ],
  },
  {
    name: 'sweep',
    steps: [
      {
        command: 'sweep redis sql --rounds=3',
        smoke: '--rounds=1 --turn-ms=5 --only=^(GET|SET|SELECT|INSERT|UPDATE)',
        needs: ['redis', 'postgres', 'pgbouncer'],
      },
    ],
  },
  {
    name: 'latency',
    steps: [
      // Three rounds of 22 s, which include the flush that a busy tablet may put off for a minute.
      { command: 'latency mixed --rounds=1 --scale=0.36', smoke: '--scale=0.005', needs: ['redis', 'redis-cli'] },
      {
        command: 'latency key-expiry cql-expiry warm-up connections blocked-workers --rounds=1',
        smoke: '--scale=0.002',
        needs: ['redis'],
      },
    ],
  },
  {
    name: 'store',
    steps: [
      {
        // As many keys for each byte of the cache as ten million have with 64 MiB.
        command: 'store keys --commit=none --keys=1000000 --read-cache-bytes=6710886 --rounds=3 --turns=1 --seconds=64',
        smoke: '--keys=10000 --rounds=1 --seconds=4',
        needs: ['redis', 'redis-cli', 'kvrocks'],
      },
    ],
  },
  {
    name: 'cql',
    steps: [
      {
        command:
          'cql --nodes=1 --only=insert,select,lookup,scan --tls=insert,select --rounds=3 --seconds=6 --flush-seconds=17 --start-seconds=3',
        smoke: '--rounds=1 --seconds=0.6 --flush-seconds=0.6 --start-seconds=0.2 --heap=512',
        needs: ['cassandra', 'java'],
      },
    ],
  },
  {
    name: 'sql',
    steps: [
      {
        command: 'postgres tls reads full-pool mixed tpc-b capped --rounds=3 --seconds=2',
        smoke: '--rounds=1 --seconds=1 --scale=1',
        needs: ['postgres', 'pgbouncer', 'root'],
      },
    ],
  },
  {
    name: 'etcd',
    steps: [{ command: 'etcd --clients=50 --seconds=6', smoke: '--rounds=1 --seconds=0.5', needs: ['etcd'] }],
  },
  {
    name: 'search',
    steps: [
      {
        command: 'search --documents=1000000 --texts=0 --rounds=3 --seconds=1',
        smoke: '--documents=1000 --rounds=1 --seconds=0.1',
        needs: [],
      },
      {
        command: 'vectors --stores=redis,pgvector',
        smoke: '--vectors=500 --queries=5 --rounds=1',
        needs: ['pgvector'],
      },
    ],
  },
  {
    name: 'failover',
    steps: [
      {
        command: 'gaps --only=killed|paused|link|MTU|30|sends|hangs --etcd=etcd --healthy=0.5 --seconds=5',
        smoke: '--rounds=1 --healthy=0.2 --seconds=1',
        needs: ['postgres', 'etcd', 'ip', 'nft', 'root'],
      },
    ],
  },
  {
    name: 'sites',
    steps: [{ command: 'sites --requests=15', smoke: '--requests=2 --rounds=1', needs: ['postgres'] }],
  },
  {
    name: 'standby',
    steps: [
      {
        command: 'standby --nodes=1 --seconds=3 --growth=1',
        smoke: '--rows=200 --rounds=1 --seconds=0.5',
        needs: ['postgres', 'rclone', 'taskset'],
      },
    ],
  },
  {
    name: 'transfer',
    steps: [{ command: 'transfer rows --megabytes=250', smoke: '--megabytes=10 --readers=4', needs: [] }],
  },
  {
    name: 'scale',
    steps: [
      {
        command: 'scale --sizes=3,9 --seconds=3 --megabytes=256',
        smoke: '--rounds=1 --separate=1 --seconds=1 --megabytes=2',
        needs: ['redis', 'redis-cli', 'root'],
      },
      { command: 'processes --seconds=2', smoke: '--rounds=1 --seconds=1', needs: [] },
    ],
  },
];
