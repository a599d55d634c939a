/**
 * Has the store checked in the background, at a pace: after a start that did not check it, and once a day. A pass that a restart
 * has interrupted is finished first, so that every key has its turn. A replica with a damaged value is given up at once, and so rebuilt from
 * its peers. A part that cannot be read is tried again, and after the patience its owners are watched (failed-reads.ts).
 *
 * What a merge could not read is checked ahead of its turn. Damage to sorted files also covers keys of no replica, which no rebuild
 * would ever remove. They are deleted here.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { Job, Scheduler } from '../../base/scheduler.ts';
import { DamagedError, isNoRoom } from '../../storage/errors.ts';
import { READ_PATIENCE_MS } from '../../storage/failed-reads.ts';
import {
  type ByteKey,
  commonKey,
  type KeyRange,
  type OrderedStore,
  type ScrubbedPart,
} from '../../storage/ordered-store.ts';
import { gapsOf, RangeSet } from '../../storage/overlay/range-set.ts';
import type { Tablet } from '../tablet.ts';
import type { HostCounters, TabletHostEvents, TabletHostOptions } from '../tablet-host-options.ts';
import { META_HI, readMetas } from '../tablet-meta.ts';
import { type BookmarkFile, ScrubBookmark } from './scrub-bookmark.ts';
import type { StoreQueue } from './store-queue.ts';

/** From the beginning of one pass to that of the next. */
const PASS_INTERVAL_MS = 24 * 60 * 60 * 1_000;
/** The pace is set for a pass of this length. The rest of the day is for what is read twice, and for a disk or a node that is busy. */
const PASS_SECONDS = 16 * 60 * 60;
const BYTES_PER_SECOND = { min: 8 * 1024 * 1024, max: 64 * 1024 * 1024 };
/** A faster pace has larger parts, so that the latency of the disk does not bound it. */
const PARTS_PER_SECOND = 32;
const RETRY_MS = 1_000;
/** The last spaces hold no slots, and what the node keeps there for itself must not go unnoticed. */
const OWN_SPACES: KeyRange = { lo: '\xff\xff\xff\xf0', hi: META_HI };

export interface StoreScrubberOptions {
  readonly clock: Pick<Clock, 'monotonic_ms'>;
  readonly scrubBookmark: BookmarkFile;
  readonly scheduler: Scheduler;
  readonly logger: Logger;
  readonly store: OrderedStore;
  readonly queue: StoreQueue;
  readonly rangesOf: TabletHostOptions['rangesOf'];
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly counters: HostCounters;
  readonly events: Pick<TabletHostEvents, 'failed'>;
  readonly damaged: (tablet: Tablet, error: DamagedError) => void;
  /** Reads of this key of the replica have failed for all of the patience. */
  readonly unread: (tablet: Tablet, key: ByteKey) => void;
}

export class StoreScrubber {
  readonly #options: StoreScrubberOptions;
  readonly #next: Job = { name: 'scrub', run: () => void this.#scrub() };
  readonly #heal: Job = { name: 'scrub', run: () => void this.#deleteUnowned() };
  /** What is left to check of the ranges that merges could not read. */
  readonly #suspects: KeyRange[] = [];
  /** Damaged ranges whose keys without an owner are still to be deleted. */
  readonly #unhealed: KeyRange[] = [];
  readonly #bookmark: ScrubBookmark;
  /** Where the pass goes on; null until the bookmark has told. */
  #from: ByteKey | null = '';
  /** When the pass after this one is due. */
  #nextPass_ms = 0;
  /** The attempts in a row in which a read has failed. */
  #failures = 0;
  #isInPass = false;
  #isChecking = false;
  readonly #pass: Job = { name: 'scrub', run: () => this.#beginPass('') };
  #isStopped = false;

  constructor(options: StoreScrubberOptions) {
    this.#options = options;
    this.#bookmark = new ScrubBookmark(options.scrubBookmark, options.clock);
  }

