/**
 * Builds the simulator with one mistake after the other and runs seeds until one fails. A mutation that no seed catches says that an
 * oracle or a fault is missing. The sources are edited in memory only. Prints the rows of the table in sim/mutations.md,
 * and with --write puts them there.
 *
 *   npm run sim:mutations [-- NAME ...] [--seeds=300] [--write]
 */

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { build } from 'rolldown';
import { createVitest } from 'vitest/node';
import { focusNameOf } from './focus.ts';
import { runSeeds } from './many-seeds.ts';
import type { Edit, Mutation } from './mutation.ts';
import { MUTATIONS } from './mutation-list.ts';
import { type Catch, catchesOf, rowOf, withCatches } from './mutation-table.ts';
import type { RunResult } from './run.ts';

/** From sim/dist/. */
const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const MUTANT = join(ROOT, `sim/dist/mutant-${process.pid}.js`);
const TABLE = join(ROOT, 'sim/mutations.md');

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

/** The seed of the table goes first. Most changes leave it its catch, and the search for one can take a hundred seeds. */
function seedsOf({ name, focus, firstSeed = 1 }: Mutation, count: number): number[] {
  const recorded = catchesOf(readFileSync(TABLE, 'utf8')).get(name)?.seed ?? null;
  const seeds = new Set(recorded === null ? [] : [recorded]);
  for (let seed = firstSeed; seeds.size < count; seed += 1)
    if (focus === undefined || focusNameOf(seed) === focus) seeds.add(seed);
  return [...seeds];
}

/** `file` is the build that runs the seeds; without it, that of the unchanged sources does. */
async function firstFailure(seeds: readonly number[], file?: string): Promise<RunResult | undefined> {
  let failed: RunResult | undefined;
  const ended = (result: RunResult): void => {
    if (result.failure !== null) failed = result;
  };
  await runSeeds(seeds, 1, () => failed !== undefined, ended, file);
  return failed;
}

async function catchBySeed(mutation: Mutation, count: number): Promise<Catch | undefined> {
  await buildMutant(mutation.edits);
  try {
    for (let seeds = seedsOf(mutation, count); ;) {
      const failed = await firstFailure(seeds, MUTANT);
      if (failed?.failure == null) return undefined;
      const { seed, failure } = failed;
      if ((await firstFailure([seed])) === undefined) return { seed, rule: failure.rule };
      console.log(`Seed ${seed} also fails without a mutation.`);
      process.exitCode = 1;
      seeds = seeds.slice(seeds.indexOf(seed) + 1);
    }
  } finally {
    rmSync(MUTANT);
  }
}

async function catchByTest(mutation: Mutation): Promise<Catch | undefined> {
  const { edits, lasting = '', testFile = 'sim/lasting-faults.slow.test.ts' } = mutation;
  // vitest's cache goes by the file on disk, so it would hand one mutation's sources to the next.
  const options = { config: false, root: ROOT, watch: false, fsModuleCache: false, testTimeout: 300_000 } as const;
  // With the cases that CI tries, so that a mistake is not caught by luck.
  const setupFiles = ['test/support/seeded-properties.ts'];
  const vitest = await createVitest(
    { ...options, setupFiles, reporters: [{}], include: [testFile], testNamePattern: lasting, bail: 1 },
    { plugins: [pluginOf(edits)] },
  );
  const { exitCode } = process;
  const { testModules } = await vitest.start().finally(() => vitest.close());
  process.exitCode = exitCode;
  const [failed] = testModules.flatMap(({ children }) => [...children.allTests('failed')]);
  return failed && { seed: null, rule: failed.name };
}

const { values, positionals } = parseArgs({
  options: { seeds: { type: 'string', default: '300' }, write: { type: 'boolean', default: false } },
  allowPositionals: true,
});
const names = MUTATIONS.map(({ name }) => name);
const unknown = positionals.find((wanted) => !names.includes(wanted));
if (unknown !== undefined) throw new Error(`sim/mutation-list.ts has no mutation ${unknown}`);
for (const mutation of MUTATIONS) {
  if (positionals.length > 0 && !positionals.includes(mutation.name)) continue;
  const isTested = mutation.lasting !== undefined || mutation.testFile !== undefined;
  const found = await (isTested ? catchByTest(mutation) : catchBySeed(mutation, Number(values.seeds))).catch(
    // An edit that no longer fits its source must not cost the results of the mutations after it.
    (error: Error) => void console.log(error.message),
  );
  console.log(rowOf(mutation.name, found ?? { seed: null, rule: 'NOT CAUGHT' }));
  if (found === undefined) process.exitCode = 1;
  else if (values.write) {
    const page = readFileSync(TABLE, 'utf8');
    writeFileSync(TABLE, withCatches(page, names, catchesOf(page).set(mutation.name, found)));
  }
}
