/** How a store's reads leave the serving thread when they need the disk (docs/internals/cold-reads.md). */
import type { Timer } from '../base/clock.ts';
import { threshold } from '../base/thresholds.ts';

/** Work begins anew after each wait, so after so many it waits on the thread. It then ends even if its blocks do not fit into memory together. */
export const COLD_WAITS_MAX = threshold('storage.cold-waits', 32, 2);

export interface ColdReads {
  /** Reads that needed the disk, those for which the thread stood still, and the calls of `whenRead`. */
  readonly misses: number;
  readonly stalls: number;
  readonly waits: number;
  /** Reads have needed the disk lately, so `prefetch` is worth its cost. */
  readonly areLikely: boolean;
  /** From now on a read that needs the disk begins in the background, and throws `error`. With null it waits. Returns the setting before. */
  interruptWith(error: Error | null): Error | null;
  /** Calls `resume` later: when the read that was interrupted last has ended, or is overdue. */
  whenRead(resume: () => void): Timer;
  /** True when the key is probably in memory. Otherwise its block is read in the background. Null is a key that the caller has itself. */
  prefetch(key: string | null): boolean;
}

const INTERRUPTED = new Error('a block is being read in the background');

/** Undefined when `read` has needed the disk, and is to be repeated after `whenRead`. `waits`: how often that has happened before. */
export function unlessCold<T>(
  cold: Pick<ColdReads, 'misses' | 'stalls' | 'interruptWith'>,
  waits: number,
  read: () => T,
): T | undefined {
  if (waits >= COLD_WAITS_MAX.value) return read();
  const { misses, stalls } = cold;
  const outer = cold.interruptWith(INTERRUPTED);
  try {
    const result = read();
    return cold.misses - cold.stalls === misses - stalls ? result : undefined;
  } catch (error) {
    if (error !== INTERRUPTED) throw error;
    return undefined;
  } finally {
    cold.interruptWith(outer);
  }
}

/** Repeats `read`, which must change nothing, until it has not needed the disk. The first attempt is made at once. */
export async function withoutStalls<T>(cold: ColdReads, read: (waits: number) => T | undefined): Promise<T> {
  for (let waits = 0; ; waits += 1) {
    const result = unlessCold(cold, waits, () => read(waits));
    if (result !== undefined) return result;
    await new Promise<void>((resolve) => cold.whenRead(resolve));
  }
}
