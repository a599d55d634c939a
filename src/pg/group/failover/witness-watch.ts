/** Whether the other voters can elect without this node, which has just started, and until when they have to (rule 9 of next-step.ts). */
import type { NodeHealth } from '../../../cluster/health/node-health.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { GroupLink } from '../group-link.ts';
import { type GroupRecord, pledgesNeeded } from '../group-record.ts';

/** A pledge cannot be taken back, so a short lapse of a node's heartbeats does not count, nor that none has come yet. */
const SILENCE_MS = 1_000;

type Link = Pick<GroupLink, 'clock' | 'othersOf' | 'isPresent' | 'reports'> & {
  readonly cluster: { readonly health: Pick<NodeHealth, 'isHardToReach'> };
};

export class WitnessWatch {
  readonly #link: Link;
  readonly #startedAt_ms: number;
  readonly #presentAt_ms = new Map<NodeId, number>();
  #target: { readonly epoch: number; readonly lsn: bigint } | null = null;

  constructor(link: Link) {
    this.#link = link;
    this.#startedAt_ms = link.clock.monotonic_ms();
  }

  suffice(record: GroupRecord): boolean {
    return this.#link.othersOf(record).filter((node) => this.#mayBeWitness(node)).length >= pledgesNeeded(record);
  }

  /** Whether this node's standby has all that the primary had at some time since this node began. */
  hasCaughtUp({ epoch, primary }: GroupRecord, replayed: bigint): boolean {
    const report = this.#link.reports.get(primary);
    const lsn = report?.role === 'primary' ? BigInt(report.replayed) : 0n;
    // A restore can shorten the log within an epoch.
    if (lsn > 0n && (this.#target?.epoch !== epoch || lsn < this.#target.lsn)) this.#target = { epoch, lsn };
    return this.#target?.epoch === epoch && replayed >= this.#target.lsn;
  }

  #mayBeWitness(node: NodeId): boolean {
    const now_ms = this.#link.clock.monotonic_ms();
    if (this.#link.isPresent(node)) this.#presentAt_ms.set(node, now_ms);
    if (now_ms - (this.#presentAt_ms.get(node) ?? this.#startedAt_ms) >= SILENCE_MS) return false;
    const report = this.#link.reports.get(node);
    if (report?.isStalled === true || this.#link.cluster.health.isHardToReach(node)) return false;
    return report === undefined || report.isWitness === true;
  }
}
