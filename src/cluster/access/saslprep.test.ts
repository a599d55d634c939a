import { expect, test } from 'vitest';
import { saslprep } from './saslprep.ts';
import { isPasswordOf, makeVerifier, parseVerifier } from './scram.ts';

test('a password is prepared as by PostgreSQL\u2019s clients; what cannot be is taken as it is', () => {
  for (const [password, prepared] of [
    ['plain \u0007', 'plain \u0007'],
    ['pass\u00adword', 'password'],
    ['I\u2764\ufe0fyou', 'I\u2764you'],
    ['cafe\u0301', 'caf\u00e9'],
    ['\u2168', 'IX'],
    ['a\u00a0b', 'a b'],
    ['\u05d01\u05d0', '\u05d01\u05d0'],
    // Unknown to Unicode 3.2, a control character, both directions, nothing left.
    ['\u{1f389}\ufe0f', '\u{1f389}\ufe0f'],
    ['\u0007e\u0301', '\u0007e\u0301'],
    ['\u05d0a\u2168', '\u05d0a\u2168'],
    ['\u00ad', '\u00ad'],
    ['\u00ad\u{ffffe}', '\u00ad\u{ffffe}'],
  ] as const) {
    expect(saslprep(password), JSON.stringify(password)).toBe(prepared);
  }
});

test('a verifier that an earlier version has made goes on to take its password', async () => {
  // As 6207b17 has stored it for this password, soft hyphen included.
  const older = parseVerifier(
    'SCRAM-SHA-256$4096:BwcHBwcHBwcHBwcHBwcHBw==$+CNuC/dF319p7nX7nXlgdFZKLJ2gfLxGyJY+BC7htlE=:HoAfhNgk8E2PMvSQaQx0ppOcal5I80313ENMtBg13NU=',
  );
  expect(older !== null && (await isPasswordOf(older, 'pass\u00adword'))).toBe(true);
  const verifier = await makeVerifier('pass\u00adword');
  expect(await isPasswordOf(verifier, 'password')).toBe(true);
  expect(await isPasswordOf(verifier, 'pass word')).toBe(false);
});
