/** Clients that write one value after the other, and repeat a write until it is acknowledged. */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Writer } from './subject.ts';

const KEYS = 1_000;
const RETRY_MS = 5;
/** Needs more than one packet. */
const VALUE = 'v'.repeat(3_000);

export class Writers {
  readonly #acknowledgedAt_ms: number[] = [];
  /** For each client, when its present write began. */
  readonly #since_ms: number[] = [];
  readonly #writers: Writer[];
  #longestWait_ms = 0;
  #isStopped = false;

  constructor(makeWriter: () => Writer, clients: number, pause_ms: number) {
    this.#writers = Array.from({ length: clients }, makeWriter);
    for (const [client, writer] of this.#writers.entries()) void this.#run(client, writer, pause_ms);
  }

  /** Since the last call. A write that is still waiting counts. */
  takeLongestWait_ms(): number {
    const longest_ms = Math.max(this.#longestWait_ms, performance.now() - Math.min(...this.#since_ms));
    this.#longestWait_ms = 0;
    return longest_ms;
  }

  /** Writes a second in the last `window_ms`. */
  rate(window_ms: number): number {
    const from_ms = performance.now() - window_ms;
    return (this.#acknowledgedAt_ms.filter((at_ms) => at_ms >= from_ms).length * 1_000) / window_ms;
  }

  stop(): void {
    this.#isStopped = true;
    for (const writer of this.#writers) writer.close();
  }

  async #run(client: number, writer: Writer, pause_ms: number): Promise<void> {
    while (!this.#isStopped) {
      const key = `gap:${client}:${randomInt(KEYS)}`;
      const since_ms = performance.now();
      this.#since_ms[client] = since_ms;
      while (!this.#isStopped && !(await isAcknowledged(writer.write(key, VALUE)))) await sleep(RETRY_MS);
      this.#acknowledgedAt_ms.push(performance.now());
      this.#longestWait_ms = Math.max(this.#longestWait_ms, performance.now() - since_ms);
      if (pause_ms > 0) await sleep(pause_ms);
    }
  }
}

function isAcknowledged(write: Promise<unknown>): Promise<boolean> {
  return write.then(
    () => true,
    () => false,
  );
}
