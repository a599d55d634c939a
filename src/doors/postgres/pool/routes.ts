/** Who is to be asked: the primary, or one of those who may be read. */
import { availableParallelism } from 'node:os';
import type { NodeId } from '../../../cluster/view.ts';
import type { PostgresServers, PostgresView, ServerView } from '../servers.ts';
import type { PoolKind } from './kinds.ts';
import type { ServerConnection } from './server-connection.ts';

/** A standby that is behind the best one by more than this is not read while there is another. */
const LAG_BYTES_MAX = 16n * 1_024n * 1_024n;
/** In running transactions: a server in another zone is read only when those in this one have about so many more. */
const FAR_LOAD = 8;
/** A session's last connection needs no cleaning, and a difference of one transaction is largely chance. */
const LAST_LOAD = -1.5;
/** This node's own server saves the way to another, so it is read until it is ahead by a transaction for each core. */
export const OWN_LOAD = -Math.max(3, availableParallelism());
/** One that has kept a read waiting is read only if there is no other, for a second. */
const LATE_LOAD = 1e6;
const LATE_TURNS = 10;

export class Routes {
  readonly #servers: PostgresServers;
  readonly #self: () => NodeId;
  /** Transactions of this gateway that run on each standby, or wait for it. */
  readonly #load = new Map<NodeId, number>();
  /** What standbys were found to have replayed, which may be newer than the view. */
  readonly #replayed = new Map<NodeId, bigint>();
  #replayedEpoch = 0;
  /** Until which turn each is taken for late. */
  readonly #lateUntil = new Map<NodeId, number>();
  #turn = 0;

  constructor(servers: PostgresServers, self: () => NodeId) {
    this.#servers = servers;
    this.#self = self;
  }

  get view(): PostgresView {
    return this.#servers.view();
  }

