/** Finds seals in one chain by a few pages of its names, which sort by number. A bucket can list only forwards. */
import type { Files } from './files.ts';
import { joined } from './order.ts';
import type { SealRef } from './types.ts';

/** What a bucket gives in one answer. */
export const PAGE_SEALS = 1_000;
/** A fork leaves a few seals with the last numbers, and the one with the last place may be any of them. */
export const FORK_SEALS = 8;
const GALLOP = 4;

/** The last seals, oldest first. It takes one request if `reached`, a number that the chain once had, is within a page of its end. */
export async function tailOf(files: Files, chain: string, reached: number): Promise<SealRef[]> {
  let tail: SealRef[] = [];
  let [found, absent] = [0, Number.POSITIVE_INFINITY];
  for (let from = reached < PAGE_SEALS / 2 ? 1 : reached - FORK_SEALS; ;) {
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

/** Adds the seals on both sides of a time to `known`, which has both ends of a chain whose times never go back. */
export async function around(files: Files, known: readonly SealRef[], time_ms: number): Promise<readonly SealRef[]> {
  let seals = known;
  for (let step = 0; ; step++) {
    const at = seals.findLastIndex((seal) => seal.time_ms <= time_ms);
    const [before, after] = [seals[at], seals[at + 1]];
    if (before === undefined || after === undefined) return seals;
    const [numbers, span_ms] = [after.number - before.number, after.time_ms - before.time_ms];
    if (numbers <= 1) return seals;
    // Seals come at even intervals, so the first guess is usually right. Halving bounds the other cases.
    const share = step % 2 === 0 ? (time_ms - before.time_ms) / span_ms : 0.5;
    const from = before.number + Math.max(0, Math.floor(numbers * share - PAGE_SEALS / 2));
    const more = joined(seals, (await files.page(before.chain, from, PAGE_SEALS)).seals);
    if (more.length === seals.length) return files.seals(before.chain);
    seals = more;
  }
}
