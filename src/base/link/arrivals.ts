/**
 * Tells which requests have arrived together. The batched links read many sockets before they hand out the bytes of the first, so a look
 * at a lease or a clock that is made for the first of them comes after the arrival of all.
 */
class Arrivals {
  /** The same number for as long as the bytes of one read, of one socket or many, are handed out. At other times it is 0. */
  current = 0;
  #last = 0;

  /** More bytes have been read. */
  begin(): void {
    this.#last += 1;
    this.current = this.#last;
  }

  end(): void {
    this.current = 0;
  }
}

export const arrivals = new Arrivals();
