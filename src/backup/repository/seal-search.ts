/** Finds seals in one chain by a few pages of its names, which sort by number. A bucket can list only forwards. */
import type { Files } from './files.ts';
import { CLOCK_TOLERANCE_MS, joined } from './order.ts';
import type { SealRef } from './types.ts';

/** What a bucket gives in one answer. */
export const PAGE_SEALS = 1_000;
/** A fork leaves a few seals with the last numbers, and the one with the last place may be any of them. */
export const FORK_SEALS = 8;
const GALLOP = 4;
const GUESSES = 3;

/** The last seals, oldest first. It takes one request if `reached`, a number that the chain once had, is within a page of its end. */
export async function tailOf(files: Files, chain: string, reached: number): Promise<SealRef[]> {
  let tail: SealRef[] = [];
  let [found, absent] = [0, Number.POSITIVE_INFINITY];
  for (let from = reached < PAGE_SEALS / 2 ? 1 : reached - FORK_SEALS; ; ) {
    const { seals, isLast } = await files.page(chain, from, PAGE_SEALS);
    if (seals.length === 0) absent = from;
    else {
      if (isLast) return joined(from <= found ? tail : [], seals);
      tail = seals;
      found = Math.max(from + 1, ...seals.map(({ number }) => number));
    }
    if (absent <= Math.max(1, found)) return tail;
    const next = Math.min(GALLOP * found, Math.floor((found + absent) / 2));
    from = absent - found < PAGE_SEALS ? Math.max(1, found) : Math.max(1, next);
  }
}

/** Adds to the first seals of a chain some that come after a time, if their interval leads there. That saves the search for its end. */
export async function beyond(
  files: Files,
  known: readonly SealRef[],
  time_ms: number,
): Promise<readonly SealRef[] | null> {
  let seals = known;
  for (let guess = 0; guess < GUESSES; guess++) {
    const [first, last] = [seals[0], seals.at(-1)];
    if (first === undefined || last === undefined || last.time_ms <= first.time_ms || last.time_ms > time_ms)
      return null;
    const ahead = ((time_ms - last.time_ms) * (last.number - first.number)) / (last.time_ms - first.time_ms);
    const page = await files.page(
      last.chain,
      last.number + Math.max(0, Math.floor(ahead - PAGE_SEALS / 2)),
      PAGE_SEALS,
    );
    seals = joined(seals, page.seals);
    if (page.seals.some((seal) => seal.time_ms > time_ms)) return seals;
    if (page.isLast) return null;
  }
  return null;
}

/** Adds the seals on both sides of a time to `known`, which has the first of their chain, and the last or one after that time. */
export async function around(files: Files, known: readonly SealRef[], time_ms: number): Promise<readonly SealRef[]> {
  let seals = known;
  for (let step = 0; ; step++) {
    const at = seals.findLastIndex((seal) => seal.time_ms <= time_ms);
    const [before, after] = [seals[at], seals[at + 1]];
    if (before === undefined || after === undefined) return seals;
    const [numbers, span_ms] = [after.number - before.number, after.time_ms - before.time_ms];
    if (numbers <= 1) {
      // What looks like a pause may be a clock that was ahead for a while, and then the time comes later in the chain.
      const isWhole = new Set(seals.map(({ number }) => number)).size === seals.at(-1)?.number;
      return span_ms <= CLOCK_TOLERANCE_MS || isWhole ? seals : files.seals(before.chain);
    }
    // Seals come at even intervals, so the first guess is usually right. Halving bounds the other cases.
    const share = step % 2 === 0 ? (time_ms - before.time_ms) / span_ms : 0.5;
    const from = before.number + Math.max(0, Math.floor(numbers * share - PAGE_SEALS / 2));
    const more = joined(seals, (await files.page(before.chain, from, PAGE_SEALS)).seals);
    if (more.length === seals.length) return files.seals(before.chain);
    seals = more;
  }
}
