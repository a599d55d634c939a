/** Medians and spreads: a handful of rounds is too few for anything finer. */

export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
  readonly count: number;
}

export function spreadOf(values: readonly number[]): Spread {
  const sorted = values.filter((value) => !Number.isNaN(value)).sort((a, b) => a - b);
  const middle = sorted.length >> 1;
  const high = sorted[middle] ?? Number.NaN;
  const median = sorted.length % 2 === 1 ? high : ((sorted[middle - 1] ?? Number.NaN) + high) / 2;
  return { median, min: sorted[0] ?? Number.NaN, max: sorted.at(-1) ?? Number.NaN, count: sorted.length };
}

/** The median and the range, in three digits. */
export function spreadText(values: readonly number[]): string {
  const { median, min, max } = spreadOf(values);
  const text = (value: number): string => Number(value.toPrecision(3)).toLocaleString('en-US');
  return text(min) !== text(max) ? `${text(median)} (${text(min)}–${text(max)})` : text(median);
}

/** Round by round, as far as both sides have rounds. */
export function ratiosOf(ours: readonly number[], theirs: readonly number[]): number[] {
  return ours.slice(0, theirs.length).map((value, round) => value / (theirs[round] as number));
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
