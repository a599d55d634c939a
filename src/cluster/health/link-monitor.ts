/** The quality of this node's links, from the heartbeats that liveness sends anyway. */
import type { Liveness } from '../liveness/liveness.ts';
import type { NodeId } from '../view.ts';

/** So many heartbeats without an answer within the window: about one in ten. */
const LOST_MIN = 3;
const WINDOW_MS = 3_000;
/** Scattered loss shows sooner in the gaps of both directions. One short outage makes two. */
const GAPS_MIN = 3;
/** Heavy loss takes a link down now and then. So does a restart or a partition, which may count as two outages. */
const UNSETTLED_GAPS_MIN = 5;
const GAPS_WINDOW_MS = 2_000;
/** Loss comes in runs, and stays reported between them. */
const LOSSY_FOR_MS = 5_000;
export const LOSS_REPORTED_MS = WINDOW_MS + LOSSY_FOR_MS;
/** Links to a node that starts come up at different moments; that makes none of its peers better than another. */
const SETTLE_MS = 2_000;

/** The counters at one look. */
interface Sample {
  readonly at_ms: number;
  readonly unanswered: number;
  readonly sequenceGaps: number;
}

interface Link {
  downAt_ms: number;
  lossyUntil_ms: number;
  droppingUntil_ms: number;
  samples: Sample[];
}

export class LinkMonitor {
  unreachable: readonly NodeId[] = [];
  /** Unreachable, or only just reached. */
  unsettled: readonly NodeId[] = [];
  lossy: readonly NodeId[] = [];
  /** Lossy by gaps. Answers are also missing while a peer stalls; a gap is a packet that has not come. */
  dropping: readonly NodeId[] = [];
  readonly #liveness: Pick<Liveness, 'stats'>;
  readonly #isUp: (node: NodeId) => boolean;
  #links = new Map<NodeId, Link>();

  constructor(liveness: Pick<Liveness, 'stats'>, isUp: (node: NodeId) => boolean) {
    this.#liveness = liveness;
    this.#isUp = isUp;
  }

  look(peers: readonly NodeId[], now_ms: number): void {
    const current = (node: NodeId): Link => {
      const link = this.#links.get(node) ?? { downAt_ms: now_ms, lossyUntil_ms: 0, droppingUntil_ms: 0, samples: [] };
      if (!this.#isUp(node)) link.downAt_ms = now_ms;
      return link;
    };
    this.#links = new Map(peers.map((node) => [node, current(node)]));
    for (const { node, heartbeatsSent, answersReceived, sequenceGaps } of this.#liveness.stats().peers) {
      const link = this.#links.get(node);
      if (link === undefined) continue;
      const latest = { at_ms: now_ms, unanswered: heartbeatsSent - answersReceived, sequenceGaps };
      link.samples = [...link.samples.filter(({ at_ms }) => now_ms - at_ms < WINDOW_MS), latest];
      // The counters are a little old: what was lost while the link was down must be in them first.
      const settled = link.samples.filter(({ at_ms }) => at_ms - link.downAt_ms >= SETTLE_MS);
      const drops = gapsIn(settled, latest) >= GAPS_MIN || gapsIn(link.samples, latest) >= UNSETTLED_GAPS_MIN;
      if (drops) link.droppingUntil_ms = now_ms + LOSSY_FOR_MS;
      if (drops || latest.unanswered - (settled[0] ?? latest).unanswered >= LOST_MIN) {
        link.lossyUntil_ms = now_ms + LOSSY_FOR_MS;
      }
    }
    const where = (holds: (link: Link) => boolean): NodeId[] =>
      peers.filter((node) => holds(this.#links.get(node) as Link));
    this.unreachable = where(({ downAt_ms }) => downAt_ms === now_ms);
    this.unsettled = where(({ downAt_ms }) => now_ms - downAt_ms < SETTLE_MS);
    this.lossy = where(({ lossyUntil_ms }) => now_ms < lossyUntil_ms);
    this.dropping = where(({ droppingUntil_ms }) => now_ms < droppingUntil_ms);
  }
}

function gapsIn(samples: readonly Sample[], latest: Sample): number {
  const first = samples.find(({ at_ms }) => latest.at_ms - at_ms < GAPS_WINDOW_MS) ?? latest;
  return latest.sequenceGaps - first.sequenceGaps;
}
