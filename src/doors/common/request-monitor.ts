/** Latency and errors of a door's requests, in the same terms for all doors. */
import type { Clock } from '../../base/clock.ts';
import { Histogram, LATENCY_BOUNDS_S, type Metrics } from '../../base/metrics.ts';

/** `client` and `denied` are the request's own fault; the others are the cluster's. */
const ERROR_CLASSES = ['client', 'denied', 'unavailable', 'overloaded', 'unknown_outcome', 'internal'] as const;
export type ErrorClass = (typeof ERROR_CLASSES)[number];

/** A prime, so that no regular pattern of requests hides from the sample. */
export const SAMPLE_EVERY = 17;

export class RequestMonitor {
  #durations = new Histogram(LATENCY_BOUNDS_S);
  readonly #errors = new Map<ErrorClass, number>(ERROR_CLASSES.map((name) => [name, 0]));
  readonly #sampled = new WeakMap<object, { readonly clock: Clock; readonly start_ms: number }>();
  #untilSample = 1;

  register(metrics: Metrics, door: string): void {
    const help = 'Time from a request to its reply; for Redis, of one in 17 non-blocking commands on a key';
    this.#durations = metrics.histogram('folkmoot_request_duration_seconds', help, LATENCY_BOUNDS_S, { door });
    metrics.counters(
      'folkmoot_request_errors_total',
      `Error replies, by class: ${ERROR_CLASSES.join(', ')}`,
      ['door', 'class'],
      () => [...this.#errors].map(([name, value]) => ({ labels: { door, class: name }, value })),
    );
  }

  /** Counts for each of `LATENCY_BOUNDS_S`, and one for what is above them. */
  get durations(): Readonly<Float64Array> {
    return this.#durations.counts;
  }

  /** For each of `durations`: by how much its requests together have exceeded its lower bound. */
  get excess_us(): number[] {
    const { sums, counts, bounds } = this.#durations;
    return Array.from(sums, (sum_s, at) => Math.round(1e6 * (sum_s - (counts[at] ?? 0) * (bounds[at - 1] ?? 0))));
  }

  errors(...classes: readonly ErrorClass[]): number {
    return classes.reduce((sum, name) => sum + (this.#errors.get(name) ?? 0), 0);
  }

  took(duration_ms: number): void {
    this.#durations.observe(duration_ms / 1_000);
  }

  failed(errorClass: ErrorClass): void {
    this.#errors.set(errorClass, (this.#errors.get(errorClass) ?? 0) + 1);
  }

  /** For requests that cost too little to time each. True: this one is to be timed. */
  isSampled(): boolean {
    if (--this.#untilSample > 0) return false;
    this.#untilSample = SAMPLE_EVERY;
    return true;
  }

  /** True: `endSample` is to be called for this one. */
  beginSample(request: object, clock: Clock): boolean {
    if (!this.isSampled()) return false;
    this.#sampled.set(request, { clock, start_ms: clock.monotonic_ms() });
    return true;
  }

  endSample(request: object): void {
    const sample = this.#sampled.get(request);
    this.#sampled.delete(request);
    if (sample !== undefined) this.took(sample.clock.monotonic_ms() - sample.start_ms);
  }
}
