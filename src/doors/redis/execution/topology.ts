/**
 * The cluster as Redis clients want to see it, worked out once per version of the router's view: a thousand clients ask
 * at once after a leader has moved.
 *
 * Each node is a master of the slots whose tablets it leads, or led last while nobody does. All nodes answer from the same view, so their answers are
 * equal. A node that leads nothing is still a master, without slots.
 */

import {
  type ClusterView,
  hasSameTablets,
  type NodeId,
  type NodeView,
  type Router,
  SLOT_COUNT,
  type TabletId,
  type TabletView,
} from '../../../cluster/view.ts';
import { homeSlot } from '../keys/databases.ts';

/** Adjacent slots of one owner: who leads them, or led them last. */
export interface LedRange {
  readonly first: number;
  readonly last: number;
  readonly leader: NodeId;
  /** Replicas that are alive, without the leader. */
  readonly replicas: readonly NodeId[];
}

export class Topology {
  readonly #router: Router;
  #version = -1;
  #clusterId = '';
  #tabletOfSlot: Int16Array = new Int16Array(SLOT_COUNT).fill(-1);
  #tablets: readonly TabletView[] = [];
  #ranges: LedRange[] = [];
  /** Nodes that own slots. */
  #masters: ReadonlySet<NodeId> = new Set();
  #nodes = new Map<NodeId, NodeView>();
  /** Who led a tablet when somebody last did. Clients cannot use a map with holes; an old owner sends them on. */
  readonly #lastLeaders = new Map<TabletId, NodeId>();
  /** Answers that are already bytes, by kind; emptied with each version. */
  #answers = new Map<string, Buffer>();

  constructor(router: Router) {
    this.#router = router;
  }

