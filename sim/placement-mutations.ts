/** Mistakes of the planner. */
import type { Mutation } from './mutation.ts';
import { PROCESSES_SEED_FIRST } from './swarm.ts';

const FOLDER = 'src/cluster/placement';

function ofProcesses(name: string, file: string, find: string, replace: string): Mutation {
  return { name, firstSeed: PROCESSES_SEED_FIRST, edits: [{ file, find, replace }] };
}

export const PLACEMENT_MUTATIONS: readonly Mutation[] = [
  {
    name: 'zones-are-not-repaired',
    focus: 'zones',
    edits: [{ file: `${FOLDER}/balance.ts`, find: 'this.#separate(misplaced);', replace: '' }],
  },
  {
    name: 'removal-only-prefers-room',
    testFile: 'src/cluster/placement/repair.test.ts',
    lasting: 'do not all fit',
    edits: [
      {
        file: `${FOLDER}/draft.ts`,
        find: 'return isWilling && this.loads.hasRoom(node, tablet, urgency);',
        replace: "return isWilling && (urgency === 'needed' || this.loads.hasRoom(node, tablet, urgency));",
      },
    ],
  },
  {
    name: 'move-cannot-be-called-off',
    focus: 'placement',
    edits: [
      {
        file: 'src/cluster/metadata/tablet-record.ts',
        find: 'isNewest(replica) && !lost.includes(nodeOf(replica))',
        replace: 'record.replicas.length === 0',
      },
    ],
  },
  {
    name: 'surplus-voters-stay',
    testFile: 'src/cluster/placement/voters.test.ts',
    edits: [
      {
        file: `${FOLDER}/voters.ts`,
        find: 'const chosen = among(ready, count);',
        replace:
          'const others = voters.filter(({ isLeaving }) => !isLeaving); if (others.length === 4 && count === 3) return others; const chosen = among(ready, count);',
      },
    ],
  },
  ofProcesses('siblings-vote', `${FOLDER}/voters.ts`, ' || !isFirstProcess(node)', ''),
  ofProcesses(
    'replica-is-placed-beside-its-sibling',
    `${FOLDER}/wishes.ts`,
    'hasSiblingAmong(draft.siteOf(node), holders)',
    'false',
  ),
  {
    name: 'sibling-votes-beside-the-leader',
    testFile: 'src/cluster/replicas/tablet-members.test.ts',
    edits: [
      {
        file: 'src/cluster/replicas/tablet-members.ts',
        find: 'wanted.length === 1 ? missing',
        replace: 'true ? missing',
      },
    ],
  },
];
