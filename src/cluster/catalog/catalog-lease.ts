/**
 * This node's right to act on its copy of the catalog (docs/internals/catalog.md).
 *
 *  1. The first lease of a process, or of a rebuilt replica, comes from the metadata leader. Later ones come from the
 *     leader of any tablet, so they go on while the metadata group has none.
 *  2. A grant counts once this node has applied the version that it names, from when it was asked for.
 *  3. It ends by the monotonic clock or by the wall clock, whichever is first: only the latter runs in a suspension.
 */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import type { Rpc } from '../transport/rpc.ts';
import type { NodeId } from '../view.ts';
import { CATALOG_LEASE_MS, GRANT_LEASE, type Grant, type TabletFences } from './tablet-fences.ts';

/** `renewing`: it has run out lately, and requests wait for it. `lost`: for so long that they are refused. */
export type LeaseState = 'held' | 'renewing' | 'lost';

/** The lease as doors use it. */
export interface Lease {
  /** Cheap enough for every request. Not to be asked inside a transaction. */
  readonly state: LeaseState;
  /** Calls `listener` when what waits for the lease can go on, or is to be refused. Returns what ends that. */
  watch(listener: () => void): () => void;
}

export const NO_LEASE_TEXT =
  'this node is cut off from the cluster and cannot confirm its users and schemas; nothing was executed, use another node';

/** The rest is for clocks that run at different speeds. */
const USABLE_MS = 0.9 * CATALOG_LEASE_MS;
const RENEW_AFTER_MS = 250;
/** An ordinary follower applies a change within milliseconds. Handing over begins well before the lease ends. */
const BEHIND_AFTER_MS = 500;

export interface CatalogLeaseOptions {
  /** The machine's own, whose wall clock is not corrected. */
  readonly clock: Clock;
  readonly logger: Logger;
  readonly rpc: Rpc;
  readonly fences: TabletFences;
  readonly self: () => NodeId;
  /** 0 while none is known. */
  readonly metadataLeader: () => NodeId;
  /** The other nodes that lead a tablet and can be reached. */
  readonly leaders: () => readonly NodeId[];
  /** The cluster version is too old for this node to act on (cluster-version.ts). */
  readonly isBelowFloor: () => boolean;
  /** How long requests wait for the lease. */
  readonly timeout_ms: number;
}

interface Pending extends Grant {
  readonly askedAt_ms: number;
  readonly askedAtWall_ms: number;
}

export class CatalogLease implements Lease {
  readonly #options: CatalogLeaseOptions;
  readonly #listeners = new Set<() => void>();
  readonly #asking = new Set<NodeId>();
  #applied: Grant = { version: 0, index: 0 };
  /** Grants for versions that are not applied yet, none older than a lease. */
  #pending: Pending[] = [];
  #hasCaughtUp = false;
  #askedAt_ms = Number.NEGATIVE_INFINITY;
  #askedAtWall_ms = Number.NEGATIVE_INFINITY;
  #triedAt_ms = Number.NEGATIVE_INFINITY;
  /** When it was first found to have run out; null while it is held. */
  #lapsedAt_ms: number | null = null;
  #behindSince_ms: number | null = null;
  /** What listeners know; they are told from `step` and `applied` only. */
  #told: LeaseState = 'renewing';
  #turn = 0;

  constructor(options: CatalogLeaseOptions) {
    this.#options = options;
  }

  get state(): LeaseState {
    const now_ms = this.#options.clock.monotonic_ms();
    if (this.#isValid(now_ms) || this.#regain(now_ms)) {
      this.#lapsedAt_ms = null;
      return 'held';
    }
    if (this.#lapsedAt_ms === null) {
      this.#lapsedAt_ms = now_ms;
      this.#told = 'renewing';
    }
    return now_ms - this.#lapsedAt_ms < this.#options.timeout_ms ? 'renewing' : 'lost';
  }

