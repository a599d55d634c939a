/** Clients that write one value after the other, and repeat a write until it is acknowledged. */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { WriteLoad } from '#built/testing/writes/write-load';
import type { Writer } from './subject.ts';

const KEYS = 1_000;
const RETRY_MS = 5;
/** Needs more than one packet. */
const VALUE = 'v'.repeat(3_000);

export class Writers {
  readonly #load: WriteLoad;
  #taken_ms = 0;
  #isStopped = false;

  constructor(makeWriter: () => Writer, clients: number, pause_ms: number) {
    const lanes = Array.from({ length: clients }, (_, client) => ({
      writer: this.#repeating(makeWriter()),
      next: () => ({ key: `gap:${client}:${randomInt(KEYS)}`, value: VALUE, tablet: 0 }),
      pause_ms: () => pause_ms,
    }));
    this.#load = new WriteLoad(lanes);
  }

  /** Since the last call. A write that is still waiting counts. */
  takeLongestWait_ms(): number {
    const now_ms = performance.now();
    const writes = this.#load.writes.filter(({ ended_ms }) => (ended_ms || now_ms) > this.#taken_ms);
    this.#taken_ms = now_ms;
    return writes.reduce((most_ms, { began_ms, ended_ms }) => Math.max(most_ms, (ended_ms || now_ms) - began_ms), 0);
  }

  /** Writes a second in the last `window_ms`. */
  rate(window_ms: number): number {
    const from_ms = performance.now() - window_ms;
    return (this.#load.writes.filter(({ ended_ms }) => ended_ms >= from_ms).length * 1_000) / window_ms;
  }

  stop(): void {
    this.#isStopped = true;
    void this.#load.abandon();
  }

  #repeating(writer: Writer): Writer {
    const write = async (key: string, value: string): Promise<void> => {
      while (!this.#isStopped && !(await isAcknowledged(writer.write(key, value)))) await sleep(RETRY_MS);
    };
    return { write, close: () => writer.close() };
  }
}

function isAcknowledged(write: Promise<unknown>): Promise<boolean> {
  return write.then(
    () => true,
    () => false,
  );
}
