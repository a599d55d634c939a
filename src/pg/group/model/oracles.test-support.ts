/**
 * What must not be: an acknowledged entry that is missing from a primary that opens, or one that a client has seen; two primaries that
 * serve at once.
 */
import { type GroupRecord, hasNode } from '../group-record.ts';
import type { SimNode } from './sim-node.test-support.ts';
import type { Entry, SimServer } from './sim-server.test-support.ts';

export class Oracles {
  readonly violations: string[] = [];
  readonly #acknowledged = new Set<number>();
  readonly #seen = new Set<number>();
  #newest: Entry | null = null;

  get acknowledged(): number {
    return this.#acknowledged.size;
  }

  noteAcknowledged(entry: Entry): void {
    this.#acknowledged.add(entry.id);
    this.#newest = entry;
  }

  noteSeen(entries: readonly Entry[]): void {
    for (const { id } of entries) this.#seen.add(id);
  }

  /** A read on a standby that was chosen because it had replayed `wanted` entries, all that were acknowledged before. */
  checkRead(node: SimNode, wanted: number): void {
    const { replayed } = node.server;
    if (replayed < wanted)
      this.violations.push(`node ${node.id} answers an old read: ${replayed} of ${wanted} entries`);
  }

  checkOpening(record: GroupRecord, primary: SimServer): void {
    const ids = new Set(primary.log.map(({ id }) => id));
    const missing = (of: ReadonlySet<number>): number => [...of].filter((id) => !ids.has(id)).length;
    const lost = missing(this.#acknowledged);
    if (lost > 0) this.violations.push(`epoch ${record.epoch} opens without ${lost} acknowledged entries`);
    const unseen = missing(this.#seen);
    if (unseen > 0) this.violations.push(`epoch ${record.epoch} opens without ${unseen} entries that were read`);
  }

  /** What elections rely on, checked without waiting for the failure that would show it. A lost disk still counts. */
  checkCopies({ voters, k }: GroupRecord, nodes: readonly SimNode[]): void {
    const entry = this.#newest;
    if (entry === null) return;
    const copies = nodes.filter(({ id, server }) => hasNode(voters, id) && server.log.lastIndexOf(entry) >= 0).length;
    if (copies <= k) this.violations.push(`an election could miss entry ${entry.id}: ${copies} voters have it`);
  }

  /** Likewise for the lease of a primary that serves. `isBound`: the voter would not answer an election now. */
  checkLease({ voters, k }: GroupRecord, primary: SimNode, isBound: (node: number) => boolean): void {
    if (voters.filter(({ node }) => node !== primary.id && isBound(node)).length >= k) return;
    this.violations.push(`node ${primary.id} serves without the support of ${k} voters`);
  }

  /** `open`: those who serve clients now. */
  checkPrimaries(open: readonly SimNode[]): void {
    if (open.length > 1) this.violations.push(`two primaries serve: ${open.map(({ id }) => id).join(' and ')}`);
  }
}
