/**
 * The order of seals, and what can be said about their times.
 *
 * A seal's place is the epoch of its writer (writer-epoch.ts) and that writer's count of moments. Its time is a label: it serves
 * `--time` and the rules of `--keep`, and never says which seal is newer. Releases before 0.5 name no place. For their seals the time
 * stands in for the epoch, so a writer that finds them begins above, and what such a release adds later comes later.
 */
import type { SealRef } from './types.ts';

const EPOCH_DIGITS = 12;
const COUNT_DIGITS = 8;
const RANDOM_DIGITS = 8;
const PLACE_IN_NAME = new RegExp(`-([0-9a-f]{${EPOCH_DIGITS + COUNT_DIGITS}})[0-9a-f]{${RANDOM_DIGITS}}$`);
/** Leaves room for the epochs after a time that is absurd. */
const TIME_AS_EPOCH_MAX = 2 ** 47;
/** Clocks that are this close count as agreeing. */
export const CLOCK_TOLERANCE_MS = 120_000;

/** Places sort as text. */
export function placeOf(epoch: number, count: number): string {
  return epoch.toString(16).padStart(EPOCH_DIGITS, '0') + count.toString(16).padStart(COUNT_DIGITS, '0');
}

export function epochOf(place: string): number {
  return Number.parseInt(place.slice(0, EPOCH_DIGITS), 16);
}

/** Gives each seal its place, and sorts them, oldest first. */
export function inOrder<Named extends Omit<SealRef, 'place'>>(seals: readonly Named[]): (Named & SealRef)[] {
  const lastOfChain = new Map<string, string>();
  const placed = seals
    .toSorted((a, b) => a.number - b.number)
    .map((seal) => {
      const before = lastOfChain.get(seal.chain) ?? '';
      const byTime = placeOf(Math.min(seal.time_ms, TIME_AS_EPOCH_MAX), 0);
      const place = PLACE_IN_NAME.exec(seal.name)?.[1] ?? (compare(byTime, before) > 0 ? byTime : before);
      if (place > before) lastOfChain.set(seal.chain, place);
      return { ...seal, place };
    });
  return placed.sort(byPlace);
}

export function byPlace(a: SealRef, b: SealRef): number {
  return compare(a.place, b.place) || a.number - b.number || compare(a.name, b.name);
}

/** Of two listings of one chain, each seal once, oldest first. */
export function joined(a: readonly SealRef[], b: readonly SealRef[]): SealRef[] {
  return inOrder([...new Map([...a, ...b].map((seal) => [seal.name, seal])).values()]);
}

/** False for a seal of a release before 0.5. */
export function hasOwnPlace({ name }: SealRef): boolean {
  return PLACE_IN_NAME.test(name);
}

function compare(a: string, b: string): number {
  return a < b ? -1 : Number(a > b);
}

/** The last time that is not later; of several seals with that time, the newest. */
export function sealAt(seals: readonly SealRef[], time_ms: number): SealRef | undefined {
  return seals.filter((seal) => seal.time_ms <= time_ms).reduce<SealRef | undefined>(laterOf, undefined);
}

function laterOf(found: SealRef | undefined, next: SealRef): SealRef {
  return found === undefined || next.time_ms >= found.time_ms ? next : found;
}

/** No seal can have been made later: neither after the newest one, nor after now. */
export function latestTime(seals: readonly SealRef[], now_ms: number): number {
  return Math.min(seals.at(-1)?.time_ms ?? now_ms, now_ms);
}

/** A seal with a later time is dated ahead. */
export function credibleUntil(seals: readonly SealRef[], now_ms: number): number {
  return latestTime(seals, now_ms) + CLOCK_TOLERANCE_MS;
}

/** One line for each chain that has a time which cannot be true, or contradicts that of the next seal. */
export function wrongTimes(seals: readonly SealRef[], now_ms: number): string[] {
  const lines = new Map<string, string>();
  for (const [at, { chain, time_ms }] of seals.entries()) {
    const next = seals[at + 1];
    const dated = (): string => `a clock was wrong: backup ${chain} has a restore point dated ${isoOf(time_ms)}`;
    if (next !== undefined && time_ms > next.time_ms + CLOCK_TOLERANCE_MS)
      lines.set(chain, `${dated()}, which was made before one dated ${isoOf(next.time_ms)}`);
    else if (time_ms > now_ms + CLOCK_TOLERANCE_MS && !lines.has(chain))
      lines.set(chain, `${dated()}, which by this machine's clock is in the future`);
  }
  return [...lines.values()];
}

function isoOf(time_ms: number): string {
  return new Date(time_ms).toISOString();
}
