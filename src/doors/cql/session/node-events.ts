/** Tells connections that asked for it which nodes came, went, rose and fell, and whose tokens have changed. */

import { isIP } from 'node:net';
import type { Clock, Timer } from '../../../base/clock.ts';
import type { NodeView, Router } from '../../../cluster/view.ts';
import { isListed } from '../schema/system/cluster-tables.ts';
import { tokensOf } from '../schema/system/tokens.ts';
import { encodeText } from '../types/constant.ts';
import type { Connection } from './connection.ts';

const LOOK_INTERVAL_MS = 200;
/** Moves come in numbers, and each event makes every driver read the ring. */
const RING_DELAY_LOOKS = 5;

export interface NodeSource extends Pick<Router, 'view'> {
  /** Tells of changes that the cluster's own view does not have, until the result is called. */
  watchAddresses?(listener: () => void): () => void;
}

export class NodeEvents {
  readonly #router: NodeSource;
  readonly #connections: () => Iterable<Connection>;
  #version = -1;
  #known: Map<number, NodeView> | null = null;
  #ring = new Map<number, string>();
  /** A node whose tokens have changed, and the looks that are left until that is told. */
  #moved: { node: number; looks: number } | null = null;
  #timer: Timer | undefined;
  /** Set from `start` to `stop`. */
  #clock: Clock | undefined;
  #unwatch: (() => void) | undefined;

  constructor(router: NodeSource, connections: () => Iterable<Connection>) {
    this.#router = router;
    this.#connections = connections;
  }

  start(clock: Clock): void {
    this.#clock = clock;
    this.#unwatch = this.#router.watchAddresses?.(() => this.lookSoon());
    this.lookSoon();
  }

  stop(): void {
    this.#clock = undefined;
    this.#timer?.cancel();
    this.#unwatch?.();
  }

  /** The view has changed. */
  lookSoon(): void {
    this.#timer ??= this.#clock?.after(LOOK_INTERVAL_MS, () => {
      this.#timer = undefined;
      this.look();
      if (this.#moved !== null) this.lookSoon();
    });
  }

  look(): void {
    const view = this.#router.view();
    this.#tellMoved();
    if (view.version === this.#version) return;
    this.#version = view.version;
    const ringBefore = this.#ring;
    this.#ring = new Map([...tokensOf(view)].map(([id, tokens]) => [id, String(tokens)]));
    const nodes = new Map(view.nodes.filter(isListed).map((node) => [node.id, node]));
    const before = this.#known;
    this.#known = nodes;
    // What is there when the door opens is no news.
    if (before === null) return;
    for (const [id, node] of nodes) {
      const older = before.get(id);
      if (older !== undefined && older.host !== node.host) this.#tell('TOPOLOGY_CHANGE', 'REMOVED_NODE', older);
      if (older?.host !== node.host) this.#tell('TOPOLOGY_CHANGE', 'NEW_NODE', node);
      else if (node.alive && ringBefore.get(id) !== this.#ring.get(id))
        this.#moved ??= { node: id, looks: RING_DELAY_LOOKS };
      if (older?.alive !== node.alive) this.#tell('STATUS_CHANGE', node.alive ? 'UP' : 'DOWN', node);
    }
    for (const [id, node] of before) if (!nodes.has(id)) this.#tell('TOPOLOGY_CHANGE', 'REMOVED_NODE', node);
  }

  /** For drivers that follow this node itself. */
  tellDeparture(): void {
    const { nodes, self } = this.#router.view();
    for (const node of nodes) if (node.id === self) this.#tell('TOPOLOGY_CHANGE', 'REMOVED_NODE', node);
  }

  /** One event is enough: drivers read the whole ring again. */
  #tellMoved(): void {
    if (this.#moved === null || --this.#moved.looks > 0) return;
    const node = this.#known?.get(this.#moved.node);
    this.#moved = null;
    if (node !== undefined) this.#tell('TOPOLOGY_CHANGE', 'MOVED_NODE', node);
  }

  #tell(event: 'TOPOLOGY_CHANGE' | 'STATUS_CHANGE', change: string, node: NodeView): void {
    if (isIP(node.host) === 0) return;
    const address = encodeText('inet', node.host);
    for (const connection of this.#connections()) {
      if (connection.isRegistered(event)) connection.sendNodeChange(event, change, address, node.ports.cql);
    }
  }
}
