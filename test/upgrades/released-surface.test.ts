/** Whatever a release offered is still there. scripts/releases/surface.js wrote the records. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { buildCommit, RELEASES } from '../../scripts/releases/build-commit.js';
import { compilePrograms } from '../../scripts/releases/type-programs.js';
import { hasRelease, needsRelease } from '../support/released-build.ts';

const offered = new Set(
  execFileSync(process.execPath, ['scripts/releases/surface.js'], { encoding: 'utf8' }).split('\n'),
);

test.each(Object.keys(RELEASES))('the types, options, routes and metrics of %s are kept', (release) => {
  const recorded = readFileSync(new URL(`../released-surface/${release}.txt`, import.meta.url), 'utf8').split(/\r?\n/);
  expect(recorded.length).toBeGreaterThan(500);
  expect(recorded.filter((fact) => !offered.has(fact))).toEqual([]);
});

test.skipIf(!hasRelease).each([
  // Release 0.4 added a port and a method, and no type serves the programs of both releases.
  ['0.3', ['lists NodePorts', 'makes Cluster']],
  ['0.4', []],
  ['0.5', []],
  ['0.6', []],
] as const)(`programs that read, make and list the types of %s compile${needsRelease}`, async (release, known) => {
  const { programs, broken } = compilePrograms(await buildCommit(RELEASES[release]), process.cwd());
  expect(programs.length).toBeGreaterThan(100);
  expect(broken).toEqual(Object.fromEntries(known.map((name) => [name, expect.any(String)])));
});
