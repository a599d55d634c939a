/** Mistakes that make a full disk, or one whose reads fail for a while, a dead end. */
import type { Mutation } from './mutation.ts';
import { READ_ERRORS_SEED_FIRST } from './swarm.ts';

const ROOM = 'src/tablet/room/disk-room.ts';
const RULES = 'src/tablet/room/room-rules.ts';
const FULL_NODE = 'src/tablet/room/full-node.test.ts';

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
    name: 'stuck-writes-are-kept',
    focus: 'filling',
    edits: [{ file: RULES, find: 'raft.dropUncommitted();', replace: '' }],
  },
  {
    name: 'new-leader-drops-what-may-be-committed',
    testFile: 'src/raft/drop-uncommitted.test.ts',
    edits: [{ file: 'src/raft/raft.ts', find: 'core.log.committed < core.termStartIndex', replace: 'false' }],
  },
  {
    name: 'writes-use-the-reserve',
    testFile: FULL_NODE,
    edits: [{ file: RULES, find: 'REMOVALS_LEAVE_PART : 1;', replace: 'REMOVALS_LEAVE_PART : 0;' }],
  },
  {
    name: 'removals-are-not-marked',
    testFile: FULL_NODE,
    edits: [
      { file: 'src/tablet/turn-driver.ts', find: 'message.context = ONLY_REMOVALS;', replace: 'message.context = 0;' },
    ],
  },
  {
    name: 'removals-use-up-the-reserve',
    testFile: FULL_NODE,
    edits: [{ file: RULES, find: 'REMOVALS_LEAVE_PART = 1 / 2', replace: 'REMOVALS_LEAVE_PART = 0' }],
  },
  {
    name: 'metadata-stops-with-the-removals',
    testFile: FULL_NODE,
    edits: [{ file: RULES, find: 'METADATA_LEAVES_PART = 1 / 4', replace: 'METADATA_LEAVES_PART = 1 / 2' }],
  },
  {
    name: 'metadata-uses-up-the-reserve',
    testFile: FULL_NODE,
    edits: [{ file: RULES, find: 'METADATA_LEAVES_PART = 1 / 4', replace: 'METADATA_LEAVES_PART = 0' }],
  },
  {
    name: 'votes-use-up-the-log',
    testFile: FULL_NODE,
    edits: [{ file: ROOM, find: 'RELEASES_PART = 1 / 8', replace: 'RELEASES_PART = 0' }],
  },
  {
    name: 'full-follower-has-no-grace',
    testFile: FULL_NODE,
    edits: [{ file: ROOM, find: 'GRACE_PART = 1 / 4', replace: 'GRACE_PART = 0' }],
  },
  {
    name: 'snapshot-is-taken-before-the-first-poll',
    testFile: FULL_NODE,
    edits: [{ file: 'src/tablet/snapshots/fit.ts', find: 'room.spareBytes > 0', replace: '!room.isFull' }],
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
