/**
 * What the other nodes listen to, as they have told: a message goes only to those where somebody does. A node that has not told yet gets every
 * message, and is asked to tell: so nothing has to be known beforehand, and a node that starts misses nothing.
 */

import type { NodeId } from '../../../cluster/view.ts';
import { globMatches } from '../keys/glob.ts';
import { hearsCommandEvents } from './event-names.ts';
import { copyBytesOf, type Kind, type MessageKind } from './kinds.ts';

/** How many listen, by name. */
type Counts = Readonly<Record<Kind, Map<string, number>>>;

export interface Neighbour {
  /** Tells which life of the node this is. */
  readonly life: string;
  readonly counts: Counts;
  /** How many of the names hear the keyspace events of commands. */
  eventNames: number;
  /** What `counts` keep in memory. */
  bytes: number;
}

export class Neighbours {
  readonly #known = new Map<NodeId, Neighbour>();
  /** Nodes whose clients cache keys. */
  readonly tracking = new Set<NodeId>();
  /** Nodes that were out of touch: their clients may have subscribed without this node being told. */
  readonly doubted = new Set<NodeId>();
  readonly #isAlive: (node: NodeId) => boolean;

  constructor(isAlive: (node: NodeId) => boolean) {
    this.#isAlive = isAlive;
  }

  /** What the node has told is all there is: earlier news is void. */
  begin(node: NodeId, life: string): void {
    this.doubted.delete(node);
    this.#known.set(node, {
      life,
      eventNames: 0,
      bytes: 0,
      counts: { channel: new Map(), pattern: new Map(), shard: new Map() },
    });
  }

  lifeOf(node: NodeId): string | undefined {
    return this.#known.get(node)?.life;
  }

  set(node: NodeId, kind: Kind, name: string, count: number): void {
    const neighbour = this.#known.get(node);
    const names = neighbour?.counts[kind];
    if (neighbour === undefined || names === undefined) return;
    const before = names.size;
    if (count === 0) names.delete(name);
    else names.set(name, count);
    neighbour.bytes += (names.size - before) * copyBytesOf(name);
    if (hearsCommandEvents(kind, name)) neighbour.eventNames += names.size - before;
  }

  /** Without the dead, whose clients subscribe again elsewhere. */
  get liveBytes(): number {
    return this.#live().reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get hearCommandEvents(): boolean {
    for (const [node, { eventNames }] of this.#known) if (eventNames > 0 && this.#isAlive(node)) return true;
    return false;
  }

  keepOnly(nodes: ReadonlySet<NodeId>): void {
    for (const node of this.#known.keys()) if (!nodes.has(node)) this.#known.delete(node);
    for (const node of this.tracking) if (!nodes.has(node)) this.tracking.delete(node);
  }

  /** How many listeners the node has for a message; -1 when it has not told, or may have some untold. */
  listenersAt(node: NodeId, kind: MessageKind, channel: string): number {
    if (kind === 'tracking') return this.tracking.has(node) ? 1 : 0;
    const counts = this.#known.get(node)?.counts;
    if (counts === undefined) return -1;
    let count = counts[kind].get(channel) ?? 0;
    if (kind === 'channel') {
      for (const [pattern, listeners] of counts.pattern) if (globMatches(pattern, channel)) count += listeners;
    }
    return count === 0 && this.doubted.has(node) ? -1 : count;
  }

  #live(): Neighbour[] {
    return [...this.#known].filter(([node]) => this.#isAlive(node)).map(([, neighbour]) => neighbour);
  }

  /** On all live nodes that have told. */
  count(kind: Kind, name: string): number {
    let sum = 0;
    for (const { counts } of this.#live()) sum += counts[kind].get(name) ?? 0;
    return sum;
  }

  names(kind: Kind): string[] {
    return this.#live().flatMap(({ counts }) => [...counts[kind].keys()]);
  }
}
