/** Spreads seeds over processes. */
import { type ChildProcess, fork } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { RunResult } from './run.ts';

/**
 * Most of what a seed allocates dies with it, and the other cores have seeds of their own. On starved cores, V8's threads that compile
 * can also crash the process (nodejs/node#64841).
 */
const NODE_FLAGS = ['--min-semi-space-size=32', '--max-semi-space-size=32', '--single-threaded'];

/** Calls `ended` for each seed as it ends; begins no more once `isOver`. */
export async function runSeeds(
  seeds: readonly number[],
  jobs: number,
  isOver: () => boolean,
  ended: (result: RunResult) => void,
  file = fileURLToPath(new URL('./seed-process.js', import.meta.url)),
): Promise<void> {
  let next = 0;
  const work = (): Promise<void> =>
    new Promise((resolve, reject) => {
      const child: ChildProcess = fork(file, { execArgv: [...process.execArgv, ...NODE_FLAGS] });
      let seed: number | undefined;
      const give = (): void => {
        seed = isOver() ? undefined : seeds[next];
        next += 1;
        if (seed === undefined) {
          child.disconnect();
          resolve();
        } else child.send(seed);
      };
      child.on('message', (result: RunResult) => {
        ended(result);
        give();
      });
      child.on('error', reject);
      child.on('exit', (code, signal) => {
        if (seed !== undefined) reject(new Error(`the process of seed ${seed} ended with ${signal ?? `code ${code}`}`));
      });
      give();
    });
  await Promise.all(Array.from({ length: Math.max(1, Math.min(jobs, seeds.length)) }, work));
}
