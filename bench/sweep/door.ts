/** Measures the cases of one door. The sides take turns, and a ratio is taken round by round. */
import { record } from '../all/record.ts';
import { exactCpuOf_us } from '../measure/processes.ts';
import type { Profiler } from '../speed/profiler.ts';
import { ratiosOf, spreadOf, spreadText, sum } from '../statistics.ts';

/** The code of a case is compiled in a first turn, which is so many times as long as the others. */
const WARM_UP_FACTOR = 5;
/** A server that mostly waits, for its disk or for this program, is given so many times the turn's length. */
const WAITING_FACTOR = 6;
/** Reading the CPU time of all threads costs more than a cheap step. */
const LOOK_MS = 10;
const WORST_SHOWN = 5;

export interface Build {
  readonly name: string;
  readonly root: string;
  /** A folder, or empty. */
  readonly profiles: string;
}

export interface Side {
  readonly name: string;
  readonly pids: readonly number[];
  readonly profiler?: Profiler | undefined;
  /** Until the work that it has put off is done. */
  untilQuiet(): Promise<void>;
  stop(): Promise<void>;
}

/** A case at work on one side. */
export interface Trial {
  /** What the first replies looked like. It has to be the same on all sides. */
  readonly shape?: string | undefined;
  /** The µs of CPU for one operation, in each of the door's measures. */
  turn(length_ms: number): Promise<readonly number[]>;
  close(): void;
}

export interface Case<S> {
  readonly name: string;
  readonly isWrite: boolean;
  /** The peer lacks these commands. */
  readonly isOursOnly?: boolean;
  /** Each is loaded once, before the first case. */
  readonly needs: readonly ((side: S) => Promise<unknown>)[];
  open(side: S): Promise<Trial>;
}

export interface Door<S> {
  /** Whose CPU time the figures of a turn are. */
  readonly measures: readonly string[];
  readonly cases: readonly Case<S>[];
  start(build: Build, folder: string): Promise<S>;
  /** Undefined when it is not installed. */
  startPeer(folder: string): Promise<S | undefined>;
}

interface Settings {
  readonly rounds: number;
  readonly turn_ms: number;
}

interface Ratio {
  readonly name: string;
  readonly isWrite: boolean;
  readonly value: number;
}

/** `step` resolves with the number of operations that it has done. */
export async function turnOfSteps({ pids }: Side, step: () => Promise<number>, length_ms: number): Promise<number[]> {
  const used_us = (): number => sum(pids.map(exactCpuOf_us));
  const [start_us, end_ms] = [used_us(), performance.now() + length_ms * WAITING_FACTOR];
  let [operations, spent_us] = [0, 0];
  do {
    for (const look_ms = performance.now() + LOOK_MS; performance.now() < look_ms;) operations += await step();
    spent_us = used_us() - start_us;
  } while (spent_us < length_ms * 1_000 && performance.now() < end_ms);
  return [spent_us / operations];
}

/** Prints a table. The first of `own` is the working tree. False when a case has failed. */
export async function sweep<S extends Side>(
  { cases, measures }: Door<S>,
  own: readonly S[],
  peer: S | undefined,
  settings: Settings,
): Promise<boolean> {
  const sides = peer === undefined ? own : [...own, peer];
  const sidesOf = ({ isOursOnly }: Case<S>): readonly S[] => (isOursOnly ? own : sides);
  await Promise.all(
    sides.map((side) =>
      load(
        side,
        cases.filter((each) => sidesOf(each).includes(side)),
      ),
    ),
  );
  const columns = sides.flatMap(({ name }, at) => (at === 0 ? [`${name}, µs`] : [`${name}, µs`, `tree / ${name}`]));
  console.log(`\n| operation | ${columns.join(' | ')} |\n|---|${'--:|'.repeat(columns.length)}`);
  const ratios = measures.map((): Ratio[] => []);
  let hasFailed = false;
  // Reads come first, while the data is at rest.
  for (const each of cases.toSorted((a, b) => Number(a.isWrite) - Number(b.isWrite))) {
    try {
      const turns = await measureCase(each, sidesOf(each), settings);
      for (const [index, measure] of measures.entries()) {
        const [tree = [], ...others] = turns.map((rounds) => rounds.map((figures) => figures[index] as number));
        const cells = others.flatMap((other) => [medianText(other), spreadText(ratiosOf(tree, other))]);
        console.log(`| ${[index === 0 ? each.name : `… ${measure}`, medianText(tree), ...cells].join(' | ')} |`);
        const ofPeer = others[own.length - 1];
        if (ofPeer !== undefined) ratios[index]?.push({ ...each, value: spreadOf(ratiosOf(tree, ofPeer)).median });
      }
    } catch (error) {
      console.error(`${each.name} FAILED: ${error instanceof Error ? error.message : error}`);
      hasFailed = true;
    }
  }
  for (const [index, list] of ratios.entries()) {
    if (list.length === 0) continue;
    console.log(`\n${measures[index]} / ${peer?.name}: ${summaryOf(list)}`);
    recordSummary(measures[index] as string, list);
  }
  return !hasFailed;
}

