import { expect, test } from 'vitest';
import { wipingVerbOf } from './wiping.ts';

test.each([
  ['redis', ' flushall', 'FLUSHALL'],
  ['redis', '"FLUSH\\x44B" async', 'FLUSHDB'],
  ['redis', 'GET flushall', undefined],
  ['postgres', '-- old\n; /* a /* b */ c */drop table t', 'DROP'],
  ['postgres', '/* drop */ SELECT 1', undefined],
  ['postgres', '/* not closed', undefined],
  ['cql', '// old\n/* a /* b */ TRUNCATE t', 'TRUNCATE'],
] as const)('at the %s door, %j asks for %s', (door, text, verb) => {
  expect(wipingVerbOf(door, text)).toBe(verb);
});
