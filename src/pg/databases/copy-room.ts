/**
 * Whether a node has room for a copy of a group. Sizes are asked for only while a copy is wanted, and what other groups and a move
 * are copying to the node counts as taken.
 */
import type { Clock } from '../../base/clock.ts';
import type { Urgency } from '../../cluster/placement/loads.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { GroupId } from '../group/group-record.ts';
import type { GroupSize } from './group-sizes.ts';

/** Beside a copy: its log, and what is written until the end. */
const COPY_FACTOR = 1.2;
/** Above the room at which a server counts as full (disk-guard.ts). A copy that nobody has asked for leaves more. */
const SPARE_BYTES: Record<Urgency, number> = { needed: 96 * 1024 * 1024, optional: 256 * 1024 * 1024 };
const ASK_AGAIN_MS = 3_000;
const VALID_MS = 10_000;

export function roomForCopy(bytes: number, urgency: Urgency): number {
  return Math.ceil(bytes * COPY_FACTOR + SPARE_BYTES[urgency]);
}

export interface Measures {
  /** Without the groups that have no primary. */
  readonly bytes: ReadonlyMap<GroupId, GroupSize>;
  /** Without the nodes that have not told. */
  readonly free: ReadonlyMap<NodeId, number>;
}

export interface CopyRoomOptions {
  readonly clock: Pick<Clock, 'monotonic_ms'>;
  /** Does not reject. */
  readonly measure: () => Promise<Measures>;
  /** The groups of which that node is getting a copy. */
  readonly copiesTo: (node: NodeId) => readonly GroupId[];
}

export class CopyRoom {
  readonly #options: CopyRoomOptions;
  #known: Measures & { readonly at_ms: number } = { bytes: new Map(), free: new Map(), at_ms: -Infinity };
  #asking: Promise<void> | null = null;
  /** Copies that were asked for, and may not be in the records yet. */
  readonly #claims = new Map<GroupId, { readonly nodes: readonly NodeId[]; readonly at_ms: number }>();

  constructor(options: CopyRoomOptions) {
    this.#options = options;
  }

  /** Null until the node and the group's primary have answered, which this call brings about. */
  has(group: GroupId, node: NodeId, urgency: Urgency): boolean | null {
    const { clock, copiesTo } = this.#options;
    const now_ms = clock.monotonic_ms();
    const { bytes, free, at_ms } = this.#known;
    if (now_ms - at_ms >= ASK_AGAIN_MS) this.#asking ??= this.#ask();
    const [size = 'untold', free_bytes] = [bytes.get(group), free.get(node)];
    if (now_ms - at_ms >= VALID_MS || free_bytes === undefined || size === 'measuring') return null;
    // A group may have to get a server before its primary answers anybody. A copy that cannot fit is then refused by the node.
    if (size === 'untold' && urgency === 'optional') return null;
    const claimed = [...this.#claims].filter(([, claim]) => now_ms - claim.at_ms < ASK_AGAIN_MS);
    const copies = [
      group,
      ...copiesTo(node),
      ...claimed.flatMap(([id, { nodes }]) => (nodes.includes(node) ? id : [])),
    ];
    const total = [...new Set(copies)].reduce((sum, id) => sum + this.bytesOf(id), 0);
    return free_bytes >= roomForCopy(total, urgency);
  }

  claim(group: GroupId, nodes: readonly NodeId[]): void {
    this.#claims.set(group, { nodes, at_ms: this.#options.clock.monotonic_ms() });
  }

  /** As last measured. */
  bytesOf(group: GroupId): number {
    const size = this.#known.bytes.get(group);
    return typeof size === 'number' ? size : 0;
  }

  /** Resolves when what `has` has asked for is there. */
  async answered(): Promise<void> {
    await this.#asking;
  }

  async #ask(): Promise<void> {
    const measures = await this.#options.measure();
    this.#known = { ...measures, at_ms: this.#options.clock.monotonic_ms() };
    this.#asking = null;
  }
}
