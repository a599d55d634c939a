/** A small load of Redis writes, and a reader that goes over all that were acknowledged, again and again. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LabLoad } from '../../admin/console-api.ts';
import { ClusterClient, type Connect, type Endpoint } from '../../clients/redis/cluster-client.ts';
import { RespError } from '../../clients/redis/resp-connection.ts';
import { longestGap_ms } from '../../testing/writes/gaps.ts';
import { isLost } from '../../testing/writes/read-back.ts';
import { type Write, WriteLoad } from '../../testing/writes/write-load.ts';
import { redisWriter } from '../demo/doors.ts';
import { steadyLanes } from '../demo/steady-lanes.ts';

const WRITES_A_SECOND = 100;
const DURATION_MS = 10 * 60_000;
/** The keys remove themselves, long after they were last looked for. */
const KEY_LIFE_S = 3_600;
const LAST_WRITES_MS = 3_000;
const READ_PAUSE_MS = 200;
const NEW_READS_MAX = 500;
const REPEATED_READS = 20;

export class TrialLoad {
  readonly #reader: ClusterClient;
  readonly #load: WriteLoad;
  readonly #timer: NodeJS.Timeout;
  /** Acknowledged, and not read back in this pass yet. */
  readonly #unread = new Set<Write>();
  readonly #read: Write[] = [];
  readonly #lost = new Set<string>();
  #pass = 0;
  #nextRepeated = 0;
  #stopped_ms: number | undefined;
  #isWriting = true;
  #isClosed = false;
  #refusal = '';

  constructor(seeds: readonly Endpoint[], connect: Connect) {
    this.#reader = new ClusterClient(seeds, connect);
    const writer = redisWriter(new ClusterClient(seeds, connect), 'EX', String(KEY_LIFE_S));
    // As one tablet: a gap is a time in which no write at all was acknowledged.
    const lanes = steadyLanes([writer], `try:${randomBytes(3).toString('hex')}`, WRITES_A_SECOND, () => 0);
    this.#load = new WriteLoad(lanes, (write) => this.#note(write));
    this.#timer = setTimeout(() => this.stop(), DURATION_MS);
    void this.#keepReading();
  }

  get state(): LabLoad {
    return {
      isRunning: this.#isWriting,
      acknowledged: this.#load.count('acknowledged'),
      verified: this.#read.length,
      lost: this.#lost.size,
      unknown: this.#load.count('unknown'),
      longestGap_ms: Math.round(longestGap_ms(this.#load.writes, 0, this.#stopped_ms ?? performance.now())),
      refusal: this.#refusal,
    };
  }

  /** Ends the writing; the reader goes on until it has seen every write once more. */
  stop(): void {
    clearTimeout(this.#timer);
    this.#stopped_ms ??= performance.now();
    // Without a majority, the last writes would wait for ever.
    const deadline = setTimeout(() => void this.#load.abandon(), LAST_WRITES_MS);
    void this.#load.stop().then(() => {
      clearTimeout(deadline);
      this.#isWriting = false;
      this.readAllAgain();
    });
  }

  /** Begins a new pass: what was read before a failure says nothing of what has survived it. */
  readAllAgain(): void {
    if (this.#isClosed) return;
    this.#pass += 1;
    for (const write of this.#read.splice(0)) this.#unread.add(write);
  }

  close(): void {
    this.stop();
    this.#isClosed = true;
    void this.#load.abandon();
    this.#reader.close();
  }

  #note(write: Write): void {
    if (write.outcome === 'acknowledged') this.#unread.add(write);
    else if (/^(NOAUTH|NOPERM|OOM)/.test(write.reason)) {
      this.#refusal = write.reason;
      this.stop();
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
      await Promise.all([...fresh, ...repeated].map((write) => this.#check(write)));
      await sleep(READ_PAUSE_MS);
    }
    clearTimeout(deadline);
  }

  async #check(write: Write): Promise<void> {
    const pass = this.#pass;
    const reply = await this.#reader.execute(write.key, 'GET', write.key).catch(() => undefined);
    // No answer is no loss, and no proof either: it is asked for again.
    if (reply === undefined || reply instanceof RespError) return;
    if (isLost(write, reply)) this.#lost.add(write.key);
    if (pass === this.#pass && this.#unread.delete(write)) this.#read.push(write);
  }
}
