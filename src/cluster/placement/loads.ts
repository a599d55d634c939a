/**
 * What each node holds and has room for, kept up to date while several replicas are placed one after the other. The processes
 * of a machine each hold their own data, and share its room.
 */

import { nodeOf } from '../../tablet/replica-id.ts';
import { byMachine } from '../machines.ts';
import type { Metadata, TabletRecord } from '../metadata/metadata.ts';
import type { NodeId, TabletId } from '../view.ts';

/** What the nodes have said of their data, a moment ago. */
export interface Sizes {
  readonly tablets: ReadonlyMap<TabletId, number>;
  /** Free on the disk. A node that is neither in it nor `silent` is too old to tell, and counts as having room. */
  readonly free: ReadonlyMap<NodeId, number>;
  /** Nodes that have not told their room, and are sent nothing until they do. */
  readonly silent?: ReadonlySet<NodeId>;
  /** Requests a second, and the slot before which half of them fall. */
  readonly loads?: ReadonlyMap<TabletId, { readonly rate: number; readonly medianSlot: number }>;
  /** The same, from before any node began the window that it reports now. Default: no other. */
  readonly earlierLoads?: Sizes['loads'];
}

export const NO_SIZES: Sizes = { tablets: new Map(), free: new Map() };

/** What a replica weighs beside its data, so that small tablets are spread by their number. */
export const REPLICA_BYTES = 32 * 1024 * 1024;
/** For the log and the flushes of a node that has to take a replica. */
export const RESERVE_BYTES = 32 * 1024 * 1024;

/** Of a node's data and in reserves, what it keeps free. An `optional` copy leaves more: else it would soon be given back. */
const MARGINS = { needed: { part: 1 / 16, reserves: 1 }, optional: { part: 1 / 4, reserves: 8 } };
export type Urgency = keyof typeof MARGINS;

/** Of one machine. */
interface Disk {
  readonly processes: number;
  bytes: number;
  incomingBytes: number;
}

export class Loads {
  readonly #sizes: Sizes;
  readonly #reserve_bytes: number;
  /** Stands for a tablet whose leader has not told its size. */
  readonly #mean_bytes: number;
  readonly #loads = new Map<NodeId, { replicas: number; bytes: number; incoming: number; disk: Disk }>();

  constructor({ nodes, tablets }: Metadata, sizes: Sizes, reserve_bytes: number) {
    this.#sizes = sizes;
    this.#reserve_bytes = reserve_bytes;
    this.#mean_bytes = [...sizes.tablets.values()].reduce((sum, bytes) => sum + bytes, 0) / (sizes.tablets.size || 1);
    for (const processes of byMachine(nodes.values()).values()) {
      const disk = { processes: processes.length, bytes: 0, incomingBytes: 0 };
      for (const { id } of processes) this.#loads.set(id, { replicas: 0, bytes: 0, incoming: 0, disk });
    }
    for (const tablet of tablets.values()) this.#count(tablet, 1);
  }

  replace(before: TabletRecord, after: TabletRecord): void {
    this.#count(before, -1);
    this.#count(after, 1);
  }

  bytesOf({ id }: TabletRecord): number {
    return this.#sizes.tablets.get(id) ?? this.#mean_bytes;
  }

  dataBytes(node: NodeId): number {
    return this.#of(node).bytes;
  }

  weight(node: NodeId): number {
    const { replicas, bytes } = this.#of(node);
    return replicas * REPLICA_BYTES + bytes;
  }

  /** Replicas that are being copied to the node. */
  incoming(node: NodeId): number {
    return this.#of(node).incoming;
  }

  /** A replica may take twice its bytes, with the garbage between two merges. Each further process needs a reserve for its log. */
  hasRoom(node: NodeId, tablet: TabletRecord, urgency: Urgency): boolean {
    if (this.#sizes.silent?.has(node)) return false;
    const { processes, bytes, incomingBytes } = this.#of(node).disk;
    const { part, reserves } = MARGINS[urgency];
    const free = this.#sizes.free.get(node) ?? Number.POSITIVE_INFINITY;
    return (
      free - 2 * (incomingBytes + this.bytesOf(tablet)) >=
      (reserves + processes - 1) * this.#reserve_bytes + part * bytes
    );
  }

  #count(tablet: TabletRecord, sign: 1 | -1): void {
    const bytes = sign * this.bytesOf(tablet);
    for (const replica of tablet.replicas) {
      const load = this.#of(nodeOf(replica));
      load.replicas += sign;
      load.bytes += bytes;
      load.disk.bytes += bytes;
      if (tablet.confirmed.includes(replica)) continue;
      load.incoming += sign;
      load.disk.incomingBytes += bytes;
    }
  }

  #of(node: NodeId) {
    let load = this.#loads.get(node);
    if (load === undefined) {
      load = { replicas: 0, bytes: 0, incoming: 0, disk: { processes: 1, bytes: 0, incomingBytes: 0 } };
      this.#loads.set(node, load);
    }
    return load;
  }
}
