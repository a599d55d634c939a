/** Mistakes in following and promotion. */
import type { Mutation } from './mutation.ts';
import { BASES_SEED_FIRST, STANDBY_SEED_FIRST } from './swarm.ts';

function mistake(name: string, file: string, find: string, replace: string): Mutation {
  return { name, firstSeed: STANDBY_SEED_FIRST, edits: [{ file: `src/cluster/standby/${file}`, find, replace }] };
}

function inBases(name: string, file: string, find: string, replace: string): Mutation {
  return { ...mistake(name, file, find, replace), firstSeed: BASES_SEED_FIRST };
}

export const STANDBY_MUTATIONS: readonly Mutation[] = [
  mistake('standby-is-read-in-a-gap', 'section-requests.ts', 'queue.openGap(request.step)', 'false'),
  mistake('standby-stages-a-round-twice', 'chunk-queue.ts', 'round <= this.#cursor.round', 'false'),
  mistake('promotion-keeps-a-low-term', 'section-requests.ts', 'request.above', '0'),
  mistake(
    'tablets-are-replaced-before-all-know',
    'standby-service.ts',
    'this.#catalog.enforce(STANDBY_SECTION, version)',
    'Promise.resolve(version).then(() => undefined)',
  ),
  inBases('replica-without-files-counts-as-loaded', 'base-loading.ts', 'answers.every((isTaken) => isTaken)', 'true'),
  {
    name: 'late-files-are-taken',
    // No seed delays a request for longer than its round, and lets it arrive all the same.
    testFile: 'src/cluster/standby/base-loading.test.ts',
    edits: [
      {
        file: 'src/cluster/standby/base-loading.ts',
        find: 'cursor.step === step && cursor.round < round && cursor.base !== undefined',
        replace: 'true',
      },
    ],
  },
  inBases('new-base-keeps-old-keys', 'base-loading.ts', ') dropKeys(transaction, span);', ') queue.touch();'),
  {
    name: 'files-lie-below-a-deleted-range',
    firstSeed: BASES_SEED_FIRST,
    edits: [
      { file: 'src/tablet/replicas/file-intake.ts', find: 'await flush(id);', replace: '' },
      { file: 'src/tablet/replicas/file-intake.ts', find: 'overlay.flushedIndex < appliedIndex', replace: 'false' },
    ],
  },
  {
    name: 'promotion-takes-errors-for-silence',
    firstSeed: STANDBY_SEED_FIRST,
    edits: [{ file: 'src/backup/standby/catch-up.ts', find: 'error instanceof ErrorAnswer', replace: 'false' }],
  },
];
