/** The simulator's command: which seeds to run, and what to say of them. See docs/internals/simulator.md. */
import { randomInt } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { type Arguments, HELP, parseArguments } from './arguments.ts';
import { focusNameOf, OWN_SEEDS } from './focus.ts';
import { runSeeds } from './many-seeds.ts';
import { failureReport, summaryOf } from './report.ts';
import { type RunResult, runSeed } from './run.ts';
import { shrink } from './shrink.ts';
import { READ_ERRORS_SEED_FIRST } from './swarm.ts';
import { coverageReport } from './transitions/coverage.ts';

interface PinnedSeed {
  readonly seed: number;
  readonly why: string;
}

const SEED_BOUND = 2 ** 32;
/** A line of progress for each so many seeds. */
const PROGRESS_SEEDS = 500;

async function main(): Promise<number> {
  const options = parseArguments(process.argv.slice(2));
  if (options.help) {
    console.log(HELP);
    return 0;
  }
  if (options.seed !== null) return await one(options, options.seed);
  const offset = OWN_SEEDS.find(({ focus }) => focus === options.focus)?.first ?? 0;
  const from = options.from ?? offset + randomInt(READ_ERRORS_SEED_FIRST, SEED_BOUND - options.seeds);
  const fresh = Array.from({ length: options.seeds }, (_, i) => from + i);
  const pinned = options.pinned || options.from === null ? pinnedSeeds().map(({ seed }) => seed) : [];
  const isWanted = (seed: number): boolean => options.focus === undefined || focusNameOf(seed) === options.focus;
  return await many(options, [...new Set([...pinned, ...fresh])].filter(isWanted));
}

async function one(options: Arguments, seed: number): Promise<number> {
  const started_ms = performance.now();
  const result = await runSeed({ seed, ...(options.trace ? { trace: (line: string) => console.log(line) } : {}) });
  const took_ms = performance.now() - started_ms;
  console.log(summaryOf(result));
  if (options.stats) console.log(`${Math.round((result.events / took_ms) * 1_000)} events a second`);
  if (options.twice && !(await isRepeated(result))) return 1;
  if (result.failure === null) return 0;
  console.log(failureReport(result));
  if (options.shrink) {
    const least = await shrink(result, (faults) => console.log(`fails with ${faults} faults`));
    console.log(failureReport(least));
  }
  return 1;
}

async function many(options: Arguments, seeds: readonly number[]): Promise<number> {
  const started_ms = performance.now();
  let events = 0;
  let acknowledged = 0;
  let failed = 0;
  let ended = 0;
  let isInterrupted = false;
  const results: RunResult[] = [];
  const failures: string[] = [];
  const covered = new Set<string>();
  const isOver = (): boolean => isInterrupted || (options.first && failed > 0);
  // A long run may be ended at any time: it says where it was, and another one goes on from there.
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.once(signal, () => (isInterrupted = true));
  await runSeeds(seeds, options.jobs, isOver, (result) => {
    events += result.events;
    acknowledged += result.acknowledged;
    for (const pair of result.covered) covered.add(pair);
    ended += 1;
    if (ended % PROGRESS_SEEDS === 0 && ended < seeds.length)
      console.log(`${ended} of ${seeds.length}, ${failed} failed`);
    if (options.twice) results.push(result);
    if (result.failure === null) return;
    failed += 1;
    failures.push(`seed ${result.seed} failed: ${result.failure.rule}`);
    console.log(failureReport(result));
  });
  const took_s = (performance.now() - started_ms) / 1_000;
  if (options.twice) {
    for (const result of results) if (!(await isRepeated(result))) failed += 1;
  }
  console.log(coverageReport(covered));
  // Again, because only the end of a long log may be kept.
  for (const line of failures) console.log(line);
  // They are given out in order, and those that had begun have ended.
  if (ended < seeds.length) console.log(`interrupted; the next seed is ${seeds[ended]}`);
  console.log(`${ended} seeds, ${failed} failed; ${acknowledged} operations acknowledged; ${took_s.toFixed(1)} s`);
  if (options.stats)
    console.log(`${events} events, ${Math.round(events / took_s)} a second in ${options.jobs} processes`);
  return failed === 0 ? 0 : 1;
}

async function isRepeated(result: RunResult): Promise<boolean> {
  const again = await runSeed({ seed: result.seed });
  if (again.hash === result.hash && again.events === result.events) return true;
  console.log(`Seed ${result.seed} does not repeat itself: ${result.hash} and ${again.hash}`);
  return false;
}

function pinnedSeeds(): PinnedSeed[] {
  // From sim/dist/.
  return JSON.parse(readFileSync(new URL('../pinned-seeds.json', import.meta.url), 'utf8')) as PinnedSeed[];
}

main().then(
  (code) => {
    process.exitCode = code;
  },
  (error: unknown) => {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 2;
  },
);
