/** Whatever a release offered is still there. scripts/releases/surface.js wrote the records. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { RELEASES } from '../../scripts/releases/build-commit.js';

const offered = new Set(
  execFileSync(process.execPath, ['scripts/releases/surface.js'], { encoding: 'utf8' }).split('\n'),
);

test.each(Object.keys(RELEASES))('the types, options, routes and metrics of %s are kept', (release) => {
  const recorded = readFileSync(new URL(`../released-surface/${release}.txt`, import.meta.url), 'utf8').split(/\r?\n/);
  expect(recorded.length).toBeGreaterThan(500);
  expect(recorded.filter((fact) => !offered.has(fact))).toEqual([]);
});
