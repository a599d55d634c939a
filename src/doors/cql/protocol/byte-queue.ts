const EMPTY = Buffer.alloc(0);

/** Bytes as they come from a socket, put together only when enough are there: a long message is copied once, not once for each chunk. */
export class ByteQueue {
  /** Where the bytes begin in what `front` has given. */
  start = 0;
  #first: Buffer = EMPTY;
  #others: Buffer[] = [];
  #length = 0;

  get length(): number {
    return this.#length;
  }

  push(chunk: Buffer): void {
    if (this.#length === 0) this.#first = chunk;
    else this.#others.push(chunk);
    this.#length += chunk.length;
  }

  /** At least the first `count` bytes in one piece, or all there are, from `start` on. */
  front(count: number): Buffer {
    if (this.#first.length - this.start < count && this.#others.length > 0) {
      this.#first = Buffer.concat([this.#first.subarray(this.start), ...this.#others]);
      this.start = 0;
      this.#others = [];
    }
    return this.#first;
  }

  /** Forgets bytes that `front` has given. */
  drop(count: number): void {
    this.#length -= count;
    this.start += count;
    if (this.start < this.#first.length) return;
    this.#first = this.#others.shift() ?? EMPTY;
    this.start = 0;
  }
}
