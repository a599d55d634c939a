import { expect, test } from 'vitest';
import type { Site } from './members.ts';
import { awaitedHeirs, chooseVoters, voterCount } from './voters.ts';

/** A letter for each node's zone. After it, `-` marks a node that is leaving, `!` one that is gone, `?` one that is not ready. */
function outlook(voters: string, learners: string): { next: string; awaited: string } {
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
  const present = sites.filter(({ isVoter }) => isVoter);
  const chosen = chooseVoters({
    voters: present,
    ready: sites.filter(({ isVoter, name }) => !isVoter && name.length === 1),
    begun: [],
    staying,
    count: voterCount(staying),
  });
  const names = (some: typeof chosen): string =>
    some
      .map(({ name }) => name)
      .sort()
      .join('');
  return { next: names(chosen), awaited: names(awaitedHeirs(present, chosen, staying)) };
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
  expect(outlook(voters, learners).next).toBe(expected);
});

test.each([
  ['the only heir', 'abc-', 'd!', 'd!'],
  ['the heir in its zone', 'abc-', 'ac!', 'c!'],
  ['one of two that stay', 'ab!c-', '', 'b!'],
  ['nobody when another heir lives', 'abc-', 'cc!', ''],
  ['nobody when none leaves', 'abc', 'd!', ''],
])('of the dead, a leaving voter waits for %s', (_whom, voters, learners, expected) => {
  expect(outlook(voters, learners).awaited).toBe(expected);
});
