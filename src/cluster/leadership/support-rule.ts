/**
 * When support is ended so that others elect, as a pure function. Followers stand by a leader until it says that it has stepped
 * down, or its heartbeats stop. On a bad network enough heartbeats get through, while words wait in a TCP stream for seconds.
 *
 *  1. A node with a bad network that has stepped down, and sees no successor, stops its heartbeats once.
 *  2. A node that loses packets may not learn that it is sick. Its followers withhold their support until they have elected others.
 *  3. Neither happens while a group has no quorum without that node, unless it is cut off anyway. The group would have to elect
 *     over the bad links, and be no better off.
 *
 * Both are always safe, as they are no more than a loss of datagrams.
 */
import type { NodeId, TabletId } from '../view.ts';

/** A node without support serves no clients. In a pair it cuts off its peer too, so that each silence would cause the next. */
const REPEAT_MS = 10_000;

export interface SupportFacts {
  readonly now_ms: number;
  readonly self: NodeId;
  readonly isIsolated: boolean;
  readonly hasBadNetwork: boolean;
  readonly lossyPeers: readonly NodeId[];
  /** `leader` is 0 while there is none. `isVacated`: there is none, and the last one was this node. */
  readonly tablets: readonly {
    readonly id: TabletId;
    readonly leader: NodeId;
    readonly isVacated: boolean;
    readonly voterCount: number;
  }[];
  /** Whether some group has no quorum without the node. */
  readonly isNeeded: (node: NodeId) => boolean;
  /** When this rule last ended the support of each node. */
  readonly endedAt_ms: ReadonlyMap<NodeId, number>;
  /** The tablets for whose sake a peer gets no support. */
  readonly awaited: ReadonlyMap<NodeId, readonly TabletId[]>;
}

export type SupportStep =
  | { readonly do: 'mute' | 'forget-vacancies' }
  | { readonly do: 'withhold'; readonly node: NodeId; readonly tablets: readonly TabletId[] }
  | { readonly do: 'resume'; readonly node: NodeId };

export function* supportSteps(facts: SupportFacts): Iterable<SupportStep> {
  const { now_ms, self, lossyPeers, tablets, isNeeded, endedAt_ms } = facts;
  const isDue = (node: NodeId): boolean => now_ms - (endedAt_ms.get(node) ?? Number.NEGATIVE_INFINITY) >= REPEAT_MS;
  if (facts.isIsolated || (facts.hasBadNetwork && !isNeeded(self))) {
    if (isDue(self) && tablets.some(({ isVacated, voterCount }) => isVacated && voterCount > 2)) yield { do: 'mute' };
    yield { do: 'forget-vacancies' };
  }
  for (const [node, awaited] of facts.awaited) {
    const isUnelected = tablets.some(({ id, leader }) => (leader === 0 || leader === node) && awaited.includes(id));
    if (!isUnelected || !lossyPeers.includes(node) || isNeeded(node)) yield { do: 'resume', node };
  }
  for (const node of lossyPeers.filter(isDue)) {
    const led = tablets.filter(({ leader }) => leader === node).map(({ id }) => id);
    if (led.length > 0 && !isNeeded(node)) yield { do: 'withhold', node, tablets: led };
  }
}
