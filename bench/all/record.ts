/** The side of a benchmark's program that faces `npm run bench -- all`. A program that is run alone is not affected by it. */
import { appendFileSync } from 'node:fs';
import { type Figure, FOLKMOOT } from './result.ts';

/** Variables rather than flags, since they also reach a program that starts itself again in a network namespace. */
export const FIGURES_VARIABLE = 'BENCH_FIGURES';
export const SMOKE_VARIABLE = 'BENCH_SMOKE';

const SMOKE_WAIT_MS = 500;

export const IS_SMOKE = process.env[SMOKE_VARIABLE] === 'true';

/** For a fixed wait or warm-up, which would make a smoke run take minutes. */
export function shortInSmoke(wait_ms: number): number {
  return IS_SMOKE ? Math.min(wait_ms, SMOKE_WAIT_MS) : wait_ms;
}

/** Hands a figure over. A later call for the same row and side adds rounds. */
export function record(row: string, side: string, rounds: readonly number[]): void {
  const file = process.env[FIGURES_VARIABLE];
  // NaN marks what a side does not have, such as the size of Redis's store. If a table needs the figure, its absence fails the benchmark.
  if (file === undefined || !rounds.every(Number.isFinite)) return;
  // Tables name their columns, which must not change with a peer's version.
  const column = side.replace(/^(working )?tree/, FOLKMOOT).replace(/ \d+(\.\d+)+$/, '');
  appendFileSync(file, `${JSON.stringify({ row, column, rounds } satisfies Figure)}\n`);
}
