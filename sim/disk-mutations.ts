/** Mistakes that make a full disk, or one whose reads fail for a while, a dead end. */
import type { Mutation } from './mutation.ts';
import { READ_ERRORS_SEED_FIRST } from './swarm.ts';

export const DISK_MUTATIONS: readonly Mutation[] = [
  {
    name: 'full-follower-takes-no-snapshot',
    focus: 'filling',
    edits: [{ file: 'src/tablet/snapshots/traffic.ts', find: ' && message.context !== SNAPSHOT_FITTING', replace: '' }],
  },
  {
    name: 'waits-for-room-in-the-queue',
    focus: 'filling',
    edits: [
      {
        file: 'src/tablet/flush/store-queue.ts',
        find: 'this.#waits.retry(() => this.run(job))',
        replace: 'this.run(() => this.#waits.retry(job))',
      },
    ],
  },
  {
    name: 'wal-outgrows-its-bound',
    focus: 'filling',
    edits: [
      { file: 'src/tablet/flush/store-flusher.ts', find: 'isPastBound ? wal.holdersOfOldest : []', replace: '[]' },
    ],
  },
  {
    name: 'emptied-store-takes-no-large-entry',
    focus: 'filling',
    edits: [{ file: 'src/tablet/room/ledger.ts', find: 'free_bytes + STORE_END_BYTES', replace: 'free_bytes / 2' }],
  },
  {
    name: 'stuck-tail-holds-the-wal',
    focus: 'filling',
    edits: [{ file: 'src/tablet/tablet-host.ts', find: 'this.#tails.tick();', replace: '' }],
  },
  {
    name: 'failed-read-is-damage',
    firstSeed: READ_ERRORS_SEED_FIRST,
    edits: [{ file: 'src/storage/lsm/sorted-file.ts', find: 'if (failure !== null)', replace: 'if (failure === 0)' }],
  },
  {
    name: 'unread-replica-counts-no-majority',
    lasting: 'reads that keep failing',
    edits: [{ file: 'src/cluster/replicas/unread-replicas.ts', find: 'answers.every(Boolean) && ', replace: '' }],
  },
];
