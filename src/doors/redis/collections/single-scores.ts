/**
 * The order of scores as cluster version 6 has it: one entry for each member, below a counted index. A sorted set keeps it until its first
 * write at version 7.
 *
 *   's' | score | member  ->  its data
 */
import type { CountedIndex } from './counted-index.ts';
import { Order, OrderEnd } from './element-keys.ts';
import type { ElementSpace, ElementVisitor } from './element-space.ts';
import type { Entry } from './entry-page.ts';
import type { ScoreOrder } from './score-order.ts';

export class SingleScores implements ScoreOrder {
  readonly #space: ElementSpace;
  readonly #index: CountedIndex;

  constructor(space: ElementSpace, index: CountedIndex) {
    this.#space = space;
    this.#index = index;
  }

  has(key: string): boolean {
    return this.#space.get(Order.score + key) !== undefined;
  }

  rankOf(key: string): number {
    return this.#index.rankOf(key);
  }

  visitFrom(rank: number, reverse: boolean, visit: ElementVisitor): void {
    const first = Order.score + (this.#index.at(rank) as string);
    const [lo, hi] = reverse ? [Order.score, `${first}\0`] : [first, OrderEnd.score];
    this.#space.scan(lo, hi, reverse, (key, data) => visit(key.slice(1), data));
  }

  insert({ key, data }: Entry): void {
    this.#space.put(Order.score + key, data);
    this.#index.inserted(key);
  }

  remove(key: string): void {
    this.#space.delete(Order.score + key);
    this.#index.removed(key);
  }

  replace(key: string, entry: Entry): void {
    if (key === entry.key) this.#space.put(Order.score + key, entry.data);
    else {
      this.remove(key);
      this.insert(entry);
    }
  }

  deleteRanks(from: number, to: number): void {
    this.#index.deleteRanks(from, to);
  }

  fill(entries: readonly Entry[]): void {
    for (const { key, data } of entries) this.#space.put(Order.score + key, data);
    this.#index.build(entries.map(({ key }) => key));
  }
}
