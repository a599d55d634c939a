/**
 * The replicas of this node of which a read has failed. Each is read again at that key until that succeeds, and nothing of this is stored.
 * Whether one is given up in the end depends on the other nodes (cluster/replicas/unread-replicas.ts).
 *
 *   sound ── a read fails ──> unreadable: it serves nothing, and hands over ── the read succeeds ──> sound
 */
import type { Clock, Timer } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import { DamagedError, type StoreReadError } from '../../storage/errors.ts';
import { isFileFault, READ_PATIENCE_MS } from '../../storage/failed-reads.ts';
import { damagedFrom } from '../../storage/lsm/sorted-file.ts';
import { type ByteKey, commonKey, type OrderedStore, rangeOfKey } from '../../storage/ordered-store.ts';
import type { Tablet } from '../tablet.ts';
import type { TabletHostEvents } from '../tablet-host-options.ts';

/** The time between two attempts is this part of how long reads have failed, within these bounds. */
const RETRY_PART = 1 / 8;
const RETRY_MS = { min: 50, max: 1_000 };

export interface FailedReadsOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly store: OrderedStore;
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly events: Pick<TabletHostEvents, 'handOver' | 'applied' | 'leadershipChanged'>;
  readonly markDirty: (tablet: Tablet) => void;
  readonly damaged: (tablet: Tablet, error: DamagedError) => void;
}

export interface FailedRead {
  readonly key: ByteKey;
  readonly since_ms: number;
  /** The last attempt has failed in the file itself, after the patience. */
  isLasting: boolean;
}

/** `unknown`: the attempt says nothing about the file, as when memory was short. */
export type Reading = 'sound' | 'damaged' | 'unread' | 'unknown';

export class FailedReads {
  readonly #options: FailedReadsOptions;
  readonly #failed = new Map<Tablet, FailedRead>();
  /** Set from when a round of attempts is planned until it has ended. */
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(options: FailedReadsOptions) {
    this.#options = options;
  }

  /** The oldest first. */
  get byReplica(): ReadonlyMap<Tablet, Readonly<FailedRead>> {
    return this.#failed;
  }

  /** For how long the oldest has failed; 0 when none does. */
  get lasted_ms(): number {
    const [oldest] = this.#failed.values();
    return oldest === undefined ? 0 : this.#options.clock.monotonic_ms() - oldest.since_ms;
  }

  /** An operation has met the error. */
  found(tablet: Tablet, error: StoreReadError): void {
    if (tablet.isUnreadable) return;
    this.#options.logger.warn(
      { tablet: tablet.id, error: error.message },
      'a replica cannot be read, and serves nothing until it can',
    );
    tablet.becomeUnreadable();
    // What the scrub has found may be another key, which nobody waits for.
    this.#failed.delete(tablet);
    this.watch(tablet, damagedFrom(error));
  }

  /** The replica goes on serving, if it does. */
  watch(tablet: Tablet, key: ByteKey): void {
    if (!this.#failed.has(tablet))
      this.#failed.set(tablet, { key, since_ms: this.#options.clock.monotonic_ms(), isLasting: false });
    this.#plan();
  }

  /** Reads the blocks of a key anew, and off this thread: a bad sector may take seconds to fail. */
  async read(key: ByteKey): Promise<Reading> {
    try {
      const part = await this.#options.store.scrub(key, 1);
      // The files have changed meanwhile.
      if (part.next === key) return 'unknown';
      if (commonKey(part.damaged, [rangeOfKey(key)]) !== undefined) return 'damaged';
      return commonKey(part.unread ?? [], [rangeOfKey(key)]) === undefined ? 'sound' : 'unread';
    } catch (error) {
      return isFileFault(error) ? 'unread' : 'unknown';
    }
  }

  /** The caller knows that a sound majority remains. */
  giveUp(tablet: Tablet): void {
    const failed = this.#failed.get(tablet);
    if (failed?.isLasting === true)
      this.#condemn(tablet, failed, `has not been readable for ${READ_PATIENCE_MS / 1_000} s`);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #plan(): void {
    if (this.#timer !== null || this.#isStopped || this.#failed.size === 0) return;
    const delay_ms = Math.min(RETRY_MS.max, Math.max(RETRY_MS.min, RETRY_PART * this.lasted_ms));
    this.#timer = this.#options.clock.after(delay_ms, () => void this.#tryAll());
  }

  async #tryAll(): Promise<void> {
    for (const [tablet, failed] of [...this.#failed]) {
      const reading = await this.read(failed.key);
      if (this.#isStopped) return;
      if (this.#options.tablets.get(tablet.id) !== tablet) this.#failed.delete(tablet);
      else if (this.#failed.get(tablet) === failed) this.#judge(tablet, failed, reading);
    }
    this.#timer = null;
    this.#plan();
  }

  #judge(tablet: Tablet, failed: FailedRead, reading: Reading): void {
    const { clock, events, markDirty } = this.#options;
    // A snapshot replaces what could not be read.
    if (reading === 'sound' || tablet.installing) this.#resume(tablet);
    else if (reading === 'damaged') this.#condemn(tablet, failed, 'is damaged');
    else {
      failed.isLasting = reading === 'unread' && clock.monotonic_ms() - failed.since_ms >= READ_PATIENCE_MS;
      if (!tablet.isUnreadable || !tablet.raft.isLeader) return;
      events.handOver(tablet);
      markDirty(tablet);
    }
  }

  #resume(tablet: Tablet): void {
    const { logger, events } = this.#options;
    this.#failed.delete(tablet);
    if (!tablet.isUnreadable) return;
    logger.info({ tablet: tablet.id }, 'a replica can be read again');
    tablet.becomeReadable();
    // Who keeps a view of the state has missed what was applied meanwhile.
    events.applied(tablet);
    events.leadershipChanged(tablet);
  }

  /** It stays listed until it is lost, so that no peer counts on it while it hands over. */
  #condemn(tablet: Tablet, { key }: FailedRead, what: string): void {
    const hex = Buffer.from(key, 'latin1').toString('hex');
    this.#options.damaged(tablet, new DamagedError(`the value of key ${hex} ${what}`));
  }
}
