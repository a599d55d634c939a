/**
 * The index of a hash table outside the JavaScript heap: from hashes to addresses above 0, which mean something to its owner. Open
 * addressing with linear probing, so a key that is not there costs one cache miss.
 */

/** A slot is a hash and an address. */
const SLOT_WORDS = 2;
const WORDS_MIN = 8 * SLOT_WORDS;
/** Most tablets are idle, and their tables empty. */
const NO_SLOTS = new Int32Array(SLOT_WORDS);

export const NO_SLOT = -1;

/** Where a table keeps a record. */
export interface RecordPlace {
  words: Int32Array;
  at: number;
}

export class HashSlots {
  size = 0;
  #slots = NO_SLOTS;

  get memoryBytes(): number {
    return this.#slots === NO_SLOTS ? 0 : this.#slots.length * Int32Array.BYTES_PER_ELEMENT;
  }

  /** The first slot with this hash. */
  first(hash: number): number {
    return this.#from(hash << 1, hash);
  }

  /** Has the processor fetch where `first` begins. The result means nothing. */
  touch(hash: number): number {
    return this.#slots[(hash << 1) & (this.#slots.length - SLOT_WORDS)] as number;
  }

  /** That of the first slot with this hash, or 0. */
  firstAddress(hash: number): number {
    const slot = this.first(hash);
    return slot === NO_SLOT ? 0 : this.address(slot);
  }

  next(slot: number, hash: number): number {
    return this.#from(slot + SLOT_WORDS, hash);
  }

  address(slot: number): number {
    return this.#slots[slot + 1] as number;
  }

  move(slot: number, address: number): void {
    this.#slots[slot + 1] = address;
  }

  add(hash: number, address: number): void {
    this.size += 1;
    // At most three of four slots are taken.
    const { length } = this.#slots;
    if (this.size * 4 * SLOT_WORDS > length * 3) this.#resize(Math.max(WORDS_MIN, length * 2));
    place(this.#slots, hash, address);
  }

  /** Later slots of the same run move up, so that no search ends at the gap (Knuth, volume 3, algorithm 6.4 R). */
  remove(slot: number): void {
    const slots = this.#slots;
    const mask = slots.length - SLOT_WORDS;
    let gap = slot;
    for (let at = (gap + SLOT_WORDS) & mask; slots[at + 1] !== 0; at = (at + SLOT_WORDS) & mask) {
      const hash = slots[at] as number;
      if (((at - (hash << 1)) & mask) < ((at - gap) & mask)) continue;
      slots[gap] = hash;
      slots[gap + 1] = slots[at + 1] as number;
      gap = at;
    }
    slots[gap + 1] = 0;
    this.size -= 1;
    if (slots.length > WORDS_MIN && this.size * 4 * SLOT_WORDS < slots.length) this.#resize(slots.length / 2);
  }

  #from(start: number, hash: number): number {
    const slots = this.#slots;
    const mask = slots.length - SLOT_WORDS;
    for (let at = start & mask; slots[at + 1] !== 0; at = (at + SLOT_WORDS) & mask) if (slots[at] === hash) return at;
    return NO_SLOT;
  }

  #resize(words: number): void {
    const old = this.#slots;
    const slots = new Int32Array(words);
    for (let at = 0; at < old.length; at += SLOT_WORDS) {
      if (old[at + 1] !== 0) place(slots, old[at] as number, old[at + 1] as number);
    }
    this.#slots = slots;
  }
}

function place(slots: Int32Array, hash: number, address: number): void {
  const mask = slots.length - SLOT_WORDS;
  let at = (hash << 1) & mask;
  while (slots[at + 1] !== 0) at = (at + SLOT_WORDS) & mask;
  slots[at] = hash;
  slots[at + 1] = address;
}
