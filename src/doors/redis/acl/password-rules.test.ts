import { expect, test } from 'vitest';
import { newRole } from '../../../cluster/access/role.ts';
import { makeVerifier } from '../../../cluster/access/scram.ts';
import { checkOverlap, givenPasswords } from './password-rules.ts';
import { parseRule } from './rules.ts';

const [old, other] = [await makeVerifier('old'), await makeVerifier('other')];
const role = newRole('app', { passwords: [old] });

test.each([
  ['>new', true, true],
  ['resetpass >new >old', true, true],
  ['resetpass >new', true, false],
  ['>new', false, false],
])('the salt of "%s", where all nodes let passwords overlap: %s', async (rules, mayOverlap, isShared) => {
  const steps = rules.split(' ').map((rule) => parseRule(rule, () => true));
  const given = await givenPasswords(steps, role, mayOverlap);
  expect(given.get('new')?.verifier.salt === old.salt).toBe(isShared);
});

test('a verifier with another salt is refused only where it would end a password for SQL alone', () => {
  const both = { ...role, passwords: [old, other] };
  expect(() => checkOverlap(role, both)).toThrow('only one salt');
  checkOverlap(role, { ...role, passwords: [other] });
  checkOverlap(role, { ...both, door: 'redis' });
  // What 0.6 has stored may be set again from ACL LIST, in any order.
  checkOverlap(both, { ...role, passwords: [other, old] });
});
