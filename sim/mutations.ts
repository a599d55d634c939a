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
import { focusNameOf } from './focus.ts';
import { runSeeds } from './many-seeds.ts';
import { type Edit, MUTATIONS, type Mutation } from './mutation-list.ts';
import type { RunResult } from './run.ts';

/** From sim/dist/. */
const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const MUTANT = join(ROOT, `sim/dist/mutant-${process.pid}.js`);

async function buildMutant(edits: readonly Edit[]): Promise<void> {
  const edited = new Map<string, string>();
  for (const { file, find, replace } of edits) {
    const path = join(ROOT, file);
    const parts = (edited.get(path) ?? readFileSync(path, 'utf8')).split(find);
    if (parts.length !== 2) throw new Error(`${file} does not hold this exactly once: ${find}`);
    edited.set(path, parts.join(replace));
  }
  await build({
    input: join(ROOT, 'sim/seed-process.ts'),
    platform: 'node',
    external: (id) => !id.startsWith('.') && !isAbsolute(id),
    plugins: [{ name: 'mutation', load: (path) => edited.get(path) }],
    output: { file: MUTANT, codeSplitting: false },
  });
}

async function firstFailure({ edits, focus }: Mutation, lastSeed: number): Promise<RunResult | undefined> {
  const all = Array.from({ length: lastSeed }, (_, i) => i + 1);
  const seeds = all.filter((seed) => focus === undefined || focusNameOf(seed) === focus);
  let failed: RunResult | undefined;
  const ended = (result: RunResult): void => {
    if (result.failure !== null) failed = result;
  };
  await buildMutant(edits);
  await runSeeds(seeds, 1, () => failed !== undefined, ended, MUTANT).finally(() => rmSync(MUTANT));
  return failed;
}

const { values, positionals } = parseArgs({
  options: { seeds: { type: 'string', default: '2000' } },
  allowPositionals: true,
});
const unknown = positionals.find((wanted) => !MUTATIONS.some(({ name }) => name === wanted));
if (unknown !== undefined) throw new Error(`sim/mutation-list.ts has no mutation ${unknown}`);
for (const mutation of MUTATIONS) {
  if (positionals.length > 0 && !positionals.includes(mutation.name)) continue;
  const failed = await firstFailure(mutation, Number(values.seeds));
  if (failed === undefined) process.exitCode = 1;
  const rule = failed?.failure?.rule ?? `NOT CAUGHT by ${values.seeds} seeds`;
  console.log(`| \`${mutation.name}\` | ${failed?.seed ?? ''} | ${rule} |`);
}
