import { expect, test } from 'vitest';
import { mayHoldSecret } from './command-history.ts';

test.each([
  ['redis', 'acl "SET\\x55SER" anna on >hunter2', true],
  ['redis', 'MIGRATE h 6379 k 0 5 AUTH hunter2', true],
  ['redis', 'CONFIG SET requirepass hunter2', true],
  ['redis', 'CONFIG SET maxmemory 2gb', false],
  ['redis', 'GET author', false],
  ['cql', "ALTER ROLE anna WITH PASSWORD = 'hunter2'", true],
  ['postgres', "SELECT dblink('postgres://anna:hunter2@b/c', '')", true],
  ['postgres', "SELECT crypt('hunter2', gen_salt('bf'))", true],
  ['postgres', 'SELECT * FROM passengers', false],
] as const)('at the %s door, %s may hold a secret: %s', (door, text, expected) => {
  expect(mayHoldSecret(door, text)).toBe(expected);
});
