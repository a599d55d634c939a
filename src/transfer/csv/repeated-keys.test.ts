import { expect, test } from 'vitest';
import { RepeatedKeys } from './repeated-keys.ts';

test('a table that is full begins anew, and says so', () => {
  const keys = new RepeatedKeys(3);
  for (const [at, key] of [...'abcadede'].entries()) keys.add(key, at + 1);
  expect(keys.findings()).toEqual([
    expect.stringMatching(/^3 rows have .*line 4 has that of line 1$/),
    expect.stringContaining('among 3 keys at a time'),
  ]);
});
