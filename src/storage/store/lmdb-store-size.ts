/**
 * Estimates the bytes of a key range from a sample of the tree (Knuth's estimator): of the subtrees that lie wholly in the range a
 * few are read, evenly spaced, and stand for the others. A range of few pages is counted exactly.
 */

import type { KeyRange } from '../ordered-store.ts';
import { type Page, Pages, type Reading } from './lmdb-pages.ts';

/** About so many leaves are read for a range. */
const SAMPLES = 64;

interface Bounds {
  readonly lo: Buffer;
  readonly hi: Buffer;
}

export function* estimateRanges(ranges: readonly KeyRange[]): Reading<number> {
  const pages = yield* Pages.read();
  if (pages.data === null) return 0;
  const sampler = new Sampler(pages);
  let bytes = 0;
  for (const { lo, hi } of ranges) {
    const bounds = { lo: Buffer.from(lo, 'latin1'), hi: Buffer.from(hi, 'latin1') };
    bytes += yield* sampler.bytesBelow(pages.data.root, pages.data.depth, bounds, SAMPLES);
  }
  return Math.round(bytes);
}

class Sampler {
  readonly #pages: Pages;
  /** The page last read at each level: most ranges are empty, and lead to the same ones. */
  readonly #path = new Map<number, Page>();

  constructor(pages: Pages) {
    this.#pages = pages;
  }

  *bytesBelow(pageNumber: number, level: number, bounds: Bounds, samples: number): Reading<number> {
    const known = this.#path.get(level);
    const page = known?.number === pageNumber ? known : yield* this.#pages.page(pageNumber, level);
    this.#path.set(level, page);
    if (level === 1) return leafBytes(page, bounds);
    const first = childFor(page, bounds.lo);
    const last = childFor(page, bounds.hi);
    const inner = Math.max(0, last - first - 1);
    const share = samples / (last - first + 1);
    // The children at the ends may lie in the range only in part, so they stand for nothing but themselves.
    let bytes = yield* this.bytesBelow(page.child(first), level - 1, bounds, share);
    if (last > first) bytes += yield* this.bytesBelow(page.child(last), level - 1, bounds, share);
    const taken = Math.min(inner, Math.ceil(samples));
    for (let i = 0; i < taken; i++) {
      const child = page.child(first + 1 + Math.floor(((i + 0.5) * inner) / taken));
      bytes += ((yield* this.bytesBelow(child, level - 1, bounds, samples / taken)) * inner) / taken;
    }
    return bytes;
  }
}

function childFor(branch: Page, key: Buffer): number {
  let low = 1;
  let high = branch.count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (branch.key(middle).compare(key) <= 0) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

function leafBytes(leaf: Page, { lo, hi }: Bounds): number {
  let bytes = 0;
  for (let i = 0; i < leaf.count; i++) {
    const key = leaf.key(i);
    if (lo.compare(key) <= 0 && key.compare(hi) < 0) bytes += key.length + leaf.valueBytes(i);
  }
  return bytes;
}
