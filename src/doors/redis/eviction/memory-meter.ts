/**
 * What one node knows for the limits of keys: the sizes of all segments of the cluster, and the use of the keys that it leads
 * (docs/internals/eviction.md). It exists only while a limit or a policy is set.
 */
import type { Clock } from '../../../base/clock.ts';
import type { Prng } from '../../../base/prng.ts';
import type { TabletView } from '../../../cluster/view.ts';
import { Outcome, type Transaction } from '../../../tablet/operation.ts';
import type { Topology } from '../execution/topology.ts';
import { DATABASE_COUNT, databaseOf, isDatabaseSlot } from '../keys/databases.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { AccessTable, type KeyAccess } from './access-table.ts';
import { CandidatePool } from './candidate-pool.ts';
import { MemoryLimit } from './memory-limit.ts';
import { type EvictionPolicy, isSet } from './policy.ts';
import { Segment, Usage } from './segment.ts';

/** A segment below this part of an even share is not what fills the cluster, and may have no cold key. */
const FAIR_SHARE_MIN = 0.25;
/** Bounds the delay of one write. */
const TRIES_MAX = 1_000;

export interface MeterParts {
  readonly settings: {
    readonly eviction: EvictionPolicy;
    readonly databaseEviction: readonly (EvictionPolicy | undefined)[];
  };
  readonly topology: Topology;
  readonly prng: Prng;
  readonly clock: Clock;
  /** The number by which clients know a physical database. */
  readonly numberOf: (physical: number) => number;
  /** Is told the slot of each evicted key, which is seldom that of the command that evicts it. */
  readonly evicted: (slot: number) => void;
}

export class MemoryMeter {
  readonly accesses: AccessTable;
  readonly #segments = new Map<number, Segment>();
  /** That the segments were made for. */
  #layout: Topology['layout'] | undefined;
  /** Both by physical database. */
  readonly #databases = Array.from({ length: DATABASE_COUNT }, () => new Usage());
  #limits: readonly MemoryLimit[] = [];
  /** `maxmemory`. */
  readonly #shared: MemoryLimit;
  readonly #pools = new Map<Segment, CandidatePool>();
  readonly #settings: MeterParts['settings'];
  readonly #numberOf: MeterParts['numberOf'];
  readonly #topology: Topology;
  readonly #prng: Prng;
  readonly #clock: Clock;
  readonly #evicted: (slot: number) => void;
  /** The latest operation's segment, and its size before. */
  #current: Segment | undefined;
  readonly #before = new Usage();
  /** A command that reads a key and then writes it has used it once. */
  #touched: string | undefined;

  constructor({ settings, topology, prng, clock, numberOf, evicted }: MeterParts) {
    this.#numberOf = numberOf;
    this.#evicted = evicted;
    this.#clock = clock;
    this.#settings = settings;
    this.#topology = topology;
    this.#prng = prng;
    this.accesses = new AccessTable(settings, prng);
    this.#shared = new MemoryLimit(settings.eviction, clock);
    this.policyChanged();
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

  /** Also after a swap of databases: a limit belongs to the number that clients select, not to the keys. */
  policyChanged(): void {
    const { eviction, databaseEviction } = this.#settings;
    this.#pools.clear();
    this.#shared.policy = eviction;
    this.#limits = this.#databases.map((usage, physical) => {
      const policy = databaseEviction[this.#numberOf(physical)];
      const before = this.#limits[physical] ?? this.#shared;
      let limit = this.#shared;
      if (policy !== undefined) limit = before === this.#shared ? new MemoryLimit(policy, this.#clock) : before;
      limit.policy = policy ?? eviction;
      usage.countIn(limit.usage);
      return limit;
    });
  }

  /** Those that some database is under. */
  get limits(): MemoryLimit[] {
    return [...new Set(this.#limits)];
  }

  limitOf(slot: number): MemoryLimit {
    return this.limitOfDatabase(databaseOf(slot));
  }

  limitOfDatabase(physical: number): MemoryLimit {
    return this.#limits[physical] as MemoryLimit;
  }

  bytesOfDatabase(physical: number): number {
    return Math.max(0, (this.#databases[physical] as Usage).bytes);
  }

  /** The keys of a database without limit and policy would only push others out of the table of accesses. */
  tracksUse(slot: number): boolean {
    return isSet(this.limitOf(slot).policy);
  }

  segmentOf(slot: number): Segment {
    const tablet = isDatabaseSlot(slot) ? undefined : (this.#topology.tabletOf(slot) as TabletView);
    const first = tablet?.slotFirst ?? slot;
    let segment = this.segments.get(first);
    if (segment === undefined) {
      segment = new Segment({ first, last: tablet?.slotLast ?? slot }, this.#databases[databaseOf(slot)] as Usage);
      this.segments.set(first, segment);
    }
    return segment;
  }

  segmentsUnder(limit: MemoryLimit): Segment[] {
    return [...this.segments.values()].filter(({ first }) => this.limitOf(first) === limit);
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
    const { policy } = this.limitOf(segment.first);
    const pool =
      this.#pools.get(segment) ?? new CandidatePool(segment, policy, this.accesses, this.#prng, this.#evicted);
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
    if (key !== this.#touched && this.tracksUse(slot)) this.accesses.touch(slot, key, now_ms);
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
    const limit = this.limitOf(slot);
    if (limit.pressure() !== 'evict') {
      segment.bytes_max = 0;
      return 0;
    }
    const floor = (limit.policy.bytes_max / this.segmentsUnder(limit).length) * FAIR_SHARE_MIN;
    segment.bytes_max = Math.min(segment.bytes_max || segment.bytes, segment.bytes);
    let evicted = 0;
    for (let tried = 0; tried < TRIES_MAX; tried += 1) {
      if (segment.bytes <= segment.bytes_max || limit.evictableBytes(segment) <= floor) break;
      // A suspension would lose the candidate that has been taken from the pool.
      keyspace.transaction.disk?.blocks();
      if (this.poolOf(segment).evictSampling(keyspace)) evicted += 1;
    }
    return evicted;
  }
}
