/** Warm-up by observation: a JVM on shared cores gets faster for minutes, so no fixed time suits every server. */
import { sum } from '../statistics.ts';

const RISE_MAX = 1.03;
const WINDOWS_MAX = 60;

export interface Steady<T> {
  readonly rounds: readonly T[];
  /** How many windows came before them. */
  readonly warmupWindows: number;
}

/** Measures window after window, until the later half of the last `count` is no faster than the earlier half. */
export async function measureWhenSteady<T extends { readonly opsPerSecond: number }>(
  count: number,
  measureWindow: () => Promise<T>,
): Promise<Steady<T>> {
  const half = Math.max(1, count >> 1);
  const total = (windows: readonly T[]): number => sum(windows.map(({ opsPerSecond }) => opsPerSecond));
  const all = [await measureWindow()];
  while (all.length < WINDOWS_MAX) {
    all.push(await measureWindow());
    const rounds = all.slice(-count);
    if (all.length > count && total(rounds.slice(-half)) <= RISE_MAX * total(rounds.slice(0, half)))
      return { rounds, warmupWindows: all.length - count };
  }
  throw new Error(`the rate still rises after ${WINDOWS_MAX} windows`);
}
