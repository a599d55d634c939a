/** Mistakes in serving requests by the batch. */
import type { Mutation } from './mutation.ts';

const TABLET = 'src/tablet/tablet.ts';

export const BATCH_MUTATIONS: readonly Mutation[] = [
  {
    name: 'lease-outlives-its-batch',
    focus: 'leaders',
    edits: [
      { file: 'src/tablet/leadership.ts', find: '=== requestBatch && this.#leasedAt_ms === now_ms', replace: '> 0' },
    ],
  },
  {
    name: 'immediate-read-without-lease',
    testFile: 'src/tablet/read-now.test.ts',
    edits: [{ file: TABLET, find: 'if (!this.#ranUnderLease()) return false;', replace: '' }],
  },
  {
    name: 'immediate-read-of-a-write-in-flight',
    testFile: 'src/tablet/read-now.test.ts',
    edits: [{ file: TABLET, find: 'return this.overlay.dependsOn === 0;', replace: 'return true;' }],
  },
  {
    name: 'immediate-read-passes-earlier-replies',
    focus: 'redis',
    edits: [
      { file: 'src/doors/redis/connection/connection.ts', find: 'this.#replies.head !== undefined || ', replace: '' },
    ],
  },
  {
    name: 'batch-is-forgotten-between-rounds',
    edits: [
      {
        file: 'src/tablet/turn-driver.ts',
        find: 'this.#unsealed.push(tablet);',
        replace: '',
      },
    ],
  },
];
