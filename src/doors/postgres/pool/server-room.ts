/**
 * Shares out among the pools the connections that this node may have to each server.
 *
 * Nodes do not agree on that with each other. Each has an equal share of `max_connections`, and learns from every connection that it
 * opens how full the server is. Beyond its share it opens more only while the server has room, and closes them when they go unused.
 *
 * Pinned clients take a node beyond its usual limits. They may never give their places back, so that ends early enough to leave
 * the other nodes their shares, pools without pins a few places, and the rest to the nodes' own connections.
 */
import { assert } from '../../../base/assert.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { PinReason } from '../sql/statement-effects.ts';

/** Connections to a server for other pools, where one pool may have more than all should. */
const BESIDE_POOL = 10;
/** Of `max_connections`: the shares of all nodes together. The rest is for the nodes' own connections, listeners, and busy nodes. */
const SHARED = 0.6;
/** Of `max_connections`: from here on no node goes beyond its share. */
const CROWDED = 0.8;
/** Of `max_connections`: from here on a node gets no listeners beyond its share, since they would never give their places back. */
const FULL = 0.9;
/** Of `max_connections`: from here on no connection is opened in place of a pinned one. */
const PINNED = 0.7;
/** Of `max_connections`: how much further pools without pinned clients may go. */
const BESIDE_PINS = 0.05;
assert(PINNED + BESIDE_PINS < CROWDED, 'connections in place of pinned ones leave more room than busy nodes do');
/** PostgreSQL's default, until a server has told its own. */
const USUAL_LIMIT = 100;
/** After so long an idle connection counts as unused, and a server's report as out of date. */
const STALE_MS = 2_000;

/** Two columns, for `noteUse`. They need no rights, and take nothing from the search path, which is the client's. */
export const SERVER_USE = `pg_catalog.current_setting('max_connections'),
  (SELECT pg_catalog.count(*) FROM pg_catalog.pg_stat_get_backend_idset() id
    WHERE pg_catalog.pg_stat_get_backend_dbid(id) OPERATOR(pg_catalog.<>) 0)`;

export interface Tenant {
  readonly size: number;
  readonly size_max: number;
  /** `folkmoot.server_connections` as its sessions see it; 0 when that is not set. */
  readonly serverConnections_max: number;
  readonly waitingCount: number;
  /** One for each pinned client. */
  readonly pins: readonly PinReason[];
  pinnedOn(node: NodeId): number;
  /** Of the connection that `closeOneIdle` would close; infinite without one. */
  idleSince_ms(node: NodeId): number;
  isOpeningOn(node: NodeId): boolean;
  closeOneIdle(node: NodeId): boolean;
  serve(): void;
}

interface Server {
  /** Its `max_connections`. */
  limit: number;
  /** Connections of this node's pools. */
  count: number;
  /** All other connections, as the last new one has found them, and until when that is believed. */
  others: number;
  othersUntil_ms: number;
  /** Only a new connection tells whether there is room again, so that a server is crowded is believed for a while only. */
  crowdedUntil_ms: number;
  /** The smallest pool that has found no room there. */
  turnedAway: Tenant | null;
}

export class ServerRoom {
  readonly #host: { readonly now_ms: number };
  readonly #pools: ReadonlyMap<string, Tenant>;
  readonly #countNodes: () => number;
  readonly #servers = new Map<NodeId, Server>();

  constructor(host: { readonly now_ms: number }, pools: ReadonlyMap<string, Tenant>, countNodes: () => number) {
    this.#host = host;
    this.#pools = pools;
    this.#countNodes = countNodes;
  }

