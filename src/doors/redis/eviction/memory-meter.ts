/**
 * What one node knows for `maxmemory`: the sizes of all segments of the cluster, and the use of the keys that it leads
 * (docs/internals/eviction.md). It exists only while a limit or a policy is set.
 */
import type { Clock } from '../../../base/clock.ts';
import type { Prng } from '../../../base/prng.ts';
import type { TabletView } from '../../../cluster/view.ts';
import { Outcome, type Transaction } from '../../../tablet/operation.ts';
import type { Topology } from '../execution/topology.ts';
import { isDatabaseSlot } from '../keys/databases.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { AccessTable, type KeyAccess } from './access-table.ts';
import { CandidatePool } from './candidate-pool.ts';
import type { EvictionPolicy } from './policy.ts';
import { Segment, Usage } from './segment.ts';

/** An empty cluster is not free: test suites provoke OOM with `maxmemory 1`. */
export const EMPTY_BYTES = 1_024;
/** Above this part of the limit, writers wait for the evictor. */
const HARD_LIMIT = 1.1;
/** After so long they evict for themselves: the evictor is cut off, or has minutes of work. */
export const EVICTION_WAIT_MS_MAX = 2_000;
/** Below this the evictor has caught up. Writers' own evictions end at the hard limit, and must not start another wait. */
const CAUGHT_UP = 1.02;
/** A segment below this part of an even share is not what fills the cluster, and may have no cold key. */
const FAIR_SHARE_MIN = 0.25;
/** Bounds the delay of one write. */
const TRIES_MAX = 1_000;

export class MemoryMeter {
  readonly accesses: AccessTable;
  readonly #segments = new Map<number, Segment>();
  /** That the segments were made for. */
  #layout: Topology['layout'] | undefined;
  readonly #total = new Usage();
  readonly #pools = new Map<Segment, CandidatePool>();
  readonly #settings: { readonly eviction: EvictionPolicy };
  readonly #topology: Topology;
  readonly #prng: Prng;
  readonly #clock: Clock;
  readonly #evicted: (slot: number) => void;
  /** Since when the cluster has been over the hard limit. */
  #overSince_ms: number | undefined;
  #hasWaitedInVain = false;
  /** The latest operation's segment, and its size before. */
  #current: Segment | undefined;
  readonly #before = new Usage();
  /** A command that reads a key and then writes it has used it once. */
  #touched: string | undefined;

  /** `evicted` is told the slot of each evicted key, which is seldom that of the command that evicts it. */
  constructor(
    settings: { readonly eviction: EvictionPolicy },
    topology: Topology,
    prng: Prng,
    clock: Clock,
    evicted: (slot: number) => void = () => undefined,
  ) {
    this.#evicted = evicted;
    this.#clock = clock;
    this.#settings = settings;
    this.#topology = topology;
    this.#prng = prng;
    this.accesses = new AccessTable(settings, prng);
  }

  get policy(): EvictionPolicy {
    return this.#settings.eviction;
  }

