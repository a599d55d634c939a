/** Lets a leader keep a short promise to evaluate something: a handover that is asked for meanwhile begins when all have been kept. */
export class Handover {
  #deferrals = 0;
  /** Begins the one that was asked for last. */
  #waiting: (() => unknown) | null = null;

  /** `begin`, to another replica or to the tablet's successors, is false when it cannot be done now. */
  request(begin: () => boolean): boolean {
    if (this.#deferrals === 0) return begin();
    this.#waiting = begin;
    return true;
  }

  /** As `Transaction.deferHandover`. */
  defer(): (() => void) | undefined {
    if (this.#waiting !== null) return undefined;
    this.#deferrals += 1;
    return this.#resume;
  }

  /** The leadership is over. */
  cancel(): void {
    this.#waiting = null;
  }

  readonly #resume = (): void => {
    this.#deferrals -= 1;
    const begin = this.#waiting;
    if (this.#deferrals > 0 || begin === null) return;
    this.#waiting = null;
    begin();
  };
}
