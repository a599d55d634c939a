/** What each node holds and has room for, kept up to date while several replicas are placed one after the other. */
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Metadata, NodeRecord, TabletRecord } from '../metadata/metadata.ts';
import type { NodeId, TabletId } from '../view.ts';
import { spread } from './spread.ts';

/** What the nodes have said of their data, a moment ago. */
export interface Sizes {
  readonly tablets: ReadonlyMap<TabletId, number>;
  /** Free on the disk or in the store. A node that is not in it counts as having room. */
  readonly free: ReadonlyMap<NodeId, number>;
  /** Requests a second, and the slot before which half of them fall. */
  readonly loads?: ReadonlyMap<TabletId, { readonly rate: number; readonly medianSlot: number }>;
  /** The same, from before any node began the window that it reports now. Default: no other. */
  readonly earlierLoads?: Sizes['loads'];
}

export const NO_SIZES: Sizes = { tablets: new Map(), free: new Map() };

/** What a replica weighs beside its data, so that small tablets are spread by their number. */
export const REPLICA_BYTES = 32 * 1024 * 1024;
/** A node that is given a replica is to keep so much free, and a quarter of its data: else it would soon have to give it back. */
const SPARE_BYTES = 256 * 1024 * 1024;

export class Loads {
  readonly #nodes: Metadata['nodes'];
  readonly #sizes: Sizes;
  readonly #loads = new Map<NodeId, { replicas: number; bytes: number; incoming: number; incomingBytes: number }>();

  constructor({ nodes, tablets }: Pick<Metadata, 'nodes' | 'tablets'>, sizes: Sizes = NO_SIZES) {
    this.#nodes = nodes;
    this.#sizes = sizes;
    for (const tablet of tablets.values()) this.#count(tablet, 1);
  }

  replace(before: TabletRecord, after: TabletRecord): void {
    this.#count(before, -1);
    this.#count(after, 1);
  }

  bytesOf({ id }: TabletRecord): number {
    return this.#sizes.tablets.get(id) ?? 0;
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

  /** Pages are half full after a copy, so a replica takes twice its bytes. */
  hasRoom(node: NodeId, tablet: TabletRecord): boolean {
    const { bytes, incomingBytes } = this.#of(node);
    const free = this.#sizes.free.get(node) ?? Number.POSITIVE_INFINITY;
    return free - 2 * (incomingBytes + this.bytesOf(tablet)) >= SPARE_BYTES + bytes / 4;
  }

  /** The best of `candidates` for one more replica of a tablet that keeps those `staying`. */
  pick(tablet: TabletRecord, staying: readonly NodeId[], candidates: readonly NodeRecord[]): NodeId | undefined {
    const lacksRoom = (node: NodeId): number => Number(!this.hasRoom(node, tablet));
    const preferred = candidates.toSorted(
      (a, b) => lacksRoom(a.id) - lacksRoom(b.id) || this.weight(a.id) - this.weight(b.id),
    );
    return spread(preferred, 1, this.locations(staying))[0]?.id;
  }

  locations(nodes: readonly NodeId[]): NodeRecord[] {
    return nodes.flatMap((node) => this.#nodes.get(node) ?? []);
  }

  #count(tablet: TabletRecord, sign: 1 | -1): void {
    const bytes = sign * this.bytesOf(tablet);
    for (const replica of tablet.replicas) {
      const load = this.#of(nodeOf(replica));
      load.replicas += sign;
      load.bytes += bytes;
      if (tablet.confirmed.includes(replica)) continue;
      load.incoming += sign;
      load.incomingBytes += bytes;
    }
  }

  #of(node: NodeId) {
    let load = this.#loads.get(node);
    if (load === undefined) {
      load = { replicas: 0, bytes: 0, incoming: 0, incomingBytes: 0 };
      this.#loads.set(node, load);
    }
    return load;
  }
}

export function nodesOf({ replicas }: TabletRecord): NodeId[] {
  return replicas.map(nodeOf);
}

/** The nodes of its replicas but one. */
export function nodesBeside(tablet: TabletRecord, node: NodeId): NodeId[] {
  return nodesOf(tablet).filter((other) => other !== node);
}
