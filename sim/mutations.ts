/**
 * Builds the simulator with one mistake after the other and runs seeds until one fails. A mutation that no seed catches says that an
 * oracle or a fault is missing. The sources are edited in memory only. Prints the rows of the table in sim/mutations.md.
 *
 *   npm run sim:mutations [-- NAME ...] [--seeds=2000]
 */

import { readFileSync, rmSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { build } from 'rolldown';
import { createVitest } from 'vitest/node';
import { focusNameOf } from './focus.ts';
import { runSeeds } from './many-seeds.ts';
import type { Edit, Mutation } from './mutation.ts';
import { MUTATIONS } from './mutation-list.ts';
import type { RunResult } from './run.ts';

/** From sim/dist/. */
const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const MUTANT = join(ROOT, `sim/dist/mutant-${process.pid}.js`);
const TABLE = readFileSync(join(ROOT, 'sim/mutations.md'), 'utf8');

function pluginOf(edits: readonly Edit[]): { name: string; load: (path: string) => string | undefined } {
  const edited = new Map<string, string>();
  for (const { file, find, replace } of edits) {
    const path = join(ROOT, file);
    const parts = (edited.get(path) ?? readFileSync(path, 'utf8')).split(find);
    if (parts.length !== 2) throw new Error(`${file} does not hold this exactly once: ${find}`);
    edited.set(path, parts.join(replace));
  }
  return { name: 'mutation', load: (path) => edited.get(path) };
}

async function buildMutant(edits: readonly Edit[]): Promise<void> {
  await build({
    input: join(ROOT, 'sim/seed-process.ts'),
    platform: 'node',
    external: (id) => !id.startsWith('.') && !isAbsolute(id),
    plugins: [pluginOf(edits)],
    output: { file: MUTANT, codeSplitting: false },
  });
}

/** The seed of the table goes first. Most changes leave it its catch, and the search for one can take a thousand seeds. */
function seedsOf({ name, focus, firstSeed = 1 }: Mutation, count: number): number[] {
  const all = Array.from({ length: count }, (_, i) => firstSeed + i);
  const seeds = all.filter((seed) => focus === undefined || focusNameOf(seed) === focus);
  const isRecorded = (seed: number): boolean => TABLE.includes(`| \`${name}\` | ${seed} |`);
  return [...seeds.filter(isRecorded), ...seeds.filter((seed) => !isRecorded(seed))];
}

async function firstFailure(mutation: Mutation, count: number): Promise<RunResult | undefined> {
  let failed: RunResult | undefined;
  const ended = (result: RunResult): void => {
    if (result.failure !== null) failed = result;
  };
  await buildMutant(mutation.edits);
  await runSeeds(seedsOf(mutation, count), 1, () => failed !== undefined, ended, MUTANT).finally(() => rmSync(MUTANT));
  return failed;
}

/** The name of the first test that fails. */
async function firstFailingTest(mutation: Mutation): Promise<string | undefined> {
  const { edits, lasting = '', testFile = 'sim/lasting-faults.slow.test.ts' } = mutation;
  const options = { config: false, root: ROOT, watch: false, testTimeout: 300_000 } as const;
  // With the cases that CI tries, so that a mistake is not caught by luck.
  const setupFiles = ['test/support/seeded-properties.ts'];
  const vitest = await createVitest(
    'test',
    { ...options, setupFiles, reporters: [{}], include: [testFile], testNamePattern: lasting, bail: 1 },
    { plugins: [pluginOf(edits)] },
  );
  const { exitCode } = process;
  const { testModules } = await vitest.start().finally(() => vitest.close());
  process.exitCode = exitCode;
  return testModules.flatMap(({ children }) => [...children.allTests('failed')])[0]?.name;
}

const { values, positionals } = parseArgs({
  options: { seeds: { type: 'string', default: '2000' } },
  allowPositionals: true,
});
const unknown = positionals.find((wanted) => !MUTATIONS.some(({ name }) => name === wanted));
if (unknown !== undefined) throw new Error(`sim/mutation-list.ts has no mutation ${unknown}`);
for (const mutation of MUTATIONS) {
  if (positionals.length > 0 && !positionals.includes(mutation.name)) continue;
  if (mutation.lasting !== undefined || mutation.testFile !== undefined) {
    const test = await firstFailingTest(mutation);
    if (test === undefined) process.exitCode = 1;
    console.log(`| \`${mutation.name}\` | | ${test ?? 'NOT CAUGHT'} |`);
    continue;
  }
  const failed = await firstFailure(mutation, Number(values.seeds));
  if (failed === undefined) process.exitCode = 1;
  const rule = failed?.failure?.rule ?? `NOT CAUGHT by ${values.seeds} seeds`;
  console.log(`| \`${mutation.name}\` | ${failed?.seed ?? ''} | ${rule} |`);
}
