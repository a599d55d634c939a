import { expect, test } from 'vitest';
import type { Site } from './members.ts';
import { chooseVoters, voterCount } from './voters.ts';

/** A letter for each node's zone. After it, `-` marks a node that is leaving, `!` one that is gone, `?` one that is not ready. */
function next(voters: string, learners: string): string {
  const all = [...`${voters} ${learners}`.matchAll(/(\w)([-!?]?)/g)];
  const sites = all.map(([name, zone = '', mark], id): Site & { name: string; isVoter: boolean } => ({
    id,
    name,
    zone,
    host: String(id),
    isVoter: (all[id]?.index ?? 0) < voters.length,
    isAlive: mark !== '!',
    isLost: mark === '!',
    isLeaving: mark === '-',
  }));
  const staying = sites.filter(({ isLeaving }) => !isLeaving);
  const chosen = chooseVoters({
    voters: sites.filter(({ isVoter }) => isVoter),
    ready: sites.filter(({ isVoter, name }) => !isVoter && name.length === 1),
    begun: [],
    staying,
    count: voterCount(staying),
  });
  return chosen
    .map(({ name }) => name)
    .sort()
    .join('');
}

test.each([
  ['votes move into zones that come later', 'aaabc', 'bc', 'aabbc'],
  ['three survive a zone where five would not', 'aaabc', '', 'abc'],
  ['but five stay until the third zone is ready', 'aaaab', 'c?', 'aaaab'],
  ['two zones share them', 'aaaab', 'b', 'aaabb'],
  ['voters that are far apart stay', 'abcab', 'c', 'aabbc'],
  ['five become three at once, since four would not survive a zone', 'aabc-c', 'a', 'abc'],
  ['three become five at once, for the same reason', 'abc', 'ab?', 'abc'],
  ['a leaving voter waits for the other node of its zone', 'abc-', 'ac?', 'abc-'],
  ['the vote of a node that is gone passes on', 'aa!b', 'c', 'abc'],
  ['it stays while nobody can take it', 'aa!b', '', 'aa!b'],
  ['of too many, the living stay', 'aab!c', '', 'aac'],
])('%s', (_what, voters, learners, expected) => {
  expect(next(voters, learners)).toBe(expected);
});
