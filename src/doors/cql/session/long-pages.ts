/**
 * The pages of one connection that take more than one piece of reading. Each may grow to many megabytes before it is sent, so only a
 * few are filled at a time, and none begins while the client does not take its answers. The others wait with their first piece.
 */
import { threshold } from '../../../base/thresholds.ts';

const FILLING_MAX = threshold('cql.pages.filling', 4);
/** With so many, the connection takes no more requests. */
const WAITING_MAX = threshold('cql.pages.waiting', 64);

export class LongPages {
  readonly #hasRoom: () => boolean;
  readonly #waiting: (() => void)[] = [];
  #filling = 0;

  constructor(hasRoom: () => boolean) {
    this.#hasRoom = hasRoom;
  }

  get isFull(): boolean {
    return this.#waiting.length >= WAITING_MAX.value;
  }

  /** `fill` is called now or later, and must be followed by `end`. */
  begin(fill: () => void): void {
    this.#waiting.push(fill);
    this.admit();
  }

  end(): void {
    this.#filling -= 1;
    this.admit();
  }

  /** To be called when there may be room again. */
  admit(): void {
    while (this.#waiting.length > 0 && this.#filling < FILLING_MAX.value && this.#hasRoom()) {
      this.#filling += 1;
      this.#waiting.shift()?.();
    }
  }
}
