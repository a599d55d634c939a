import { expect, test } from 'vitest';
import { changesRoles } from './role-changes.ts';

test.each([
  ['BEGIN REVOKE admins FROM anna; END', true],
  ["BEGIN EXECUTE 'CREATE USER ' || quote_ident(name); END", true],
  ["BEGIN INSERT INTO audit VALUES ('Create user ' || name); END", false],
  ["BEGIN RETURN 'Grant access to ' || name; END", false],
])('%s changes roles: %s', (body, expected) => {
  expect(changesRoles(body)).toBe(expected);
});
