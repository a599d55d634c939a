import { expect, test } from 'vitest';
import { GOOD_STANDING } from './standing.ts';
import { type Heir, type Reason, tabletMove } from './tablet-rule.ts';

/** Nothing is wrong with replica 3. */
function move(reason: Reason, second: Partial<Heir>, sinceAttempt_ms = 60_000) {
  const third: Heir = { ...GOOD_STANDING, replica: 3, isUnable: false, isCaughtUp: true, hasGoodLink: true };
  const heirs = [{ ...third, replica: 2, ...second }, third];
  return tabletMove({ reason, heirs, voterCount: 3, isJoint: false, sinceAttempt_ms });
}

test.each<[Reason, Partial<Heir>, string]>([
  ['unfit', {}, '2 3'],
  ['unfit', { aliveFor_ms: 0 }, '3'],
  ['unfit', { isDrained: true }, '3'],
  ['unfit', { isFull: true }, '3'],
  ['unfit', { isBehind: true }, '3'],
  ['unfit', { isCaughtUp: false }, '3'],
  ['unfit', { isSick: true }, '3 2'],
  ['unfit', { isLeaving: true }, '3 2'],
  ['behind', { isFull: true }, '3 2'],
  ['behind', { isBehind: true }, '3'],
  ['sick', { isSick: true }, '3'],
  ['misplaced', {}, '2 3'],
  ['misplaced', { isUnable: true }, '3'],
  ['misplaced', { hasGoodLink: false }, '3'],
  ['misplaced', { aliveFor_ms: 500 }, '3'],
])('a leader that is %s, where replica 2 has %j, tries %s', (reason, second, to) => {
  expect(move(reason, second)).toEqual({ do: 'transfer', to: to.split(' ').map(Number) });
});

test('a sick leader whose handover has failed steps down only if the others can elect', () => {
  expect(move('sick', {}, 250)).toEqual({ do: 'abdicate' });
  expect(move('sick', { aliveFor_ms: 0 }, 250)).toEqual({ do: 'transfer', to: [3] });
});
