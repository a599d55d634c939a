import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

test('the exports, commands, options, routes, error codes and metrics of the last release are kept', () => {
  const offered = new Set(
    execFileSync(process.execPath, ['scripts/releases/names.js'], { encoding: 'utf8' }).split('\n'),
  );
  const recorded = readFileSync(new URL('released-names.txt', import.meta.url), 'utf8').split(/\r?\n/);
  expect(recorded.length).toBeGreaterThan(500);
  expect(recorded.filter((name) => !offered.has(name))).toEqual([]);
});
