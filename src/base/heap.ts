/** A binary heap, which gives the least item first. */
export class Heap<Item> {
  readonly #items: Item[] = [];
  readonly #isLess: (a: Item, b: Item) => boolean;

  constructor(isLess: (a: Item, b: Item) => boolean) {
    this.#isLess = isLess;
  }

  get size(): number {
    return this.#items.length;
  }

  peek(): Item | undefined {
    return this.#items[0];
  }

  push(item: Item): void {
    const items = this.#items;
    let at = items.length;
    for (; at > 0 && this.#isLess(item, items[(at - 1) >> 1] as Item); at = (at - 1) >> 1)
      items[at] = items[(at - 1) >> 1] as Item;
    items[at] = item;
  }

  pop(): Item | undefined {
    const least = this.peek();
    const last = this.#items.pop();
    if (this.#items.length > 0) this.#sink(last as Item);
    return least;
  }

  #sink(item: Item): void {
    const items = this.#items;
    let at = 0;
    for (let child = 2 * at + 1; child < items.length; child = 2 * at + 1) {
      if (child + 1 < items.length && this.#isLess(items[child + 1] as Item, items[child] as Item)) child += 1;
      if (!this.#isLess(items[child] as Item, item)) break;
      items[at] = items[child] as Item;
      at = child;
    }
    items[at] = item;
  }
}
