import { expect, test } from 'vitest';
import { newRole } from '../../../cluster/access/role.ts';
import { planRoles } from './role-plan.ts';
import { agreedOn, type FoundRole, stateOf } from './role-state.ts';

test('after a major upgrade roles are known by their oids, and one that was removed meanwhile stays removed', () => {
  const anna = { ...newRole('anna', { login: true }), postgres: { system: 'old', oid: '1' } };
  const state = stateOf(anna, false);
  const found = (name: string, oid: string): FoundRole => ({
    name,
    oid,
    state,
    agreed: agreedOn(state),
    isRemoved: false,
    isOfEarlier: false,
  });
  const plan = planRoles({ system: 'new', roles: [found('anna', '1'), found('gone', '2')] }, new Map([['anna', anna]]));
  expect(plan.removed.map(({ name }) => name)).toEqual(['gone']);
  expect(plan.exchanges.map(({ after }) => after?.postgres)).toEqual([{ system: 'new', oid: '1' }]);
});
