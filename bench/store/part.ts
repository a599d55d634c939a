/** What the parts of `npm run bench -- store` share. */
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import type { ComparedRow } from '../comparison.ts';
import type { Subject } from '../speed/subjects.ts';
import { sum } from '../statistics.ts';

/** Every side keeps each key three times. */
export const COPIES = 3;

export interface Side {
  readonly subject: Subject;
  /** All its servers keep their data below it. */
  readonly folder: string;
}

export interface Part {
  readonly hasPeers: boolean;
  measure(
    sides: readonly Side[],
    settings: Readonly<Record<'keys' | 'rounds' | 'seconds' | 'turns', number>>,
  ): AsyncGenerator<ComparedRow>;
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

/** Of one copy, without the log. NaN for Redis, which has no store. */
export function storeBytes({ folder, subject }: Side): number {
  if (subject.kind === 'redis') return Number.NaN;
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter((path) =>
    /\/store\/|\.(sst|blob)$/.test(path),
  );
  return sum(files.map((path) => statSync(join(folder, path), { throwIfNoEntry: false })?.size ?? 0)) / COPIES;
}

/** With the seed of the turn before, a turn would meet the same keys, and find them in a cache. */
export function freshSeed(): number {
  return 1 + Math.floor(Math.random() * 2 ** 30);
}
