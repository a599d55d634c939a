/** Mistakes in following and promotion. */
import type { Mutation } from './mutation.ts';
import { STANDBY_SEED_FIRST } from './swarm.ts';

function mistake(name: string, file: string, find: string, replace: string): Mutation {
  return { name, firstSeed: STANDBY_SEED_FIRST, edits: [{ file: `src/cluster/standby/${file}`, find, replace }] };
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
  {
    name: 'promotion-takes-errors-for-silence',
    firstSeed: STANDBY_SEED_FIRST,
    edits: [{ file: 'src/backup/standby/catch-up.ts', find: 'error instanceof ErrorAnswer', replace: 'false' }],
  },
];