  /** By first slot. */
  get segments(): Map<number, Segment> {
    if (this.#layout !== this.#topology.layout) this.#followTablets();
    return this.#segments;
  }

  /** A merged tablet has the sum of its sources. Halves begin empty: an estimate that is too high would have keys evicted. */
  #followTablets(): void {
    const topology = this.#topology;
    this.#layout = topology.layout;
    const stale = [...this.#segments.values()].filter(({ first, last }) => {
      const tablet = topology.tabletOf(first);
      return !isDatabaseSlot(first) && (tablet?.slotFirst !== first || tablet.slotLast !== last);
    });
    for (const { first } of stale) this.#segments.delete(first);
    for (const segment of stale) {
      const { first, last, bytes, volatileBytes } = segment;
      segment.set(0, 0);
      this.#pools.delete(segment);
      const successor = this.segmentOf(first);
      if (successor.last >= last) successor.add(bytes, volatileBytes);
    }
  }

  policyChanged(): void {
    this.#pools.clear();
  }

  get usedBytes(): number {
    return EMPTY_BYTES + Math.max(0, this.#total.bytes);
  }

  get excessBytes(): number {
    return this.policy.bytes_max === 0 ? 0 : this.usedBytes - this.policy.bytes_max;
  }

  /** Over the limit by more than eviction can free. */
  get isExhausted(): boolean {
    return this.excessBytes > this.evictableBytes();
  }

  /** What writers do about the hard limit. Reading it starts and ends the time for which they wait. */
  pressure(): 'none' | 'wait' | 'evict' {
    const { bytes_max } = this.policy;
    if (bytes_max === 0 || this.usedBytes <= bytes_max * HARD_LIMIT) {
      this.#overSince_ms = undefined;
      if (bytes_max === 0 || this.usedBytes <= bytes_max * CAUGHT_UP) this.#hasWaitedInVain = false;
      return 'none';
    }
    const now_ms = this.#clock.monotonic_ms();
    this.#overSince_ms ??= now_ms;
    this.#hasWaitedInVain ||= now_ms - this.#overSince_ms >= EVICTION_WAIT_MS_MAX;
    return this.#hasWaitedInVain ? 'evict' : 'wait';
  }

  /** Whether commands that add data have to wait for the evictor, which alone knows where the coldest keys are. */
  holdsBackWriters(): boolean {
    return this.pressure() === 'wait' && !this.isExhausted;
  }

  evictableBytes(usage = this.#total): number {
    const { scope } = this.policy;
    if (scope === 'noeviction') return 0;
    return Math.max(0, scope === 'allkeys' ? usage.bytes : usage.volatileBytes);
  }

  segmentOf(slot: number): Segment {
    const tablet = isDatabaseSlot(slot) ? undefined : (this.#topology.tabletOf(slot) as TabletView);
    const first = tablet?.slotFirst ?? slot;
    let segment = this.segments.get(first);
    if (segment === undefined) {
      segment = new Segment({ first, last: tablet?.slotLast ?? slot }, this.#total);
      this.segments.set(first, segment);
    }
    return segment;
  }

  /** A row of `@USAGE`. It may be about a tablet from before or after a split or merge. */
  takeReport([first = 0, bytes = 0, volatileBytes = 0, last]: readonly number[]): void {
    const segment = this.segmentOf(first);
    const isOfSegment = segment.first === first && segment.last === last;
    if (isOfSegment && !this.leads(first)) segment.reset(bytes, volatileBytes);
  }

  leads(slot: number): boolean {
    return this.#topology.tabletOf(slot)?.leader === this.#topology.view().self;
  }

  poolOf(segment: Segment): CandidatePool {
    const pool =
      this.#pools.get(segment) ?? new CandidatePool(segment, this.policy, this.accesses, this.#prng, this.#evicted);
    this.#pools.set(segment, pool);
    return pool;
  }

  /** An operation starts. */
  begin(slot: number, transaction: Transaction): void {
    const segment = this.segmentOf(slot);
    segment.enter(transaction);
    this.#current = segment;
    this.#before.set(segment.bytes, segment.volatileBytes);
    this.#touched = undefined;
  }

  writeFailed(slot: number, outcome: Outcome): void {
    // These two have written nothing.
    if (outcome === Outcome.overloaded || outcome === Outcome.unavailable) return;
    const segment = this.segmentOf(slot);
    segment.doubt();
    // These are told right after the evaluation. No key may be evicted for what a runaway script had written.
    const isRolledBack = outcome === Outcome.refused || outcome === Outcome.full;
    const { bytes, volatileBytes } = this.#before;
    if (isRolledBack && segment === this.#current && segment.bytes !== bytes) segment.reset(bytes, volatileBytes);
  }

  touch(slot: number, key: string, now_ms: number): void {
    if (key !== this.#touched) this.accesses.touch(slot, key, now_ms);
    this.#touched = key;
  }

  accessOf(slot: number, key: string, now_ms: number): KeyAccess {
    return this.accesses.get(slot, key, now_ms, this.segmentOf(slot).ledSince_ms);
  }

  keyChanged(slot: number, key: string, before: Buffer | undefined, after: Buffer | undefined, now_ms: number): void {
    this.segmentOf(slot).keyChanged(slot, key, before, after);
    if (after !== undefined) this.touch(slot, key, now_ms);
    else {
      this.accesses.forget(slot, key);
      this.#touched = undefined;
    }
  }

  /** Before a write: when waiting has not helped, the segment gives back what it has grown by. Counts the keys. */
  makeRoom(slot: number, keyspace: Keyspace): number {
    const segment = this.segmentOf(slot);
    const { bytes_max } = this.policy;
    if (this.pressure() !== 'evict') {
      segment.bytes_max = 0;
      return 0;
    }
    const floor = (bytes_max / this.segments.size) * FAIR_SHARE_MIN;
    segment.bytes_max = Math.min(segment.bytes_max || segment.bytes, segment.bytes);
    let evicted = 0;
    for (let tried = 0; tried < TRIES_MAX; tried += 1) {
      if (segment.bytes <= segment.bytes_max || this.evictableBytes(segment) <= floor) break;
      // A suspension would lose the candidate that has been taken from the pool.
      keyspace.transaction.disk?.blocks();
      if (this.poolOf(segment).evictSampling(keyspace)) evicted += 1;
    }
    return evicted;
  }
}
