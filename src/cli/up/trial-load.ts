/** A small load of Redis writes, and a reader that goes over all that were acknowledged, again and again. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LabLoad } from '../../admin/console-api.ts';
import { ClusterClient, type Connect, type Endpoint, OutcomeUnknown } from '../../clients/redis/cluster-client.ts';
import { RespError } from '../../clients/redis/resp-connection.ts';
import { Writers } from '../demo/writers.ts';

/** With the pace that `Writers` takes from this, 100 writes a second. */
const PACE_S = 60;
const DURATION_MS = 10 * 60_000;
/** The keys remove themselves, long after they were last looked for. */
const KEY_LIFE_S = 3_600;
const LAST_WRITES_MS = 3_000;
const READ_PAUSE_MS = 200;
const NEW_READS_MAX = 500;
const REPEATED_READS = 20;

export class TrialLoad {
  readonly #writer: ClusterClient;
  readonly #reader: ClusterClient;
  readonly #writers: Writers;
  readonly #timer: NodeJS.Timeout;
  /** Acknowledged, and not read back in this pass yet. */
  readonly #unread = new Map<string, string>();
  readonly #read: (readonly [key: string, value: string])[] = [];
  readonly #lost = new Set<string>();
  #pass = 0;
  #nextRepeated = 0;
  #isWriting = true;
  #isClosed = false;
  #refusal = '';

  constructor(seeds: readonly Endpoint[], connect: Connect) {
    this.#writer = new ClusterClient(seeds, connect);
    this.#reader = new ClusterClient(seeds, connect);
    const client = {
      write: (key: string, value: string) => this.#write(key, value),
      close: () => this.#writer.close(),
    };
    // As one tablet: a gap is a time in which no write at all was acknowledged.
    this.#writers = new Writers([client], () => 0);
    this.#writers.start(`try:${randomBytes(3).toString('hex')}`, PACE_S);
    this.#timer = setTimeout(() => this.stop(), DURATION_MS);
    void this.#keepReading();
  }

  get state(): LabLoad {
    const { acknowledged, unknown } = this.#writers.log;
    return {
      isRunning: this.#isWriting,
      acknowledged: acknowledged.size,
      verified: this.#read.length,
      lost: this.#lost.size,
      unknown,
      longestGap_ms: Math.round(this.#writers.longestGapSoFar_ms),
      refusal: this.#refusal,
    };
  }

  /** Ends the writing; the reader goes on until it has seen every write once more. */
  stop(): void {
    clearTimeout(this.#timer);
    // Without a majority, the last writes would wait for ever.
    const deadline = setTimeout(() => this.#writer.close(), LAST_WRITES_MS);
    void this.#writers.stop().then(() => {
      clearTimeout(deadline);
      this.#writer.close();
      this.#isWriting = false;
      this.readAllAgain();
    });
  }

  /** Begins a new pass: what was read before a failure says nothing of what has survived it. */
  readAllAgain(): void {
    if (this.#isClosed) return;
    this.#pass += 1;
    for (const [key, value] of this.#read.splice(0)) this.#unread.set(key, value);
  }

  close(): void {
    this.stop();
    this.#isClosed = true;
    this.#writer.close();
    this.#reader.close();
  }

  async #write(key: string, value: string): Promise<boolean> {
    try {
      const reply = await this.#writer.execute(key, 'SET', key, value, 'EX', String(KEY_LIFE_S));
      if (reply === 'OK') this.#unread.set(key, value);
      else if (reply instanceof RespError && /^(NOAUTH|NOPERM|OOM)/.test(reply.text)) {
        this.#refusal = reply.text;
        this.stop();
      }
      return reply === 'OK';
    } catch (error) {
      if (error instanceof OutcomeUnknown) return false;
      throw error;
    }
  }

  async #keepReading(): Promise<void> {
    // No longer than the keys are sure to live: one that has expired is not lost.
    const deadline = setTimeout(() => this.close(), (KEY_LIFE_S * 1_000) / 2);
    while (!this.#isClosed) {
      const fresh = [...this.#unread].slice(0, NEW_READS_MAX);
      if (this.#nextRepeated >= this.#read.length) this.#nextRepeated = 0;
      const repeats = this.#isWriting ? REPEATED_READS : 0;
      const repeated = this.#read.slice(this.#nextRepeated, this.#nextRepeated + repeats);
      this.#nextRepeated += repeated.length;
      await Promise.all([...fresh, ...repeated].map(([key, value]) => this.#check(key, value)));
      await sleep(READ_PAUSE_MS);
    }
    clearTimeout(deadline);
  }

  async #check(key: string, value: string): Promise<void> {
    const pass = this.#pass;
    const reply = await this.#reader.execute(key, 'GET', key).catch(() => undefined);
    // No answer is no loss, and no proof either: it is asked for again.
    if (reply === undefined || reply instanceof RespError) return;
    if (reply !== value) this.#lost.add(key);
    if (pass === this.#pass && this.#unread.delete(key)) this.#read.push([key, value]);
  }
}
