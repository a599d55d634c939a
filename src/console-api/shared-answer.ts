/** An answer that is made once for all who ask within some time, and not at all while nobody does. */
import type { Clock } from '../base/clock.ts';

export class SharedAnswer<Value> {
  readonly #clock: Clock;
  readonly #make: () => Promise<Value>;
  #answer: Promise<Value> | undefined;
  #askedAt_ms = 0;
  #isMaking = false;
  #last: { readonly value: Value; readonly at_ms: number } | undefined;

  constructor(clock: Clock, make: () => Promise<Value>) {
    this.#clock = clock;
    this.#make = make;
  }

  get(age_ms_max: number): Promise<Value> {
    const now_ms = this.#clock.monotonic_ms();
    if (this.#answer !== undefined && (this.#isMaking || now_ms - this.#askedAt_ms < age_ms_max)) return this.#answer;
    this.#askedAt_ms = now_ms;
    this.#isMaking = true;
    this.#answer = this.#make()
      .then((value) => {
        this.#last = { value, at_ms: this.#clock.monotonic_ms() };
        return value;
      })
      .finally(() => {
        this.#isMaking = false;
      });
    return this.#answer;
  }

  /** For what must not wait for a silent node: after `wait_ms` it is the answer before, unless that is long outdated. */
  within(wait_ms: number, age_ms_max: number): Promise<Value | undefined> {
    return new Promise((resolve, reject) => {
      const timer = this.#clock.after(wait_ms, () => {
        const last = this.#last;
        resolve(last && this.#clock.monotonic_ms() - last.at_ms < 4 * age_ms_max ? last.value : undefined);
      });
      this.get(age_ms_max)
        .finally(() => timer.cancel())
        .then(resolve, reject);
    });
  }
}
