/** Clients that write at a steady rate, and remember what was acknowledged. */
import type { WriteClient } from './write-clients.ts';

/**
 * A second, for each door. In its first seconds a node runs code that is not compiled yet, and a write costs the three of them 3 ms
 * of processor time: more would saturate two cores, and the gaps would show queues instead of the failover.
 */
const RATE_MAX = 100;
const WRITES_MAX = 6_000;

export interface WriteLog {
  /** Key to value; every key is written once. */
  readonly acknowledged: Map<string, string>;
  unknown: number;
  /** The longest time in which some tablet was asked for writes and acknowledged none. */
  longestGap_ms: number;
}

interface Wait {
  /** Null while the tablet owes nothing. */
  since_ms: number | null;
  writes: number;
}

export class Writers {
  readonly log: WriteLog = { acknowledged: new Map(), unknown: 0, longestGap_ms: 0 };
  readonly #clients: readonly WriteClient[];
  readonly #tabletOf: (key: string) => number;
  readonly #waits = new Map<number, Wait>();
  #lanes: Promise<void>[] = [];
  #stopping = false;
  #stoppedAt_ms: number | undefined;
  /** Set while a gap is nobody's fault: all nodes are down. */
  #measuring = true;

  constructor(clients: readonly WriteClient[], tabletOf: (key: string) => number) {
    this.#clients = clients;
    this.#tabletOf = tabletOf;
  }

  /** Writes for about `seconds`; the pace keeps the number of writes within what can be read back. */
  start(prefix: string, seconds: number): void {
    this.#stopping = false;
    this.#stoppedAt_ms = undefined;
    this.#measuring = true;
    this.#waits.clear();
    const lanes = this.#clients.length;
    const pace_ms = (1_000 * lanes) / Math.min(RATE_MAX, WRITES_MAX / seconds);
    this.#lanes = this.#clients.map((client, lane) => this.#write(client, `${prefix}:${lane}`, pace_ms, lane / lanes));
  }

  /** As in `log`, but with the gaps that have not ended: for who watches an outage. */
  get longestGapSoFar_ms(): number {
    const end_ms = this.#stoppedAt_ms ?? performance.now();
    const open = [...this.#waits.values()].map(({ since_ms }) => end_ms - (since_ms ?? end_ms));
    return Math.max(this.log.longestGap_ms, ...(this.#measuring ? open : []));
  }

  /** No gap is counted from here on; writing goes on. */
  stopMeasuring(): void {
    this.#measuring = false;
  }

  /** Resolves when the last write has been answered or given up. */
  async stop(): Promise<void> {
    this.#stopping = true;
    this.#stoppedAt_ms ??= performance.now();
    await Promise.all(this.#lanes);
  }

  /** For when no node is left to answer. */
  async abandon(): Promise<void> {
    this.#stopping = true;
    this.#stoppedAt_ms ??= performance.now();
    for (const client of this.#clients) client.close();
    await Promise.all(this.#lanes);
  }

  /** `phase`: from 0 to 1, so that the lanes take turns. */
  async #write(client: WriteClient, prefix: string, pace_ms: number, phase: number): Promise<void> {
    let due_ms = performance.now() + phase * pace_ms;
    for (let sequence = 0; !this.#stopping; sequence++) {
      // What was missed in a gap is not made up for: the load after it stays the same as before.
      const now_ms = performance.now();
      const ahead_ms = due_ms - now_ms;
      due_ms = Math.max(due_ms, now_ms) + pace_ms;
      if (ahead_ms > 1) await new Promise((resolve) => setTimeout(resolve, ahead_ms));
      await this.#writeOne(client, `${prefix}:${sequence}`);
    }
  }

  async #writeOne(client: WriteClient, key: string): Promise<void> {
    const value = `${key}=${Math.random().toString(36).slice(2)}`;
    const tablet = this.#tabletOf(key);
    const wait = this.#waits.get(tablet) ?? { since_ms: null, writes: 0 };
    this.#waits.set(tablet, wait);
    wait.since_ms ??= performance.now();
    wait.writes += 1;
    const isDone = await client.write(key, value).catch((error: unknown) => {
      if (!this.#stopping) throw error;
    });
    wait.writes -= 1;
    if (isDone === true) this.#acknowledge(key, value, wait);
    else if (isDone === false) this.log.unknown += 1;
  }

  #acknowledge(key: string, value: string, wait: Wait): void {
    this.log.acknowledged.set(key, value);
    const now_ms = performance.now();
    if (this.#measuring) this.log.longestGap_ms = Math.max(this.log.longestGap_ms, now_ms - (wait.since_ms ?? now_ms));
    wait.since_ms = wait.writes > 0 ? now_ms : null;
  }
}
