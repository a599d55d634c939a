/** The quality of this node's links, from the heartbeats that liveness sends anyway. */
import type { Liveness } from '../liveness/liveness.ts';
import type { NodeId } from '../view.ts';

/**
 * So many gaps in the sequence numbers of both directions, within the window. One outage makes two, and a peer that stalls makes
 * none: its answers are only late.
 */
const GAPS_MIN = 3;
/** Beside a lossy link, the question is only whether this one is any better. */
const FURTHER_LINK_GAPS_MIN = 2;
/** Heavy loss takes a link down now and then. So does a restart or a partition, which may count as two outages. */
const UNSETTLED_GAPS_MIN = 5;
const WINDOW_MS = 3_000;
/** Loss comes in runs, and stays reported between them. */
const LOSSY_FOR_MS = 5_000;
export const LOSS_REPORTED_MS = WINDOW_MS + LOSSY_FOR_MS;
/** Links to a node that starts come up at different moments; that makes none of its peers better than another. */
const SETTLE_MS = 2_000;

/** The counters at one look. */
interface Sample {
  readonly at_ms: number;
  readonly sequenceGaps: number;
}

interface Link {
  readonly newUntil_ms: number;
  downAt_ms: number;
  lossyUntil_ms: number;
  samples: Sample[];
}

export class LinkMonitor {
  unreachable: readonly NodeId[] = [];
  /** Members that have only just joined. Other peers may not know of them yet. */
  newcomers: readonly NodeId[] = [];
  /** Unreachable, or only just reached. */
  unsettled: readonly NodeId[] = [];
  lossy: readonly NodeId[] = [];
  readonly #liveness: Pick<Liveness, 'stats'>;
  readonly #isUp: (node: NodeId) => boolean;
  #links = new Map<NodeId, Link>();
  #hasLooked = false;

  constructor(liveness: Pick<Liveness, 'stats'>, isUp: (node: NodeId) => boolean) {
    this.#liveness = liveness;
    this.#isUp = isUp;
  }

  look(peers: readonly NodeId[], now_ms: number): void {
    const newUntil_ms = this.#hasLooked ? now_ms + SETTLE_MS : now_ms;
    this.#hasLooked = true;
    const current = (node: NodeId): Link => {
      const link = this.#links.get(node) ?? { newUntil_ms, downAt_ms: now_ms, lossyUntil_ms: 0, samples: [] };
      if (!this.#isUp(node)) link.downAt_ms = now_ms;
      return link;
    };
    this.#links = new Map(peers.map((node) => [node, current(node)]));
    for (const { node, sequenceGaps } of this.#liveness.stats().peers) {
      const link = this.#links.get(node);
      if (link === undefined) continue;
      const latest = { at_ms: now_ms, sequenceGaps };
      link.samples = [...link.samples.filter(({ at_ms }) => now_ms - at_ms < WINDOW_MS), latest];
      // The counters are a little old: what was lost while the link was down must be in them first.
      const settled = link.samples.filter(({ at_ms }) => at_ms - link.downAt_ms >= SETTLE_MS);
      const gapsMin = this.lossy.some((other) => other !== node) ? FURTHER_LINK_GAPS_MIN : GAPS_MIN;
      const isLossy = gapsIn(settled) >= gapsMin || gapsIn(link.samples) >= UNSETTLED_GAPS_MIN;
      if (isLossy) link.lossyUntil_ms = now_ms + LOSSY_FOR_MS;
    }
    const where = (holds: (link: Link) => boolean): NodeId[] =>
      peers.filter((node) => holds(this.#links.get(node) as Link));
    this.unreachable = where(({ downAt_ms }) => downAt_ms === now_ms);
    this.newcomers = where((link) => now_ms < link.newUntil_ms);
    this.unsettled = where(({ downAt_ms }) => now_ms - downAt_ms < SETTLE_MS);
    this.lossy = where(({ lossyUntil_ms }) => now_ms < lossyUntil_ms);
  }
}

function gapsIn(samples: readonly Sample[]): number {
  return (samples.at(-1)?.sequenceGaps ?? 0) - (samples[0]?.sequenceGaps ?? 0);
}
