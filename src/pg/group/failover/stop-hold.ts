/**
 * Keeps an orderly stop from cutting off commits. A node reports that it is stopping as soon as it begins to drain, well before it ends
 * its server. If the group cannot commit without those who have said so, it then has every gateway hold new transactions, as for a
 * switchover, and waits for the running ones. This needs no change of the record, since the metadata group may be stopping too.
 *
 * It also keeps unlogged tables over a stop of the whole group. Their primary then hands over to nobody and is shut down cleanly. The
 * standbys stay until that has begun, since a primary without its lease is fenced, and at the next start they wait for it (next-step.ts).
 */
import type { NodeId } from '../../../cluster/view.ts';
import type { GroupLink } from '../group-link.ts';
import { hasNode } from '../group-record.ts';

/** In a `quiesce` call: the hold lasts through any epoch. Older software holds nothing, and waits for a quiet moment. */
export const ANY_EPOCH = 0;
/** By then the stopped nodes count as dead, and the primary has lost its lease. */
const HOLD_MS_MAX = 30_000;

type Link = Pick<GroupLink, 'clock' | 'self' | 'record' | 'reports' | 'isPresent'>;

export class StopHold {
  /** This node is. */
  isStopping = false;
  /** This node's server is the primary, and is not known to be without unlogged relations. */
  hasUnlogged = false;
  #commonStopIn = 0;
  readonly #link: Link;
  #until_ms: number | null = null;

  constructor(link: Link) {
    this.#link = link;
  }

  /** Whether this node has to ask for the hold before it ends its server. */
  get isNeeded(): boolean {
    const { record, self } = this.#link;
    return this.isStopping && hasNode(record?.voters ?? [], self) && !this.#staysWritable();
  }

  /** The epoch in which this node stops with so many others that none could serve, and whose primary has unlogged tables. Else 0. */
  get commonStopIn(): number {
    const { record, self, reports } = this.#link;
    if (!this.isStopping || record?.phase !== 'serving' || !hasNode(record.voters, self)) return this.#commonStopIn;
    const hasUnlogged = record.primary === self ? this.hasUnlogged : reports.get(record.primary)?.hasUnlogged;
    const staying = record.voters.filter(({ node }) => this.#stays(node));
    this.#commonStopIn = hasUnlogged && staying.length <= record.k ? record.epoch : 0;
    return this.#commonStopIn;
  }

  /** Whether this node's support keeps such a primary from being fenced before its clean shutdown. */
  get isAwaitingPrimary(): boolean {
    const { record, self, reports } = this.#link;
    if (record === null || record.primary === self || this.commonStopIn !== record.epoch) return false;
    return this.#link.isPresent(record.primary) && reports.get(record.primary)?.role === 'primary';
  }

  begin(): void {
    this.#until_ms = this.#link.clock.monotonic_ms() + HOLD_MS_MAX;
  }

  /** Whether this node's gateway holds new transactions. Ends the hold when the group can commit again. */
  look(): boolean {
    if (this.#until_ms === null) return false;
    if (this.#staysWritable() || this.#link.clock.monotonic_ms() >= this.#until_ms) this.#until_ms = null;
    return this.#until_ms !== null;
  }

  #staysWritable(): boolean {
    const { record } = this.#link;
    if (record === null) return true;
    const staying = record.voters.filter(({ node }) => this.#stays(node));
    return staying.length > record.k && (record.phase === 'recruiting' || hasNode(staying, record.primary));
  }

  #stays(node: NodeId): boolean {
    if (node === this.#link.self) return !this.isStopping;
    const report = this.#link.reports.get(node);
    return this.#link.isPresent(node) && report?.isStopping !== true;
  }
}