  /** This node lacks a change that others have, or has never caught up: other nodes are to lead its tablets. */
  get isBehind(): boolean {
    const since_ms = this.#behindSince_ms;
    const grace_ms = this.#hasCaughtUp ? BEHIND_AFTER_MS : CATALOG_LEASE_MS;
    return since_ms !== null && this.#options.clock.monotonic_ms() - since_ms > grace_ms;
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** What this node has applied and has told its doors of. */
  applied(applied: Grant): void {
    this.#applied = applied;
    for (const grant of this.#pending.splice(0)) this.#take(grant);
    this.#tell();
  }

  /** The metadata replica is lost: an empty one will take its place. */
  revoke(): void {
    this.#applied = { version: 0, index: 0 };
    this.#hasCaughtUp = false;
    this.#askedAt_ms = Number.NEGATIVE_INFINITY;
  }

  /** To be called many times a second. */
  step(): void {
    const now_ms = this.#options.clock.monotonic_ms();
    if (!this.#hasCaughtUp) this.#behindSince_ms ??= now_ms;
    if (now_ms - this.#askedAt_ms >= RENEW_AFTER_MS || !this.#isValid(now_ms)) this.#renew(now_ms);
    this.#tell();
  }

  #isValid(now_ms: number): boolean {
    return now_ms - this.#askedAt_ms < USABLE_MS && this.#options.clock.wall_ms() - this.#askedAtWall_ms < USABLE_MS;
  }

  /** After a long turn of the event loop a node that still leads a tablet makes no request wait. */
  #regain(now_ms: number): boolean {
    if (now_ms - this.#triedAt_ms < 1) return false;
    this.#triedAt_ms = now_ms;
    this.#renewHere();
    return this.#isValid(now_ms);
  }

  #renew(now_ms: number): void {
    const { metadataLeader, leaders, self } = this.#options;
    this.#renewHere();
    if (this.#askedAt_ms >= now_ms) return;
    const others = this.#hasCaughtUp ? leaders() : [metadataLeader()];
    this.#turn += 1;
    const node = others[this.#turn % others.length] ?? 0;
    if (node !== 0 && node !== self() && !this.#asking.has(node)) void this.#ask(node);
  }

  #renewHere(): void {
    const { fences, self } = this.#options;
    const asked = this.#now();
    const grant = fences.grant(self(), this.#needsMetadata());
    if (grant !== null) this.#take({ ...grant, ...asked });
  }

  async #ask(node: NodeId): Promise<void> {
    const asked = this.#now();
    this.#asking.add(node);
    const fromMetadata = this.#needsMetadata() && node === this.#options.metadataLeader();
    const grant = await this.#options.rpc.call(node, GRANT_LEASE, { fromMetadata }, CATALOG_LEASE_MS);
    this.#asking.delete(node);
    if (grant !== null) this.#take({ ...grant, ...asked });
    this.#tell();
  }

  /** Also while behind: in a cluster that was made from copies of different ages, a fence can be above the catalog. */
  #needsMetadata(): boolean {
    return !this.#hasCaughtUp || this.isBehind;
  }

  #now(): Pick<Pending, 'askedAt_ms' | 'askedAtWall_ms'> {
    const { clock } = this.#options;
    return { askedAt_ms: clock.monotonic_ms(), askedAtWall_ms: clock.wall_ms() };
  }

  #take(grant: Pending): void {
    if (this.#options.isBelowFloor()) return;
    if (grant.version > this.#applied.version || grant.index > this.#applied.index) {
      this.#behindSince_ms ??= grant.askedAt_ms;
      this.#pending = this.#pending.filter(({ askedAt_ms }) => grant.askedAt_ms - askedAt_ms < USABLE_MS);
      this.#pending.push(grant);
      return;
    }
    // Only the metadata leader names an index.
    if (grant.index > 0) this.#hasCaughtUp = true;
    if (!this.#hasCaughtUp || grant.askedAt_ms < this.#askedAt_ms) return;
    this.#askedAt_ms = grant.askedAt_ms;
    this.#askedAtWall_ms = grant.askedAtWall_ms;
    this.#behindSince_ms = null;
  }

  #tell(): void {
    const { state } = this;
    if (state === this.#told) return;
    const { logger } = this.#options;
    if (state === 'lost' && this.#hasCaughtUp) {
      logger.warn({}, 'this node cannot confirm that its users and schemas are current, and refuses clients');
    } else if (state === 'held' && this.#told === 'lost') logger.info({}, 'users and schemas are current');
    this.#told = state;
    for (const listener of this.#listeners) listener();
  }
}
