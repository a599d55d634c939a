/** Sends one workload at its fixed rate, and measures each request from the time at which it was due. */
import { Histogram } from '../load/histogram.ts';
import { pace } from '../load/pacer.ts';
import type { Reading } from './samples.ts';
import type { Workload } from './workloads.ts';

export class Traffic {
  hasFailed = false;
  readonly #name: string;
  #latencies = new Histogram();
  #errors = 0;

  constructor({ name, perSecond, request }: Workload) {
    this.#name = name;
    pace(perSecond, (due_ms) => {
      request().then(
        () => this.#latencies.record((performance.now() - due_ms) * 1_000, 1),
        (error) => {
          if (this.#errors++ === 0) console.error(`${name}: ${error}`);
          this.hasFailed = true;
        },
      );
    });
  }

  /** What has happened in the `seconds` since the last call. */
  take(seconds: number): Reading[] {
    const [name, latencies, errors] = [this.#name, this.#latencies, this.#errors];
    this.#latencies = new Histogram();
    this.#errors = 0;
    const percentile_ms = (fraction: number): number =>
      latencies.total === 0 ? seconds * 1_000 : latencies.percentile_us(fraction) / 1_000;
    const readings: Reading[] = [
      ['Completed a second', name, latencies.total / seconds],
      ['Median latency, ms', name, percentile_ms(0.5)],
      ['99th percentile, ms', name, percentile_ms(0.99)],
      ['Longest wait, ms', name, percentile_ms(1)],
    ];
    return this.hasFailed ? [...readings, ['Errors', name, errors]] : readings;
  }
}