  /** For what does not depend on the lease, which `isHeld` checks once for each transaction. */
  #lastView(): PostgresView {
    return this.#servers.lastView ?? this.view;
  }

  get epoch(): number {
    return this.#lastView().epoch;
  }

  get isFed(): boolean {
    return this.#lastView().isFed === true;
  }

  get refusesWrites(): boolean {
    return this.#lastView().refusesWrites === true;
  }

  get losesCommits(): boolean {
    return this.#lastView().losesCommits === true;
  }

  get primary(): NodeId {
    return this.view.primary;
  }

  /** Where to open connections for new transactions: to the primary, or to the one that is about to be it; 0 for nobody. */
  get nextPrimary(): NodeId {
    const { availability, primary, upcoming } = this.view;
    return availability === 'serving' ? primary : upcoming;
  }

  /** Nobody will come: waiting is of no use. */
  get isHopeless(): boolean {
    return this.view.availability === 'off';
  }

  /** New transactions wait. */
  isHeld(kind: PoolKind): boolean {
    const { availability, primary, servers } = this.view;
    if (availability === 'serving' && primary !== 0) return false;
    return kind === 'primary' || availability === 'off' || !servers.some(isStandby);
  }

  /** Whether a connection may begin a new transaction. */
  isRight(kind: PoolKind, { node, epoch }: ServerConnection): boolean {
    const view = this.#lastView();
    if (kind === 'primary') return epoch === view.epoch && (view.primary === node || view.primary === 0);
    return this.isReadable(node);
  }

  isReadable(node: NodeId): boolean {
    const server = this.#serverOf(node);
    return server !== undefined && (isStandby(server) || (server.isAlive && server.role === 'primary'));
  }

  /** It is a standby or reader, and has kept no read waiting. */
  isFollowing(node: NodeId): boolean {
    const server = this.#serverOf(node);
    return server !== undefined && isStandby(server) && !this.#isLate(node);
  }

  /** Whether a transaction that is open on it may go on. */
  mayFinish(kind: PoolKind, { node, epoch }: ServerConnection): boolean {
    // A primary of an earlier reign can commit nothing any more: its standbys have left it.
    if (kind === 'primary') return epoch === this.view.epoch;
    return this.view.servers.some((server) => server.node === node && server.isAlive && server.role !== 'down');
  }

  /**
   * Whom to read: a standby that has replayed up to `lsn`, as far as is known; the one with the least work of this gateway, near ones
   * first. 0 when none has. `last`: where the session has read before. `room`: the connections that its pool may have to one server.
   */
  standbyWith(lsn: bigint, last: NodeId = 0, room = Number.POSITIVE_INFINITY): NodeId {
    const standbys = this.view.servers.filter(isStandby);
    let best = 0n;
    for (const { replayedLsn } of standbys) if (replayedLsn > best) best = replayedLsn;
    let found = 0;
    let foundLoad = Number.POSITIVE_INFINITY;
    for (let at = 0; at < standbys.length; at += 1) {
      const server = standbys[(at + this.#turn) % standbys.length] as ServerView;
      const { node } = server;
      const replayedLsn = this.#replayedBy(server);
      if (replayedLsn < lsn || best - replayedLsn > LAG_BYTES_MAX) continue;
      const load = this.#loadOf(server) + (this.runningOn(node) < room ? this.#advantageOf(node, last) : 0);
      if (load >= foundLoad) continue;
      found = node;
      foundLoad = load;
    }
    return found;
  }

  /** Ten times a second: of equally good standbys another one comes first. */
  rotate(): void {
    this.#turn += 1;
  }

  /** It has not replayed in time what a read needed. */
  noteLate(node: NodeId): void {
    this.#lateUntil.set(node, this.#turn + LATE_TURNS);
  }

  /** The same on all gateways; 0 when there is none. */
  get firstStandby(): NodeId {
    return this.view.servers.find(({ role, isAlive }) => role === 'standby' && isAlive)?.node ?? 0;
  }

  /** As `standbyWith`; the primary when there is none; 0 when there is neither. */
  choose(lsn: bigint): NodeId {
    const standby = this.standbyWith(lsn);
    if (standby !== 0) return standby;
    const { availability, primary } = this.view;
    return availability === 'serving' ? primary : 0;
  }

  /** Whether that one has, as far as is known; the primary always has. */
  hasReplayed(node: NodeId, lsn: bigint): boolean {
    const server = this.#serverOf(node);
    return (server !== undefined && this.#replayedBy(server) >= lsn) || node === this.primary;
  }

  noteReplayed(node: NodeId, lsn: bigint): void {
    // Positions of two reigns cannot be compared.
    if (this.#replayedEpoch !== this.epoch) this.#replayed.clear();
    this.#replayedEpoch = this.epoch;
    this.#replayed.set(node, lsn);
  }

  runningOn(node: NodeId): number {
    return this.#load.get(node) ?? 0;
  }

  /** Also for a wait: reads that come together would else all find the same server idle. */
  readBegins(node: NodeId): void {
    this.#load.set(node, (this.#load.get(node) ?? 0) + 1);
  }

  readEnds(node: NodeId): void {
    const load = this.#load.get(node) ?? 0;
    if (load === 0) return;
    this.#load.set(node, load - 1);
  }

  #loadOf({ node, isNear }: ServerView): number {
    const distance = isNear === false ? FAR_LOAD : 0;
    return this.runningOn(node) + distance + (this.#isLate(node) ? LATE_LOAD : 0);
  }

  #advantageOf(node: NodeId, last: NodeId): number {
    return (node === this.#self() ? OWN_LOAD : 0) + (node === last ? LAST_LOAD : 0);
  }

  #isLate(node: NodeId): boolean {
    return this.#turn < (this.#lateUntil.get(node) ?? 0);
  }

  #serverOf(node: NodeId): ServerView | undefined {
    for (const server of this.#lastView().servers) if (server.node === node) return server;
    return undefined;
  }

  #replayedBy({ node, replayedLsn }: ServerView): bigint {
    const found = this.#replayedEpoch === this.epoch ? (this.#replayed.get(node) ?? 0n) : 0n;
    return found > replayedLsn ? found : replayedLsn;
  }
}

/** For a database that moves: transactions that run may end, and nothing else happens. */
export class HeldRoutes extends Routes {
  readonly #usual: Routes;

  constructor(usual: Routes, servers: PostgresServers) {
    super(servers, () => 0);
    this.#usual = usual;
  }

  override get view(): PostgresView {
    return { ...this.#usual.view, reason: 'the database moves to another group of servers' };
  }

  override get nextPrimary(): NodeId {
    return 0;
  }

  override isHeld(): boolean {
    return true;
  }

  override isRight(): boolean {
    return false;
  }

  override readBegins(node: NodeId): void {
    this.#usual.readBegins(node);
  }

  override readEnds(node: NodeId): void {
    this.#usual.readEnds(node);
  }
}

function isStandby({ role, isAlive }: ServerView): boolean {
  return (role === 'standby' || role === 'reader') && isAlive;
}
