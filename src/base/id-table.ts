/**
 * Gives out ids for values that come and go quickly. A long-lived Map is costly for that: it moves to a new table again and again, and
 * each old one keeps its values from being collected young.
 */
const ID_MAX = 0x7fff_ffff;

export class IdTable<Value> {
  size = 0;
  /** Ids rise from here, and begin again with 1 after 2^31. */
  lastId: number;
  /** An id's low bits are its index. At most half of the places are taken. */
  #ids = new Int32Array(16);
  #values = new Array<Value | undefined>(16).fill(undefined);

  constructor(lastId: number) {
    this.lastId = lastId;
  }

  /** Returns its id, which is above 0. */
  add(value: Value): number {
    if (2 * this.size >= this.#ids.length) this.#grow();
    do this.lastId = (this.lastId % ID_MAX) + 1;
    while (this.#ids[this.#indexOf(this.lastId)] !== 0);
    this.#put(this.lastId, value);
    this.size += 1;
    return this.lastId;
  }

  get(id: number): Value | undefined {
    const index = this.#indexOf(id);
    return this.#ids[index] === id ? this.#values[index] : undefined;
  }

  /** Returns what was there. */
  remove(id: number): Value | undefined {
    const value = this.get(id);
    if (value === undefined) return undefined;
    this.#ids[this.#indexOf(id)] = 0;
    this.#values[this.#indexOf(id)] = undefined;
    this.size -= 1;
    return value;
  }

  /** In no order. */
  values(): Value[] {
    return this.#values.filter((value) => value !== undefined);
  }

  /** Returns them by their ids. */
  removeAll(): Value[] {
    return Array.from(this.#ids.filter((id) => id !== 0).sort(), (id) => this.remove(id) as Value);
  }

  #indexOf(id: number): number {
    return id & (this.#ids.length - 1);
  }

  #put(id: number, value: Value | undefined): void {
    this.#ids[this.#indexOf(id)] = id;
    this.#values[this.#indexOf(id)] = value;
  }

  #grow(): void {
    const [ids, values] = [this.#ids, this.#values];
    this.#ids = new Int32Array(2 * ids.length);
    this.#values = new Array<Value | undefined>(2 * ids.length).fill(undefined);
    for (const [index, id] of ids.entries()) if (id !== 0) this.#put(id, values[index]);
  }
}
