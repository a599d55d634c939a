/** Measures a row: the subjects take turns, and each turn begins when all are quiet. */
import { cpuOf_ms, mainThreadCpuOf_ms } from '../measure/processes.ts';
import { sum } from '../statistics.ts';
import type { Row } from './rows.ts';
import type { Subject } from './subjects.ts';
import type { Outcome, Work } from './work.ts';

/** In the first round the code of the row is still to be compiled. */
const FIRST_WARMUP_FACTOR = 4;
/** Redis puts off no work, so a longer turn would show nothing new. */
const REDIS_SECONDS_MAX = 10;

export interface Settings {
  readonly rounds: number;
  readonly seconds: number;
  readonly warmup: number;
  readonly keys: number;
  /** A subject takes all its rounds at once. Together they then include the flushes, which short turns with rests would leave out. */
  readonly isUnbroken?: true;
}

export interface Turn extends Outcome {
  /** For a request, of all servers together. */
  readonly cpu_us: number;
  readonly servingCpu_us: number;
}

export interface Series {
  readonly name: string;
  readonly turns: readonly Turn[];
  /** Those that it is compared with, round by round. */
  readonly others: readonly Pick<Series, 'name' | 'turns'>[];
}

export interface RowResult {
  readonly name: string;
  readonly title: string;
  readonly series: readonly Series[];
}

interface Entrant {
  readonly name: string;
  readonly subject: Subject;
  readonly work: Work;
  readonly turns: Turn[];
}

export async function measureRow(row: Row, subjects: readonly Subject[], settings: Settings): Promise<RowResult> {
  const { name, title, work, over } = row;
  const entrants = subjects.flatMap((subject): Entrant[] => [
    { name: subject.name, subject, work, turns: [] },
    ...(typeof over === 'string'
      ? []
      : [{ name: `${subject.name}, ${over.name}`, subject, work: over.work, turns: [] }]),
  ]);
  await Promise.all(subjects.map((subject) => work.fill?.(subject, settings.keys).catch(blame(subject))));
  for (const [entrant, round] of orderOfTurns(entrants, settings)) {
    const goesOn = settings.isUnbroken && round > 0;
    if (!goesOn) await Promise.all(subjects.map((subject) => subject.untilQuiet().catch(blame(subject))));
    const warmup = goesOn ? 0 : settings.warmup * (round === 0 ? FIRST_WARMUP_FACTOR : 1);
    const profile = round === settings.rounds - 1 && entrant.work === work ? name : undefined;
    entrant.turns.push(await takeTurn(entrant, { ...settings, warmup }, profile).catch(blame(entrant)));
  }
  return { name, title, series: entrants.map((entrant) => seriesOf(entrant, entrants, row)) };
}

function orderOfTurns(entrants: readonly Entrant[], { rounds, isUnbroken }: Settings): (readonly [Entrant, number])[] {
  const all = Array.from({ length: rounds }, (_, round) => round);
  if (isUnbroken) return entrants.flatMap((entrant) => all.map((round) => [entrant, round] as const));
  return all.flatMap((round) =>
    (round % 2 === 0 ? entrants : entrants.toReversed()).map((entrant) => [entrant, round] as const),
  );
}

function blame({ name }: { readonly name: string }): (cause: Error) => never {
  return (cause) => {
    throw new Error(`${name}: ${cause.message}`, { cause });
  };
}

async function takeTurn(
  { subject, work }: Entrant,
  { keys, warmup, seconds, rounds, isUnbroken }: Settings,
  profile: string | undefined,
): Promise<Turn> {
  const { pids, profiler } = subject;
  const busiest = pids[(await work.busiestNode?.(subject)) ?? 0] as number;
  const read = () => ({
    at_ms: performance.now(),
    all_ms: sum(pids.map(cpuOf_ms)),
    serving_ms: sum(pids.map(mainThreadCpuOf_ms)),
  });
  const redis_s = Math.min(seconds, REDIS_SECONDS_MAX / (isUnbroken ? rounds : 1));
  const clocks = { begin: read(), end: read() };
  const outcome = await work.run(subject, keys, {
    warmup_ms: warmup * 1_000,
    window_ms: (subject.kind === 'redis' ? redis_s : seconds) * 1_000,
    onWindow(edge) {
      clocks[edge] = read();
      if (profile !== undefined) profiler?.toggle(busiest);
    },
  });
  if (profile !== undefined) await profiler?.keepAs(profile);
  const { rate } = outcome;
  if (!(rate > 0)) throw new Error('no request was answered');
  const { begin, end } = clocks;
  const requests = (rate * (end.at_ms - begin.at_ms)) / 1_000;
  return {
    ...outcome,
    cpu_us: ((end.all_ms - begin.all_ms) * 1_000) / requests,
    servingCpu_us: ((end.serving_ms - begin.serving_ms) * 1_000) / requests,
  };
}

/** The ratio that the row names comes first; the working tree is also set against the commit, and against itself without TLS. */
function seriesOf(entrant: Entrant, all: readonly Entrant[], { over }: Row): Series {
  const { name, subject, work, turns } = entrant;
  if (subject.kind === 'plain') return { name, turns, others: [] };
  const named = all.filter((other) =>
    typeof over === 'string' ? other.subject.kind === over : other.subject === subject && other.work === over.work,
  );
  const own = all.filter(
    (other) => subject.kind === 'tree' && ['commit', 'plain'].includes(other.subject.kind) && other.work === work,
  );
  return { name, turns, others: [...new Set([...named, ...own])].filter((other) => other !== entrant) };
}
