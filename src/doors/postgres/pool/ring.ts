const SLOTS_MIN = 16;
/** An empty one with more gives them back. */
const SLOTS_KEPT_MAX = 1_024;

/** A queue that allocates only to grow. `Array.shift` copies all of a large array, and a batch can have 100,000 messages under way. */
export class Ring<Item> {
  length = 0;
  /** A power of two. */
  #slots = slots<Item>(SLOTS_MIN);
  #head = 0;

  get first(): Item | undefined {
    return this.#slots[this.#head];
  }

  at(index: number): Item | undefined {
    return index < this.length ? this.#slots[(this.#head + index) & (this.#slots.length - 1)] : undefined;
  }

  push(item: Item): void {
    if (this.length === this.#slots.length) this.#grow();
    this.#slots[(this.#head + this.length) & (this.#slots.length - 1)] = item;
    this.length += 1;
  }

  unshift(item: Item): void {
    if (this.length === this.#slots.length) this.#grow();
    this.#head = (this.#head - 1) & (this.#slots.length - 1);
    this.#slots[this.#head] = item;
    this.length += 1;
  }

  shift(): Item | undefined {
    if (this.length === 0) return undefined;
    const item = this.first;
    this.#slots[this.#head] = undefined;
    this.length -= 1;
    if (this.length === 0 && this.#slots.length > SLOTS_KEPT_MAX) this.#slots = slots(SLOTS_MIN);
    this.#head = (this.#head + 1) & (this.#slots.length - 1);
    return item;
  }

  /** Takes those from the front for which `isTaken` holds. */
  shiftWhile(isTaken: (item: Item) => boolean): Item[] {
    const taken: Item[] = [];
    while (this.length > 0 && isTaken(this.first as Item)) taken.push(this.shift() as Item);
    return taken;
  }

  #grow(): void {
    const larger = slots<Item>(2 * this.length);
    for (let index = 0; index < this.length; index += 1) larger[index] = this.at(index);
    this.#slots = larger;
    this.#head = 0;
  }
}

function slots<Item>(count: number): (Item | undefined)[] {
  return Array.from({ length: count });
}
