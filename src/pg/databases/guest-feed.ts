/**
 * On the primary of a move's source, for one epoch: how much log the new group's servers get. The source goes on writing
 * for its other databases, but their log has to end at one place for all, as if it had been shut down there.
 */
export class GuestFeed {
  #setLimit: (lsn: bigint | null) => void;
  #hasEnded = false;

  /** `setLimit`: null for none. It is 0 on a node without a feed. */
  constructor(setLimit: (lsn: bigint | null) => void) {
    this.#setLimit = setLimit;
  }

  /** In each new phase, where no report of an earlier one counts any more. `hasGuests`: they have no record of their own. */
  reset(hasGuests: boolean): void {
    this.#hasEnded = false;
    this.#setLimit(hasGuests ? null : 0n);
  }

  /**
   * Ends their log with a new record; `write` resolves with where that ends. Null when it was ended before: the report of
   * that place may still be on its way.
   */
  async end(write: () => Promise<bigint>): Promise<bigint | null> {
    if (this.#hasEnded) return null;
    this.#setLimit(0n);
    const lsn = await write();
    this.#hasEnded = true;
    this.#setLimit(lsn);
    return lsn;
  }

  /** For good: the limit is the next epoch's to set. */
  stop(): void {
    this.#setLimit(0n);
    this.#setLimit = () => undefined;
  }
}
