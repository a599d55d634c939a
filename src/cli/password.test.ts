import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { findPassword } from './password.ts';

test.each([
  ['open sesame\r\n', 'open sesame', undefined],
  ['\ufeffsesame', 'sesame', undefined],
  ['sesame \n', 'sesame ', 'ends with white space'],
  ['sesame\u00a0\n', 'sesame\u00a0', 'ends with white space'],
  ['\tsesame\n', '\tsesame', 'begins with white space'],
  ['sesame\r', 'sesame\r', 'carriage return'],
  ['sesame\u200b\n', 'sesame\u200b', 'invisible character'],
  ['"sesame"\r\n', '"sesame"', 'quotation marks'],
  ['\nsesame\n', '', 'is empty'],
])('a password file with %j is read as it is, with one warning about what is stray', async (text, password, stray) => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-password-'));
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => {
    write.mockRestore();
    rmSync(folder, { recursive: true });
  });
  const places = { given: undefined, file: join(folder, 'password'), fileOption: 'password-file', question: null };
  writeFileSync(places.file, text);
  expect([await findPassword(places), await findPassword(places)]).toEqual([password, password]);
  expect(write.mock.calls).toEqual(stray === undefined ? [] : [[expect.stringContaining(stray)]]);
  expect(String(write.mock.calls)).not.toContain('sesame');
});
