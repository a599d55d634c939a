/**
 * The receipts of the entries that a replica has applied lately. They are only in memory.
 *
 * Invariant: it has the receipts of every entry that was committed after `#completeSince_ms`, except for calls in `#evicted`. An entry is
 * committed before it is applied, so that time is the latest of: when this replica was made or restarted, when it finished a snapshot, and
 * when it applied the newest entry that it has forgotten without a trace.
 *
 * Large replies can fill the memory many times a second, while a caller knows only to a second when its call left. So receipts that have to
 * make room leave the range of their numbers behind, and cast no doubt on other calls.
 */
import { assert } from '../../base/assert.ts';
import type { Clock } from '../../base/clock.ts';
import { copyBytes } from '../../base/copy-bytes.ts';
import { threshold } from '../../base/thresholds.ts';
import { selectReceipts, visitCalls } from './receipt-format.ts';

/** Receipts are copied into pages, since a view would keep its whole entry. */
const PAGE_BYTES = threshold('tablet.receiptPageBytes', 4_096, 32);
const EXPIRY_INTERVAL_MS = 1_000;
/** A range of evicted calls is no wider, since a node that restarts numbers its calls from anywhere. */
const RANGE_CALLS = 2 ** 16;

interface Page {
  readonly bytes: Buffer;
  length: number;
  /** When the last of its entries was applied. */
  appliedAt_ms: number;
}

/** Receipts for some of these calls of a node have been evicted. */
interface EvictedCalls {
  readonly node: number;
  first: number;
  last: number;
  /** When the last of them was applied. */
  appliedAt_ms: number;
}

/** What a replica can say about some calls. */
export interface Recollection {
  readonly receipts: readonly Buffer[];
  /** None of theirs is missing of the entries that were committed within this time, by the replica's monotonic clock. */
  readonly completeFor_ms: number;
}

export class ReceiptMemory {
  bytes = 0;
  readonly #pool: ReceiptPool;
  readonly #pages: Page[] = [];
  #evicted: EvictedCalls[] = [];
  #completeSince_ms: number;

  constructor(pool: ReceiptPool) {
    this.#pool = pool;
    this.#completeSince_ms = pool.clock.monotonic_ms();
  }

  get oldestAt_ms(): number {
    return this.#pages[0]?.appliedAt_ms ?? Number.POSITIVE_INFINITY;
  }

  /** The receipts of an entry that is being applied are data[from, to). */
  add(data: Uint8Array, from: number, to: number): void {
    const last = this.#pages[this.#pages.length - 1];
    const fits = last !== undefined && last.length + to - from <= last.bytes.length;
    const page = fits ? last : this.#addPage(Math.max(PAGE_BYTES.value, to - from));
    page.length = copyBytes(data, from, to, page.bytes, page.length);
    page.appliedAt_ms = this.#pool.clock.monotonic_ms();
    if (!fits) this.#pool.resized(this, page.bytes.length);
  }

  recall(node: number, calls: ReadonlySet<number>): Recollection {
    let since_ms = this.#completeSince_ms;
    for (const { node: caller, first, last, appliedAt_ms } of this.#evicted)
      if (caller === node && calls.values().some((call) => call >= first && call <= last))
        since_ms = Math.max(since_ms, appliedAt_ms);
    return {
      receipts: this.#pages.flatMap(({ bytes, length }) => selectReceipts(bytes.subarray(0, length), node, calls)),
      completeFor_ms: this.#pool.clock.monotonic_ms() - since_ms,
    };
  }

  /** Entries have been committed that this replica will never apply. */
  noteGap(): void {
    this.#completeSince_ms = this.#pool.clock.monotonic_ms();
  }

  forgetOldest(): void {
    const page = this.#removeOldest();
    this.#completeSince_ms = Math.max(this.#completeSince_ms, page.appliedAt_ms);
  }

  /** Before its time. Its ranges are kept for `age_ms_max`. */
  evictOldest(age_ms_max: number): void {
    const { bytes, length, appliedAt_ms } = this.#removeOldest();
    visitCalls(bytes.subarray(0, length), (node, call) => {
      const range = this.#rangeOf(node, call) ?? this.#addRange(node, call, appliedAt_ms - age_ms_max);
      range.first = Math.min(range.first, call);
      range.last = Math.max(range.last, call);
      range.appliedAt_ms = appliedAt_ms;
    });
  }

  #rangeOf(node: number, call: number): EvictedCalls | undefined {
    const stretch = Math.floor(call / RANGE_CALLS);
    return this.#evicted.findLast((range) => range.node === node && Math.floor(range.first / RANGE_CALLS) === stretch);
  }

  /** Forgets the ranges from before `keptFrom_ms`. */
  #addRange(node: number, call: number, keptFrom_ms: number): EvictedCalls {
    for (const { appliedAt_ms } of this.#evicted)
      if (appliedAt_ms < keptFrom_ms) this.#completeSince_ms = Math.max(this.#completeSince_ms, appliedAt_ms);
    const range = { node, first: call, last: call, appliedAt_ms: 0 };
    this.#evicted = [...this.#evicted.filter(({ appliedAt_ms }) => appliedAt_ms >= keptFrom_ms), range];
    return range;
  }

  #removeOldest(): Page {
    const page = this.#pages.shift();
    assert(page !== undefined, 'only a replica that has receipts forgets some');
    this.bytes -= page.bytes.length;
    this.#pool.resized(this, -page.bytes.length);
    return page;
  }

  #addPage(size: number): Page {
    const page = { bytes: Buffer.allocUnsafeSlow(size), length: 0, appliedAt_ms: 0 };
    this.#pages.push(page);
    this.bytes += size;
    return page;
  }
}

/** Bounds the receipts of all replicas of a node, in bytes and in age. */
export class ReceiptPool {
  readonly clock: Pick<Clock, 'monotonic_ms'>;
  bytes = 0;
  readonly #bytes_max: number;
  readonly #age_ms_max: number;
  readonly #holders = new Set<ReceiptMemory>();
  #expiredAt_ms = Number.NEGATIVE_INFINITY;

  constructor(clock: Pick<Clock, 'monotonic_ms'>, bytes_max: number, age_ms_max: number) {
    this.clock = clock;
    this.#bytes_max = bytes_max;
    this.#age_ms_max = age_ms_max;
  }

  /** The largest makes room, so that busy tablets do not push out the last receipts of one that is electing a leader. */
  resized(memory: ReceiptMemory, change_bytes: number): void {
    this.bytes += change_bytes;
    assert(memory.bytes >= 0 && memory.bytes <= this.bytes, 'the pool counts the pages of every replica');
    if (memory.bytes === 0) this.#holders.delete(memory);
    else this.#holders.add(memory);
    if (change_bytes < 0) return;
    while (this.bytes > this.#bytes_max) {
      let largest = memory;
      for (const holder of this.#holders) if (holder.bytes > largest.bytes) largest = holder;
      largest.evictOldest(this.#age_ms_max);
    }
  }

  /** Called at every tick. */
  expire(): void {
    if (this.#holders.size === 0) return;
    const now_ms = this.clock.monotonic_ms();
    if (now_ms - this.#expiredAt_ms < EXPIRY_INTERVAL_MS) return;
    this.#expiredAt_ms = now_ms;
    for (const holder of this.#holders) while (now_ms - holder.oldestAt_ms > this.#age_ms_max) holder.forgetOldest();
  }
}