  start(): Timer {
    const { store, scheduler, logger } = this.#options;
    if (store.isUnchecked) this.#beginPass(null);
    else scheduler.plan(this.#pass, PASS_INTERVAL_MS);
    for (const range of store.damaged) this.#planHealing(range);
    store.watchDamage((range) => {
      if (this.#isStopped) return;
      logger.warn(
        { from: hexOf(range.lo), to: hexOf(range.hi) },
        'some stored keys could not be read; they are checked',
      );
      if (!this.#suspects.some(({ hi }) => hi === range.hi)) this.#suspects.push(range);
      this.#plan(0);
    });
    return {
      cancel: () => {
        this.#isStopped = true;
        for (const job of [this.#pass, this.#next, this.#heal]) scheduler.cancel(job);
      },
    };
  }

  #beginPass(from: ByteKey | null): void {
    this.#from = from;
    this.#nextPass_ms = this.#options.clock.monotonic_ms() + PASS_INTERVAL_MS;
    this.#isInPass = true;
    this.#plan(0);
  }

  #plan(delay_ms: number): void {
    const { scheduler } = this.#options;
    const hasWork = this.#isInPass || this.#suspects.length > 0;
    scheduler.setBehind(this.#next, hasWork);
    if (hasWork && !this.#isChecking) scheduler.plan(this.#next, delay_ms);
  }

  async #scrub(): Promise<void> {
    this.#isChecking = true;
    const delay_ms = await this.#step();
    this.#isChecking = false;
    if (!this.#isStopped) this.#plan(delay_ms);
  }

  /** Resolves with the time until the next one. */
  async #step(): Promise<number> {
    const { clock, counters, logger, store } = this.#options;
    if (this.#from === null) {
      this.#from = await this.#bookmark.read();
      // The keys before the bookmark have not been checked since the start.
      if (this.#from !== '') this.#nextPass_ms = clock.monotonic_ms();
      return 0;
    }
    const [suspect] = this.#suspects;
    const begin_ms = clock.monotonic_ms();
    const bytes_per_second = paceOf(store.sizeBytes());
    const part = await this.#checkPart(suspect?.lo ?? this.#from, Math.ceil(bytes_per_second / PARTS_PER_SECOND)).catch(
      (error: unknown) => error as Error,
    );
    if (this.#isStopped) return 0;
    const hasFailed = !(part instanceof Error) && part.unread !== undefined;
    this.#failures = hasFailed ? this.#failures + 1 : 0;
    if (part instanceof Error || (hasFailed && this.#failures * RETRY_MS <= READ_PATIENCE_MS)) {
      const error = part instanceof Error ? String(part) : 'a read has failed';
      logger.warn({ error }, 'the store could not be scrubbed; trying again');
      return RETRY_MS;
    }
    this.#failures = 0;
    for (const range of part.unread ?? []) this.#noteUnread(range);
    counters.scrubbedBytes += part.bytes;
    this.#advance(suspect, part.next);
    if (suspect === undefined) await this.#bookmark.move(part.next ?? '');
    return begin_ms + (part.bytes * 1_000) / bytes_per_second - clock.monotonic_ms();
  }

  #advance(suspect: KeyRange | undefined, next: ByteKey | null): void {
    if (suspect !== undefined) {
      if (next === null || next >= suspect.hi) this.#suspects.shift();
      else this.#suspects[0] = { lo: next, hi: suspect.hi };
      return;
    }
    this.#from = next ?? '';
    if (next !== null) return;
    this.#isInPass = false;
    this.#options.counters.scrubs += 1;
    this.#options.scheduler.plan(this.#pass, this.#nextPass_ms - this.#options.clock.monotonic_ms());
  }

  /** Finding the owner of a damaged key reads the store, too. */
  async #checkPart(from: ByteKey, bytes: number): Promise<ScrubbedPart> {
    const part = await this.#options.store.scrub(from, bytes);
    if (!this.#isStopped) for (const range of part.damaged) this.#note(range);
    return part;
  }

  #note(range: KeyRange): void {
    const { store, tablets, counters, logger, damaged } = this.#options;
    counters.damagedValues += 1;
    const report = (key: ByteKey, tablet?: Tablet): void =>
      logger.error({ key: hexOf(key), tablet: tablet?.id }, 'a stored value is damaged');
    // All owners are looked up first, since the replica of the metadata, which tells them, may be one.
    const owners = [...tablets.values()].flatMap((tablet) => {
      const key = commonKey([range], tablet.ranges(store) ?? []);
      return key === undefined ? [] : [{ tablet, key }];
    });
    for (const { tablet, key } of owners) {
      report(key, tablet);
      if (!tablet.installing) damaged(tablet, new DamagedError(`the value of key ${hexOf(key)} is damaged`));
    }
    if (owners.length === 0) report(range.lo);
    this.#planHealing(range);
  }

  #noteUnread(range: KeyRange): void {
    const { store, tablets, logger, unread } = this.#options;
    logger.error({ from: hexOf(range.lo), to: hexOf(range.hi) }, 'reads of some stored keys keep failing');
    for (const tablet of tablets.values()) {
      const key = commonKey([range], tablet.ranges(store) ?? []);
      if (key !== undefined) unread(tablet, key);
    }
    this.#planHealing(range);
  }

  #planHealing(range: KeyRange): void {
    this.#unhealed.push(range);
    this.#options.scheduler.plan(this.#heal);
  }

  async #deleteUnowned(): Promise<void> {
    const { store, queue, scheduler, events } = this.#options;
    const damaged = this.#unhealed.splice(0);
    const attempt = async (): Promise<boolean> => {
      const owned = this.#isStopped ? null : this.#ownedKeys();
      if (owned === null) return false;
      const unowned = damaged.flatMap(({ lo, hi }) => [...gapsOf([owned], lo, hi)]);
      if (unowned.length > 0) await store.write(unowned, [], []);
      return true;
    };
    const isDone = await queue.run(attempt).catch((error: Error) => {
      if (!isNoRoom(error)) events.failed(error);
      return false;
    });
    if (isDone || this.#isStopped) return;
    for (const range of damaged) this.#unhealed.push(range);
    scheduler.plan(this.#heal, RETRY_MS);
  }

  /**
   * By the store's own records: they name lost replicas too, and no key comes before its record. Null while that is not sure: the metadata
   * may have gone back, and the keys of a retired replica may wait for its successors.
   */
  #ownedKeys(): RangeSet | null {
    const { store, rangesOf } = this.#options;
    const owned = new RangeSet();
    owned.add(OWN_SPACES.lo, OWN_SPACES.hi);
    const { metas } = readMetas(store);
    for (const [id, meta] of metas) {
      const ranges = meta?.retired ? null : rangesOf(id, store);
      if (ranges === null) return null;
      for (const { lo, hi } of ranges) owned.add(lo, hi);
    }
    return metas.size === 0 ? null : owned;
  }
}

/** In bytes a second. */
function paceOf(storeBytes: number): number {
  return Math.min(Math.max(storeBytes / PASS_SECONDS, BYTES_PER_SECOND.min), BYTES_PER_SECOND.max);
}

function hexOf(key: ByteKey): string {
  return Buffer.from(key, 'latin1').toString('hex');
}
