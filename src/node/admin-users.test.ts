import { expect, test } from 'vitest';
import type { AccessControl } from '../cluster/access/access-control.ts';
import { adminUsers } from './admin-users.ts';

test.each([
  ['has not read whose it is', { hasIdentity: false, clusterId: '', isCurrent: false }, null],
  ['belongs to no cluster', { hasIdentity: true, clusterId: '', isCurrent: false }, false],
  ['may have missed changes', { hasIdentity: true, clusterId: 'c1', isCurrent: false }, null],
  ['knows the users', { hasIdentity: true, clusterId: 'c1', isCurrent: true }, true],
])('whether somebody has to log in at a node that %s', (_what, knowledge, isRequired) => {
  const access = { isRequired: true } as AccessControl;
  expect(adminUsers(access, () => ({ ...knowledge, peersKey: '' })).isRequired()).toBe(isRequired);
});
