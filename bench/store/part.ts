/** What the parts of `npm run bench -- store` share. */

import { createReadStream, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import { IS_SMOKE } from '../all/record.ts';
import type { ComparedRow } from '../comparison.ts';
import { pause } from '../load/run.ts';
import { settle } from '../measure/processes.ts';
import type { Subject } from '../speed/subjects.ts';
import { sum } from '../statistics.ts';

/** Every side keeps each key three times. */
export const COPIES = 3;
const READ_BYTES = 1024 * 1024;
/** Sorted files merge a stripe that has not been written for 30 s and a flush interval, and look for such stripes every 15 s. */
const QUIET_MERGES_MS = 56_000;
const MERGES_TIMEOUT_MS = 600_000;

export interface Side {
  readonly subject: Subject;
  /** All its servers keep their data below it. */
  readonly folder: string;
}

export interface Part {
  readonly hasPeers: boolean;
  measure(
    sides: readonly Side[],
    settings: Readonly<Record<'keys' | 'rounds' | 'turns' | 'seconds', number>>,
  ): AsyncGenerator<ComparedRow>;
}

export function isPeer({ subject }: Side): boolean {
  return subject.kind === 'redis' || subject.kind === 'kvrocks';
}

/** For each side its figures. Each turn begins when all are quiet, and every second round goes backwards. */
export async function inTurns<Figure>(
  sides: readonly Side[],
  rounds: number,
  turn: (side: Side) => Promise<Figure>,
): Promise<Figure[][]> {
  const figures = new Map(sides.map((side): [Side, Figure[]] => [side, []]));
  for (let round = 0; round < rounds; round++) {
    for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
      await Promise.all(sides.map(({ subject }) => subject.untilQuiet()));
      figures.get(side)?.push(await turn(side));
    }
  }
  return [...figures.values()];
}

/** Also waits for the merges that begin only after a pause. They would fall into the next side's turn, and the device's counters are shared. */
export async function untilMerged(side: Side): Promise<void> {
  const { subject } = side;
  await subject.untilQuiet();
  if (isPeer(side) || IS_SMOKE) return;
  await pause(QUIET_MERGES_MS);
  await subject.untilQuiet();
  // Merges that wait for the device look idle for a moment.
  if (!(await settle(subject.pids, MERGES_TIMEOUT_MS))) throw new Error(`the merges of ${subject.name} do not end`);
}

/** Of one copy, without the log. NaN for Redis, which has no store. */
export function storeBytes({ folder, subject }: Side): number {
  if (subject.kind === 'redis') return Number.NaN;
  return sum(storeFiles(folder).map((path) => statSync(path, { throwIfNoEntry: false })?.size ?? 0)) / COPIES;
}

/** Reads its files once. Some kernels drop pages that lie idle, as those of one side do for the minutes that the next is loaded. */
export async function cacheFiles({ folder }: Side): Promise<void> {
  for (const path of storeFiles(folder)) {
    await finished(createReadStream(path, { highWaterMark: READ_BYTES }).resume()).catch(
      (error: NodeJS.ErrnoException) => {
        if (error.code !== 'ENOENT' && error.code !== 'EISDIR') throw error;
      },
    );
  }
}

function storeFiles(folder: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => /\/store\/|\.(sst|blob)$/.test(path))
    .map((path) => join(folder, path));
}

/** With the seed of the turn before, a turn would meet the same keys, and find them in a cache. */
export function freshSeed(): number {
  return 1 + Math.floor(Math.random() * 2 ** 30);
}
