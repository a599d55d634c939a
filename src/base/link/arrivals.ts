/**
 * The batched links read many sockets before they hand out the bytes of the first. A door may wait for the last of them, and serve the
 * requests of all together, with one look at its clock and its leases.
 */
class Arrivals {
  /** The bytes of a batch are being handed out. */
  isOpen = false;
  readonly #waiting: (() => void)[] = [];

  /** Only while it is open. `serve` is called in this turn, before its output is sent. */
  afterLast(serve: () => void): void {
    this.#waiting.push(serve);
  }

  close(): void {
    this.isOpen = false;
    for (let serve = this.#waiting.pop(); serve !== undefined; serve = this.#waiting.pop()) serve();
  }
}

export const arrivals = new Arrivals();
