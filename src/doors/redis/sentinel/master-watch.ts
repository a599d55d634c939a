/**
 * Whom the sentinels call the master: the node that leads database 0, or the first tablet where that database is spread. All nodes
 * must name the same one, since some clients take any other address for a failover. An answer that is out of date does no harm,
 * because every node serves all keys.
 */
import type { NodeView } from '../../../cluster/view.ts';
import { slotOfDatabase } from '../keys/databases.ts';
import type { DoorServices } from '../server/connection-view.ts';

/** A channel, and its message for a master of that name. */
export type SentinelEvent = readonly [channel: string, text: (name: string) => string];

/** Below the two seconds that Jedis waits for an answer. */
const ELECTION_MS = 1_500;
const POLL_MS = 20;

export class MasterWatch {
  readonly #door: DoorServices;
  readonly #publish: (event: SentinelEvent) => void;
  #master: NodeView | undefined;

  constructor(door: DoorServices, publish: (event: SentinelEvent) => void) {
    this.#door = door;
    this.#publish = publish;
  }

  /** The last leader stays the master until there is a next one. Publishes a change. */
  look(): NodeView | undefined {
    const { topology, executor } = this.#door;
    const physical = executor.databases.physicalOf(0);
    const leader = topology.tabletOf(physical === 0 ? 0 : slotOfDatabase(physical))?.leader ?? 0;
    const before = this.#master;
    const master = topology.node(leader) ?? topology.node(before?.id ?? 0);
    this.#master = master ?? before;
    if (before !== undefined && master !== undefined && addressOf(master) !== addressOf(before)) {
      const [from, to] = [addressOf(before), addressOf(master)];
      this.#publish(['+switch-master', (name) => `${name} ${from} ${to}`]);
      // The patterns of node-redis miss that channel.
      this.#publish(['+sdown', (name) => `slave ${before.host}:${before.ports.redisSingle} ${from} @ ${name} ${to}`]);
    }
    return master;
  }

  /** Waits a little while the master has gone and an election is due. Told of a dead master, node-redis rests for a second. */
  async settled(): Promise<void> {
    const { clock } = this.#door;
    const end_ms = clock.monotonic_ms() + ELECTION_MS;
    for (let master = this.look(); !(master?.alive && master.connected); master = this.look()) {
      if (this.isUnsure || clock.monotonic_ms() > end_ms) return;
      await new Promise<void>((resolve) => clock.after(POLL_MS, resolve));
    }
  }

  /** The other nodes that have a sentinel port. */
  get peers(): NodeView[] {
    const { nodes, self } = this.#door.topology.view();
    return nodes.filter(({ id, ports, leaving }) => id !== self && !leaving && (ports.sentinel ?? 0) !== 0);
  }

  /** This node may be cut off, and then its clients should ask another sentinel. */
  get isUnsure(): boolean {
    const { state } = this.#door.lease;
    return state !== 'held' && state !== 'renewing';
  }
}

function addressOf({ host, ports }: NodeView): string {
  return `${host} ${ports.redisSingle}`;
}
