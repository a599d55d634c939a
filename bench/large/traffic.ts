/** Clients that read and write at random, at a fixed rate, and what they have seen. */
import { Histogram } from '../load/histogram.ts';
import { pace } from '../load/pacer.ts';
import type { Reading } from '../soak/samples.ts';
import type { Door, Sample } from './data-set.ts';
import type { FailureLog } from './failure-log.ts';

const WRITE_SHARE = 0.2;
/** Further requests count as errors. */
const OPEN_MAX = 5_000;

export class Traffic {
  /** Since it was last replaced. */
  waits = new Histogram();
  /** Reads that found nothing. */
  lost = 0;
  readonly #recent = new Map<string, { count: number; waits: Histogram }>();
  readonly #failures: FailureLog;
  #open = 0;

  constructor(failures: FailureLog) {
    this.#failures = failures;
  }

  /** Returns what stops it. */
  start(doors: Record<string, Door>, sample: Sample, rate: number): () => void {
    return pace(rate, (due_ms) => {
      for (const [kind, door] of Object.entries(doors)) {
        if (this.#open >= OPEN_MAX) this.#failures.add(door.name, 'any', `not sent: ${OPEN_MAX} are unanswered`);
        else void this.#send(kind, door, sample.other(), due_ms);
      }
    });
  }

  count(name: string, count: number): Histogram {
    const recent = this.#recent.get(name) ?? { count: 0, waits: new Histogram() };
    this.#recent.set(name, recent);
    recent.count += count;
    return recent.waits;
  }

  /** Since the last call. */
  readings(seconds: number): Reading[] {
    return [...this.#recent].flatMap(([name, { count, waits }]): Reading[] => {
      this.#recent.set(name, { count: 0, waits: new Histogram() });
      if (name.endsWith('loaded')) return [['Loaded a second', name, count / seconds]];
      return [
        ['Answers a second', name, count / seconds],
        ['99th percentile, ms', name, count === 0 ? 0 : waits.percentile_us(0.99) / 1_000],
      ];
    });
  }

  async #send(kind: string, door: Door, number: number, due_ms: number): Promise<void> {
    const isWrite = Math.random() < WRITE_SHARE;
    this.#open += 1;
    try {
      if (isWrite) await door.write(number, door.newValue());
      else if (!(await door.read(number))) {
        this.lost += 1;
        throw new Error(`${kind} ${number} was not found`);
      }
      const wait_us = (performance.now() - due_ms) * 1_000;
      this.count(`${kind} ${isWrite ? 'writes' : 'reads'}`, 1).record(wait_us, 1);
      this.waits.record(wait_us, 1);
    } catch (error) {
      this.#failures.add(door.name, isWrite ? 'write' : 'read', error, due_ms);
    }
    this.#open -= 1;
  }
}
