/** Whether the other voters can elect without this node, which has just started (rule 9 of next-step.ts). */
import type { NodeId } from '../../cluster/view.ts';
import type { GroupLink } from './group-link.ts';
import { type GroupRecord, pledgesNeeded } from './group-record.ts';

/** A pledge cannot be taken back, so a short lapse of a node's heartbeats does not count, nor that none has come yet. */
const SILENCE_MS = 1_000;

type Link = Pick<GroupLink, 'clock' | 'othersOf' | 'isPresent' | 'reports'>;

export class WitnessWatch {
  readonly #link: Link;
  readonly #startedAt_ms: number;
  readonly #presentAt_ms = new Map<NodeId, number>();

  constructor(link: Link) {
    this.#link = link;
    this.#startedAt_ms = link.clock.monotonic_ms();
  }

  suffice(record: GroupRecord): boolean {
    return this.#link.othersOf(record).filter((node) => this.#mayBeWitness(node)).length >= pledgesNeeded(record);
  }

  #mayBeWitness(node: NodeId): boolean {
    const now_ms = this.#link.clock.monotonic_ms();
    if (this.#link.isPresent(node)) this.#presentAt_ms.set(node, now_ms);
    if (now_ms - (this.#presentAt_ms.get(node) ?? this.#startedAt_ms) >= SILENCE_MS) return false;
    const report = this.#link.reports.get(node);
    return report === undefined || report.isWitness === true;
  }
}
