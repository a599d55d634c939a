/** Runs the benchmarks behind docs/performance.md on one commit and one host: `npm run bench -- all`. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { NEEDS, type NeedName } from './all/needs.ts';
import { changesOf, commitOf, thisHost } from './all/origin.ts';
import { type Benchmark, PLAN } from './all/plan.ts';
import { type Figure, joinRounds, mismatchOf, type Origin, type Result } from './all/result.ts';
import { RUN_FOLDER, readResults, removeResults, SMOKE_FOLDER, saveResult } from './all/saved.ts';
import { commandOf, runStep } from './all/step.ts';
import { coresInUse } from './measure/machine.ts';
import { Flags } from './options.ts';
import { lacksOf } from './publish/page.ts';
import { sum } from './statistics.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const NAMES = PLAN.map(({ name }) => name);
const BUSY_CORES_MAX = 0.2;

const flags = Flags.parse(
  `Runs the benchmarks behind docs/performance.md, and saves each result in ${RUN_FOLDER}/.
Run it again, and it goes on with those that have no result: ${NAMES.join(' ')}`,
  {
    only: { default: '', help: 'these benchmarks, with commas, even if they have a result' },
    fresh: { default: '', isSwitch: true, help: 'remove the saved results first' },
    smoke: { default: '', isSwitch: true, help: 'tiny sizes, to see that all works; the results cannot be published' },
  },
);
const isSmoke = flags.isOn('smoke');
const only = flags.list('only');
const folder = join(ROOT, isSmoke ? SMOKE_FOLDER : RUN_FOLDER);
const origin: Origin = { commit: commitOf(ROOT), host: thisHost(), isSmoke };
const kept = isSmoke || flags.isOn('fresh') ? [] : readResults(folder);
const wanted = PLAN.filter(({ name }) =>
  only.length > 0 ? only.includes(name) : !kept.some(({ benchmark }) => benchmark === name),
);
const versions = new Map(needsOf(wanted).map((name) => [name, NEEDS[name].version()]));

const obstacles = findObstacles();
if (obstacles.length > 0) {
  console.error(obstacles.join('\n'));
  process.exit(2);
}
// A dist/ from another commit would be measured under the name of this one.
if (spawnSync(process.execPath, [join(ROOT, 'scripts/build.js')], { stdio: 'inherit' }).status !== 0) process.exit(1);
if (flags.isOn('fresh')) removeResults(folder);

const interruption = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => interruption.abort());
const failures = new Map<string, string>();
for (const benchmark of wanted) {
  // A failure does not end the run, so that the rest of an unattended hour is not lost.
  try {
    saveResult(folder, await measure(benchmark));
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    failures.set(benchmark.name, interruption.signal.aborted ? 'interrupted' : why);
  }
  if (interruption.signal.aborted || treeChange() !== undefined) break;
}
printSummary();
process.exit(interruption.signal.aborted ? 130 : Number(failures.size > 0));

function needsOf(benchmarks: readonly Benchmark[]): NeedName[] {
  return [...new Set(benchmarks.flatMap(({ steps }) => steps.flatMap(({ needs }) => needs)))];
}

/** All at once, each with its cure. */
function findObstacles(): string[] {
  const unknown = only.filter((name) => !NAMES.includes(name));
  const missing = [...versions].flatMap(([name, version]) => (version === undefined ? [NEEDS[name]] : []));
  const mismatch = kept.map((result) => mismatchOf(result, origin)).find(Boolean);
  const change = treeChange();
  return [
    ...unknown.map((name) => `There is no benchmark "${name}". Choose from ${NAMES.join(', ')}.`),
    ...missing.map(({ title, cure }) => `${title} is missing: ${cure}.`),
    ...(mismatch === undefined ? [] : [`The saved run cannot go on: ${mismatch}. Begin a new one with --fresh.`]),
    ...(change === undefined ? [] : [change]),
  ];
}

/** A smoke run is for trying changes, so it takes any tree. */
function treeChange(): string | undefined {
  if (isSmoke) return undefined;
  if (commitOf(ROOT) !== origin.commit) return `The commit has changed. Check out ${origin.commit} to go on.`;
  const changes = changesOf(ROOT, RUN_FOLDER);
  return changes.length === 0 ? undefined : `The tree is not clean. Commit or stash these:\n${changes.join('\n')}`;
}

async function measure(benchmark: Benchmark): Promise<Result> {
  const { name, steps } = benchmark;
  const date = new Date().toISOString().slice(0, 10);
  const coresBusyBefore = isSmoke ? 0 : Number(coresInUse().toFixed(2));
  const began_ms = performance.now();
  const figures: Figure[] = [];
  for (const step of steps) {
    console.log(`\n== ${name}: ${commandOf(step, isSmoke)}`);
    figures.push(...(await runStep(step, isSmoke, interruption.signal)));
  }
  const result: Result = {
    benchmark: name,
    ...origin,
    version: (JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as { version: string }).version,
    date,
    duration_s: Math.round((performance.now() - began_ms) / 1_000),
    coresBusyBefore,
    commands: steps.map((step) => commandOf(step, isSmoke)),
    peers: needsOf([benchmark]).flatMap((need) =>
      versions.get(need) ? [`${NEEDS[need].title} ${versions.get(need)}`] : [],
    ),
    figures: joinRounds(figures),
  };
  const problem = treeChange() ?? (lacksOf(result).join('; ') || undefined);
  if (problem !== undefined) throw new Error(problem);
  return result;
}

function printSummary(): void {
  const results = readResults(folder).filter(
    ({ benchmark }) => !isSmoke || wanted.some(({ name }) => name === benchmark),
  );
  console.log(`\n${isSmoke ? 'A smoke run' : 'The run'} of commit ${origin.commit}, on ${origin.host.processor}:`);
  for (const { name } of isSmoke ? wanted : PLAN) {
    const result = results.find(({ benchmark }) => benchmark === name);
    const state = failures.has(name) ? `FAILED: ${failures.get(name)}` : stateOf(result);
    console.log(`  ${name.padEnd(10)}${state}`);
  }
  console.log(`  ${'in all'.padEnd(10)}${sum(results.map(({ duration_s }) => duration_s))} s`);
  if (!isSmoke && failures.size === 0 && results.length === PLAN.length) console.log('Next: npm run bench -- publish');
}

function stateOf(result: Result | undefined): string {
  if (result === undefined) return 'not measured';
  const busy = result.coresBusyBefore > BUSY_CORES_MAX ? `; ${result.coresBusyBefore} cores were BUSY before it` : '';
  return `${result.duration_s} s${busy}`;
}