  view(): ClusterView {
    const view = this.#router.view();
    if (view.version !== this.#version || view.clusterId !== this.#clusterId) this.#rebuild(view);
    return view;
  }

  #rebuild(view: ClusterView): void {
    this.#version = view.version;
    this.#clusterId = view.clusterId;
    this.#answers = new Map();
    this.#nodes = new Map(view.nodes.map((node) => [node.id, node]));
    if (!hasSameTablets(view, { tablets: this.#tablets })) this.#index(view.tablets);
    this.#ranges = mergeRanges(view, this.#nodes, (tablet) => this.#ownerOf(tablet));
    this.#masters = new Set(this.#ranges.map((range) => range.leader));
  }

  #index(tablets: readonly TabletView[]): void {
    this.#tablets = tablets;
    this.#tabletOfSlot = new Int16Array(SLOT_COUNT).fill(-1);
    for (const [index, { slotFirst, slotLast }] of tablets.entries())
      this.#tabletOfSlot.fill(index, slotFirst, slotLast + 1);
    const ids = new Set(tablets.map(({ id }) => id));
    for (const id of this.#lastLeaders.keys()) if (!ids.has(id)) this.#lastLeaders.delete(id);
  }

  /** `tabletIndexOf` for all slots. It never changes: a split or merge makes a new one. */
  get layout(): Readonly<Int16Array> {
    this.view();
    return this.#tabletOfSlot;
  }

  #ownerOf(tablet: TabletView): NodeId {
    if (this.#nodes.has(tablet.leader)) {
      this.#lastLeaders.set(tablet.id, tablet.leader);
      return tablet.leader;
    }
    const last = this.#lastLeaders.get(tablet.id);
    if (last !== undefined && this.#nodes.has(last)) return last;
    const replicas = tablet.replicas.filter((id) => this.#nodes.has(id));
    return replicas.find((id) => this.isAlive(id)) ?? replicas[0] ?? 0;
  }

  isAlive(id: NodeId): boolean {
    return this.#nodes.get(id)?.alive === true;
  }

  node(id: NodeId): NodeView | undefined {
    this.view();
    return this.#nodes.get(id);
  }

  /** host:port of a node's cluster port; undefined when it has none. */
  clusterAddress(id: NodeId): string | undefined {
    const node = this.node(id);
    return node === undefined || node.ports.redis === 0 ? undefined : `${node.host}:${node.ports.redis}`;
  }

  tabletOf(slot: number): TabletView | undefined {
    const view = this.view();
    return view.tablets[this.#tabletOfSlot[homeSlot(slot)] as number];
  }

  /** A slot of a tablet that this node leads, for what may run anywhere; 0 when it leads none. */
  ownSlot(): number {
    const { self, tablets } = this.view();
    return tablets.find((tablet) => tablet.leader === self)?.slotFirst ?? 0;
  }

  /** Index of the slot's tablet in the view; -1 when there is none. */
  tabletIndexOf(slot: number): number {
    this.view();
    return this.#tabletOfSlot[slot] as number;
  }

  /**
   * The node at whose cluster port SCAN, DBSIZE and their like find a tablet. Clients ask one master after the other, and would
   * miss a tablet whose leader moves meanwhile: so it is the preferred leader, whoever leads, as long as that is a master at all.
   */
  visitorOf(tablet: TabletView): NodeId {
    this.view();
    return tablet.replicas.find((id) => this.#masters.has(id)) ?? this.#ownerOf(tablet);
  }

  /** In order of slots; together they cover every slot once the cluster is formed. */
  ranges(): readonly LedRange[] {
    this.view();
    return this.#ranges;
  }

  rangesOf(id: NodeId): LedRange[] {
    return this.ranges().filter((range) => range.leader === id);
  }

  /** Slots whose tablet passes. */
  countSlots(passes: (tablet: TabletView) => boolean): number {
    const { tablets } = this.view();
    return tablets.reduce((sum, each) => sum + (passes(each) ? each.slotLast - each.slotFirst + 1 : 0), 0);
  }

  /** Whether the tablet has a leader that lives, as far as this node knows. */
  readonly isLed = (tablet: TabletView): boolean => this.isAlive(tablet.leader);

  /** Whether it has one or can elect one: more than half of its replicas live. */
  readonly canBeLed = ({ replicas }: TabletView): boolean =>
    replicas.filter((id) => this.isAlive(id)).length * 2 > replicas.length;

  /** True when some tablet is without a leader. */
  get hasHoles(): boolean {
    return this.countSlots(this.isLed) < SLOT_COUNT;
  }

  /** The answer of that kind, made by `make` once per version of the view. */
  cached(kind: string, make: () => Buffer): Buffer {
    this.view();
    let answer = this.#answers.get(kind);
    if (answer === undefined) {
      answer = make();
      this.#answers.set(kind, answer);
    }
    return answer;
  }

  /** The greatest term of the tablets: what stands for the cluster's epoch. */
  epoch(): number {
    return this.view().tablets.reduce((highest, tablet) => Math.max(highest, tablet.term), 0);
  }
}

/**
 * Adjacent tablets of one leader become one range. Ranges do not keep replicas of different tablets apart: a replica is
 * named when it has all of the range, since a client may send it reads for any slot of it.
 */
function mergeRanges(
  view: ClusterView,
  nodes: ReadonlyMap<NodeId, NodeView>,
  ownerOf: (tablet: TabletView) => NodeId,
): LedRange[] {
  const ranges: LedRange[] = [];
  for (const tablet of view.tablets) {
    const leader = ownerOf(tablet);
    const replicas = tablet.replicas.filter((id) => id !== leader && nodes.get(id)?.alive === true);
    const previous = ranges.at(-1);
    if (previous !== undefined && previous.leader === leader && previous.last + 1 === tablet.slotFirst) {
      const common = previous.replicas.filter((id) => replicas.includes(id));
      if (common.length === previous.replicas.length || common.length === replicas.length) {
        ranges[ranges.length - 1] = {
          first: previous.first,
          last: tablet.slotLast,
          leader: previous.leader,
          replicas: common,
        };
        continue;
      }
    }
    ranges.push({ first: tablet.slotFirst, last: tablet.slotLast, leader, replicas });
  }
  return ranges;
}