async function load<S extends Side>(side: S, cases: readonly Case<S>[]): Promise<void> {
  for (const need of new Set(cases.flatMap(({ needs }) => needs)))
    await need(side).catch((cause: unknown) => {
      throw new Error(`${side.name} could not be loaded`, { cause });
    });
  await side.untilQuiet();
}

/** By side, round and measure. */
async function measureCase<S extends Side>(
  { name, open }: Case<S>,
  sides: readonly S[],
  { rounds, turn_ms }: Settings,
): Promise<(readonly number[])[][]> {
  const entrants: { trial: Trial; turns: (readonly number[])[] }[] = [];
  try {
    for (const side of sides) entrants.push({ trial: await open(side), turns: [] });
    const shapes = new Set(entrants.map(({ trial }) => trial.shape));
    if (shapes.size > 1) throw new Error(`the sides answer differently:\n${[...shapes].join('\n')}`);
    for (const { trial } of entrants) await trial.turn(WARM_UP_FACTOR * turn_ms);
    for (let round = 0; round < rounds; round += 1)
      for (const { trial, turns } of round % 2 === 0 ? entrants : entrants.toReversed())
        turns.push(await trial.turn(turn_ms));
    const { profiler, pids } = sides[0] as S;
    if (profiler !== undefined) {
      profiler.toggle(pids[0] as number);
      await entrants[0]?.trial.turn(rounds * turn_ms * 2);
      profiler.toggle(pids[0] as number);
      await profiler.keepAs(name.replaceAll(/\W+/g, '-'));
    }
    return entrants.map(({ turns }) => turns);
  } finally {
    for (const { trial } of entrants) trial.close();
  }
}

const medianText = (values: readonly number[]): string => spreadText([spreadOf(values).median]);

function meansOf(ratios: readonly Ratio[]): { group: string; mean: number; count: number }[] {
  const groups = { all: ratios, ...Object.groupBy(ratios, ({ isWrite }) => (isWrite ? 'writes' : 'reads')) };
  return Object.entries(groups).map(([group, list]) => {
    const mean = Math.exp(sum(list.map(({ value }) => Math.log(value))) / list.length);
    return { group, mean, count: list.length };
  });
}

function recordSummary(measure: string, ratios: readonly Ratio[]): void {
  for (const { group, mean } of meansOf(ratios)) record(measure, group, [mean]);
  record(measure, 'worst', [Math.max(...ratios.map(({ value }) => value))]);
  record(measure, 'operations', [ratios.length]);
}

function summaryOf(ratios: readonly Ratio[]): string {
  const means = meansOf(ratios).map(({ group, mean, count }) => `${spreadText([mean])} over ${group} (${count})`);
  const worst = ratios.toSorted((a, b) => b.value - a.value).slice(0, WORST_SHOWN);
  const lines = worst.map(({ name, value }) => `  ${spreadText([value]).padStart(6)}  ${name}`);
  return `the geometric mean is ${means.join(', ')}. The worst are:\n${lines.join('\n')}`;
}