  /** Counts one more connection if it may be opened; closes an idle one of another pool where that helps. */
  take(node: NodeId, pool: Tenant): boolean {
    const server = this.#serverOf(node);
    const before = server.turnedAway;
    if (
      !this.#hasSpace(node) &&
      !this.hasOnlyRoomForPins(node, pool) &&
      !(this.#mayDisplace(node, pool) && this.#makeRoom(node))
    ) {
      if (before === null || before.waitingCount === 0 || pool.size < before.size) server.turnedAway = pool;
      return false;
    }
    if (before === pool) server.turnedAway = null;
    server.count += 1;
    return true;
  }

  release(node: NodeId): void {
    this.#serverOf(node).count -= 1;
  }

  /** Whether `pool` may have to give up a connection there. */
  isWanted(node: NodeId, pool: Tenant): boolean {
    const other = this.#serverOf(node).turnedAway;
    return other !== null && other.waitingCount > 0 && isNeedier(other, pool);
  }

  /** The pool that `pool` has to give up a connection for; else a busy one would keep all of them for ever. */
  takeNeedier(node: NodeId, pool: Tenant): Tenant | null {
    const server = this.#serverOf(node);
    const other = server.turnedAway;
    if (other === null || !isNeedier(other, pool)) return null;
    server.turnedAway = null;
    return other.waitingCount > 0 ? other : null;
  }

  /** A new connection's answer to `SERVER_USE`. */
  noteUse(node: NodeId, limit: number, used: number): void {
    const server = this.#serverOf(node);
    server.limit = limit;
    server.others = Math.max(0, used - server.count);
    server.othersUntil_ms = this.#host.now_ms + STALE_MS;
    const isCrowded = used >= this.#crowdedAt(server);
    server.crowdedUntil_ms = isCrowded ? this.#host.now_ms + STALE_MS : 0;
    if (isCrowded) this.#closeIdle(node, STALE_MS);
  }

  /** Whether one more connection would be beyond the node's share, and take the place of no other. */
  growsBeyondShare(node: NodeId): boolean {
    const server = this.#serverOf(node);
    return server.count >= this.#shareOf(server) && this.#set_max === 0 && this.#hasSpace(node);
  }

  /** After `noteUse`: whether the new connection is one too many. If it stayed, a busy node would gain one each time that it asks. */
  isOverdrawn(node: NodeId): boolean {
    const server = this.#serverOf(node);
    return server.count - 1 >= this.#shareOf(server) && server.count + server.others > this.#crowdedAt(server);
  }

  /** Of all pools. */
  get pins(): PinReason[] {
    return [...this.#pools.values()].flatMap(({ pins }) => pins);
  }

  /** Whether `more` connections of `pool` fit there, which only pinned ones make necessary. */
  hasRoomForPins(node: NodeId, pool: Tenant, more: number): boolean {
    const server = this.#serverOf(node);
    const { limit } = server;
    const count = server.count + more;
    const beside = pool.pinnedOn(node) === 0 ? BESIDE_PINS : 0;
    const set_max = this.#set_max;
    if (set_max > 0 && count > (FULL + beside) * set_max) return false;
    const others = this.#host.now_ms < server.othersUntil_ms ? server.others : 0;
    const share = this.#shareOf(server);
    // At worst all other connections are of one node, and the remaining nodes have yet to take their shares.
    const promised = Math.max(0, SHARED * limit - share - Math.min(others, share));
    return count + others <= Math.min(PINNED * limit, FULL * limit - promised) + beside * limit;
  }

  /** Whether one more connection fits, but only because pinned ones do not count towards the node's usual limit. */
  hasOnlyRoomForPins(node: NodeId, pool: Tenant): boolean {
    const { count } = this.#serverOf(node);
    const pinned = this.#pinnedOn(node);
    if (pinned === 0 || count - pinned >= this.#usual_max || this.#set_max > 0) return false;
    return !this.#hasSpace(node) && !this.#isOpeningOn(node) && this.hasRoomForPins(node, pool, 1);
  }

  /** Whether a new listener may stay, beside `listeners` of this node. Busy pools alone can fill a server that far. */
  takesListener(limit: number, used: number, listeners: number): boolean {
    return used <= FULL * limit || listeners < Math.round(((FULL - SHARED) * limit) / this.#countNodes());
  }

  /** The server has had no place for a connection. */
  noteRefusal(node: NodeId): void {
    this.#serverOf(node).crowdedUntil_ms = this.#host.now_ms + STALE_MS;
    this.#makeRoom(node);
  }

  /** Whether a pool may grow beside idle connections, without taking what other pools and nodes need. */
  hasPlenty(node: NodeId): boolean {
    const server = this.#serverOf(node);
    return server.count < this.#shareOf(server) && this.#hasSpace(node);
  }

  /** An idle connection there is claimed no more, so a pool that lacks room can close it. */
  offer(node: NodeId): void {
    if (this.#hasSpace(node)) return;
    for (const pool of this.#pools.values()) if (pool.waitingCount > 0) pool.serve();
  }

  /** Ten times a second. */
  sweep(): void {
    for (const [node, server] of this.#servers) {
      const kept = Math.ceil(this.#shareOf(server));
      if (server.count <= kept || this.#set_max > 0) continue;
      const pinned = this.#pinnedOn(node);
      while (server.count - pinned > kept && this.#closeIdle(node, STALE_MS));
    }
  }

  #serverOf(node: NodeId): Server {
    let server = this.#servers.get(node);
    if (server === undefined) {
      server = { limit: USUAL_LIMIT, count: 0, others: 0, othersUntil_ms: 0, crowdedUntil_ms: 0, turnedAway: null };
      this.#servers.set(node, server);
    }
    return server;
  }

  #shareOf({ limit }: Server): number {
    return (SHARED * limit) / this.#countNodes();
  }

  /** More connections than one busy node has may be the pinned ones of one node, and then a third has yet to take its share. */
  #crowdedAt(server: Server): number {
    const { limit, others } = server;
    const isPromised = others > this.#usual_max && this.#countNodes() > 2;
    return Math.min(CROWDED * limit, FULL * limit - (isPromised ? this.#shareOf(server) : 0));
  }

  /** An operator's number takes the place of the share. 0 without one. */
  get #set_max(): number {
    let set_max = 0;
    for (const pool of this.#pools.values()) set_max = Math.max(set_max, pool.serverConnections_max);
    return set_max;
  }

  /** Whether one more connection fits without closing another. */
  #hasSpace(node: NodeId): boolean {
    const server = this.#serverOf(node);
    const set_max = this.#set_max;
    if (set_max > 0) return server.count < set_max;
    if (server.count < this.#shareOf(server)) return true;
    if (this.#host.now_ms < server.crowdedUntil_ms) return false;
    return !this.#isOpeningOn(node) && server.count < this.#usual_max;
  }

  /** How far a busy node may go beyond its share. */
  get #usual_max(): number {
    let largest = 0;
    for (const pool of this.#pools.values()) largest = Math.max(largest, pool.size_max);
    return largest + BESIDE_POOL;
  }

  /** Beyond its share a node opens one at a time: the server does not count backends that are still starting. */
  #isOpeningOn(node: NodeId): boolean {
    for (const pool of this.#pools.values()) if (pool.isOpeningOn(node)) return true;
    return false;
  }

  #pinnedOn(node: NodeId): number {
    let count = 0;
    for (const pool of this.#pools.values()) count += pool.pinnedOn(node);
    return count;
  }

  /** Where pins have taken the node beyond its limits, a pool that has some would pin the places of the others one by one. */
  #mayDisplace(node: NodeId, pool: Tenant): boolean {
    if (pool.pinnedOn(node) === 0) return true;
    const server = this.#serverOf(node);
    const isWithinLimits = server.count <= Math.max(this.#usual_max, Math.ceil(this.#shareOf(server)), this.#set_max);
    return isWithinLimits || this.hasRoomForPins(node, pool, 0);
  }

  /** Where all idle connections are claimed, their pools ask for them, and `offer` follows. */
  #makeRoom(node: NodeId): boolean {
    if (this.#closeIdle(node, 0)) return true;
    for (const pool of this.#pools.values()) if (pool.waitingCount === 0 && pool.closeOneIdle(node)) return true;
    return false;
  }

  /** The one of all pools that was used least recently, if it has been idle for so long. */
  #closeIdle(node: NodeId, idle_ms: number): boolean {
    let oldest: Tenant | null = null;
    let since_ms = this.#host.now_ms - idle_ms;
    for (const pool of this.#pools.values()) {
      const own_ms = pool.waitingCount === 0 ? pool.idleSince_ms(node) : Number.POSITIVE_INFINITY;
      if (own_ms > since_ms) continue;
      oldest = pool;
      since_ms = own_ms;
    }
    return oldest?.closeOneIdle(node) ?? false;
  }
}

function isNeedier(one: Tenant, other: Tenant): boolean {
  return one.size === 0 || one.size + 1 < other.size;
}
