/**
 * Judges searches by the writes of their clients. A search is no snapshot: of each key it may see any version that the key can have had
 * while it ran, which excludes those that an acknowledged write had replaced before. Rules:
 *
 * 1. Each hit is such a version, and matches. No key comes twice, and hits are in the order of their ranks.
 * 2. A key that matches throughout is left out only of a full page, and only if it did not rank before the last hit throughout.
 * 3. The count includes every key that matches throughout, and none that never does.
 */
import { Violation } from './violation.ts';

export interface Write<Document> {
  readonly version: number;
  /** Undefined for a deletion. */
  readonly document: Document | undefined;
  /** Infinite unless it is acknowledged, since a write with an unknown outcome may happen at any later time. */
  endedAt: number;
}

export interface Search<Document> {
  readonly text: string;
  readonly limit: number;
  matches(document: Document): boolean;
  /** The least comes first. Without it, any order is right. */
  rank?(document: Document, key: number): number;
}

export interface Found {
  readonly hits: readonly { readonly key: number; readonly version: number }[];
  readonly count?: number;
}

/** Keys are numbered from 0. Times are stamps of the scheduler, and a version is the time at which its write began. */
export class SearchHistory<Document> {
  readonly #writes: Set<Write<Document>>[];

  constructor(keys: number) {
    this.#writes = Array.from({ length: keys }, () => new Set([{ version: 0, document: undefined, endedAt: 0 }]));
  }

  begin(key: number, version: number, document: Document | undefined): Write<Document> {
    const write = { version, document, endedAt: Number.POSITIVE_INFINITY };
    this.#writes[key]?.add(write);
    return write;
  }

  refused(key: number, write: Write<Document>): void {
    this.#writes[key]?.delete(write);
  }

  /** When the answer has just come. Throws a `Violation`. */
  check(search: Search<Document>, begunAt: number, { hits, count }: Found): void {
    const broken = (rule: string, text: string): Violation =>
      new Violation(`search-${rule}`, `${search.text} ${text}; its hits are ${JSON.stringify(hits)}`);
    const visible = this.#writes.map((writes) => visibleFrom(begunAt, [...writes]));
    const matches = ({ document }: Write<Document>): boolean => document !== undefined && search.matches(document);
    const rankOf = ({ document }: Write<Document>, key: number): number =>
      search.rank?.(document as Document, key) ?? 0;
    const describe = (key: number): string => `key ${key} of ${JSON.stringify(visible[key])}`;
    const keys = new Set<number>();
    let lastRank = Number.NEGATIVE_INFINITY;
    for (const { key, version } of hits) {
      const write = visible[key]?.find((each) => each.version === version);
      if (keys.has(key)) throw broken('repeats', `repeats ${describe(key)}`);
      if (write === undefined || !matches(write)) throw broken('stale', `finds ${describe(key)}`);
      if (rankOf(write, key) < lastRank) throw broken('order', `is late with ${describe(key)}`);
      keys.add(key);
      lastRank = rankOf(write, key);
    }
    for (const [key, writes] of visible.entries()) {
      if (keys.has(key) || !writes.every(matches)) continue;
      if (hits.length < search.limit || writes.every((write) => rankOf(write, key) < lastRank))
        throw broken('misses', `misses ${describe(key)}`);
    }
    if (hits.length > search.limit) throw broken('count', 'exceeds its limit');
    const least = visible.filter((writes) => writes.every(matches)).length;
    const most = visible.filter((writes) => writes.some(matches)).length;
    if (count !== undefined && (count < least || count > most))
      throw broken('count', `counts ${count} in place of ${least} to ${most}`);
  }
}

function visibleFrom<Document>(time: number, writes: readonly Write<Document>[]): Write<Document>[] {
  const settled = writes.findLast(({ endedAt }) => endedAt < time)?.version ?? 0;
  return writes.filter(({ endedAt }) => endedAt >= settled);
}
