/**
 * Inner sizes that no client may notice: pieces, pages, batches, windows and buffers. A fault at such a boundary needs more
 * data than a random test writes, so tests shrink the boundaries by their seed. Limits that clients can see do not belong here.
 */
import { Prng } from './prng.ts';

/** Gives a node's process the seed for `shrinkThresholds`. For this project's own tests. */
export const THRESHOLD_SEED_VARIABLE = 'TEST_FOLKMOOT_THRESHOLD_SEED';

/** Read `value` where it is used: a copy that is made while the module loads would not shrink. */
export interface Threshold {
  readonly value: number;
}

interface Declared {
  value: number;
  readonly name: string;
  readonly usual: number;
  readonly least: number;
}

const declared: Declared[] = [];
let currentSeed: number | null = null;

/** Declares a threshold, at the top of a module. Every whole number from `least` to `usual` must give the same answers. */
export function threshold(name: string, usual: number, least = 1): Threshold {
  const entry = { value: usual, name, usual, least };
  entry.value = draw(entry);
  declared.push(entry);
  return entry;
}

/** Sets all thresholds of this process, also those of modules that load later; null restores them. Call it while no node runs. */
export function shrinkThresholds(seed: number | null): void {
  currentSeed = seed;
  for (const entry of declared) entry.value = draw(entry);
}

/** The thresholds that differ from their usual value, for the report of a failed test. */
export function shrunkThresholds(): Record<string, number> {
  const shrunk = declared.filter(({ value, usual }) => value !== usual);
  return Object.fromEntries(shrunk.map(({ name, value }) => [name, value]));
}

/** Depends on seed and name alone, so that a new threshold leaves the others of a pinned seed as they were. */
function draw({ name, usual, least }: Declared): number {
  if (currentSeed === null) return usual;
  let hash = currentSeed;
  for (let at = 0; at < name.length; at += 1) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  const random = new Prng(hash);
  // Some stay large, since one small threshold can keep the data from reaching another.
  if (random.chance(0.25)) return usual;
  return Math.min(usual, Math.floor(least * 16 ** random.fraction()));
}
