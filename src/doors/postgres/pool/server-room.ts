/** Shares out among the pools the connections that this node may have to each server. */
import type { NodeId } from '../../../cluster/view.ts';

/** Connections to a server for other pools, where one pool may have more than all should. */
const BESIDE_POOL = 10;
/** Of `max_connections`: what all nodes together may fill only to save hand-overs. */
const PLENTY_SHARE = 0.6;

export interface Tenant {
  readonly size: number;
  readonly size_max: number;
  /** `folkmoot.server_connections` as its sessions see it; 0 when that is not set. */
  readonly serverConnections_max: number;
  readonly waitingCount: number;
  closeOneIdle(node: NodeId): boolean;
  serve(): void;
}

export class ServerRoom {
  readonly #pools: ReadonlyMap<string, Tenant>;
  readonly #default_max: number;
  readonly #countNodes: () => number;
  readonly #limits = new Map<NodeId, number>();
  readonly #counts = new Map<NodeId, number>();
  /** The smallest pool that has found no room there. */
  readonly #turnedAway = new Map<NodeId, Tenant>();

  constructor(pools: ReadonlyMap<string, Tenant>, default_max: number, countNodes: () => number) {
    this.#countNodes = countNodes;
    this.#pools = pools;
    this.#default_max = default_max;
  }

  /** Counts one more connection if it may be opened; closes an idle one of another pool where that helps. */
  take(node: NodeId, pool: Tenant): boolean {
    const before = this.#turnedAway.get(node);
    if (!this.#makeRoom(node)) {
      if (before === undefined || before.waitingCount === 0 || pool.size < before.size)
        this.#turnedAway.set(node, pool);
      return false;
    }
    if (before === pool) this.#turnedAway.delete(node);
    this.#counts.set(node, (this.#counts.get(node) ?? 0) + 1);
    return true;
  }

  release(node: NodeId): void {
    this.#counts.set(node, (this.#counts.get(node) ?? 1) - 1);
  }

  /** Whether `pool` may have to give up a connection there. */
  isWanted(node: NodeId, pool: Tenant): boolean {
    const other = this.#turnedAway.get(node);
    return other !== undefined && other.waitingCount > 0 && isNeedier(other, pool);
  }

  /** The pool that `pool` has to give up a connection for; else a busy one would keep all of them for ever. */
  takeNeedier(node: NodeId, pool: Tenant): Tenant | null {
    const other = this.#turnedAway.get(node);
    if (other === undefined || !isNeedier(other, pool)) return null;
    this.#turnedAway.delete(node);
    return other.waitingCount > 0 ? other : null;
  }

  /** `limit`: the server's `max_connections`. */
  noteLimit(node: NodeId, limit: number): void {
    this.#limits.set(node, limit);
  }

  /** Whether a pool may grow beside idle connections, without taking what other pools and nodes need. */
  hasPlenty(node: NodeId): boolean {
    const share = (PLENTY_SHARE * (this.#limits.get(node) ?? 0)) / this.#countNodes();
    return (this.#counts.get(node) ?? 0) < share && this.#hasSpace(node);
  }

  /** An idle connection there is claimed no more, so a pool that lacks room can close it. */
  offer(node: NodeId): void {
    if (this.#hasSpace(node)) return;
    for (const pool of this.#pools.values()) if (pool.waitingCount > 0) pool.serve();
  }

  /** Whether one more connection fits without closing another. */
  #hasSpace(node: NodeId): boolean {
    let set_max = 0;
    let usual_max = this.#default_max;
    for (const pool of this.#pools.values()) {
      set_max = Math.max(set_max, pool.serverConnections_max);
      usual_max = Math.max(usual_max, pool.size_max + BESIDE_POOL);
    }
    return (this.#counts.get(node) ?? 0) < (set_max || usual_max);
  }

  #makeRoom(node: NodeId): boolean {
    if (this.#hasSpace(node)) return true;
    for (const pool of this.#pools.values()) if (pool.waitingCount === 0 && pool.closeOneIdle(node)) return true;
    return false;
  }
}

function isNeedier(one: Tenant, other: Tenant): boolean {
  return one.size === 0 || one.size + 1 < other.size;
}
