/** The one format in which `npm run bench -- all` keeps what a benchmark has measured. */

export const FOLKMOOT = 'Folkmoot';

export interface Figure {
  /** What was measured. */
  readonly row: string;
  /** On which side, or at which door. */
  readonly column: string;
  /** Round N of one column is compared with round N of another. */
  readonly rounds: readonly number[];
}

export interface Host {
  /** A digest, which tells two machines of one kind apart without publishing their names. */
  readonly id: string;
  readonly processor: string;
  readonly cores: number;
  readonly memory_gib: number;
  readonly kernel: string;
  readonly node: string;
}

/** What all results of one run have in common. */
export interface Origin {
  readonly commit: string;
  readonly host: Host;
  /** The sizes were tiny and the waits cut short, so the figures mean nothing. */
  readonly isSmoke: boolean;
}

export interface Result extends Origin {
  readonly benchmark: string;
  readonly version: string;
  readonly date: string;
  readonly duration_s: number;
  /** Cores that other programs used just before. */
  readonly coresBusyBefore: number;
  /** Each is what follows `npm run bench --`. */
  readonly commands: readonly string[];
  /** Names with versions. */
  readonly peers: readonly string[];
  readonly figures: readonly Figure[];
}

/** Why `result` cannot stand beside results from `origin`; undefined if it can. */
export function mismatchOf(result: Result, origin: Origin): string | undefined {
  const { benchmark, commit, host, isSmoke } = result;
  if (isSmoke !== origin.isSmoke) return `${benchmark} is ${isSmoke ? '' : 'not '}from a smoke run`;
  if (commit !== origin.commit) return `${benchmark} was measured on commit ${commit}, not on ${origin.commit}`;
  const field = (Object.keys(origin.host) as (keyof Host)[]).find((name) => host[name] !== origin.host[name]);
  if (field === undefined) return undefined;
  return `${benchmark} was measured on another host: its ${field} is ${host[field]}, not ${origin.host[field]}`;
}

/** Figures of the same row and column are further rounds of one figure. */
export function joinRounds(figures: readonly Figure[]): Figure[] {
  const joined = new Map<string, Figure>();
  for (const { row, column, rounds } of figures) {
    const key = JSON.stringify([row, column]);
    joined.set(key, { row, column, rounds: [...(joined.get(key)?.rounds ?? []), ...rounds] });
  }
  return [...joined.values()];
}
