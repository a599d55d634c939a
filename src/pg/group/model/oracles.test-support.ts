/**
 * What must not be: an acknowledged entry that is missing from a primary that opens, or one that a client has seen; two primaries that
 * serve at once; a server that settings or versions keep from starting.
 */
import { type GroupRecord, hasNode, voterName } from '../group-record.ts';
import { fitsInto, MEMORY_GB } from './sim-installation.test-support.ts';
import type { SimNode } from './sim-node.test-support.ts';
import { type Entry, hasAtLeast, type SimServer } from './sim-server.test-support.ts';

/** Each failed start teaches something, and the operators use few values. */
const FAILED_STARTS_MAX = 10;

export class Oracles {
  readonly violations: string[] = [];
  readonly #acknowledged = new Set<number>();
  readonly #seen = new Set<number>();
  readonly #triedVersions = new Set<number>();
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
    if (record.version !== primary.version) this.violations.push(`epoch ${record.epoch} names the wrong version`);
    const unseen = missing(this.#seen);
    if (unseen > 0) this.violations.push(`epoch ${record.epoch} opens without ${unseen} entries that were read`);
  }

  /** What elections rely on, checked without waiting for the failure that would show it. A lost disk still counts. */
  checkCopies({ voters, k }: GroupRecord, nodes: readonly SimNode[]): void {
    const entry = this.#newest;
    if (entry === null) return;
    const copies = nodes.filter(
      ({ id, server }) => hasNode(voters, id) && server.log.findLast((each) => each.id === entry.id),
    ).length;
    if (copies <= k) this.violations.push(`an election could miss entry ${entry.id}: ${copies} voters have it`);
  }

  /** Likewise for the lease of a primary that serves. `isBound`: the voter would not answer an election now. */
  checkLease({ voters, k }: GroupRecord, primary: SimNode, isBound: (node: number) => boolean): void {
    if (voters.filter(({ node }) => node !== primary.id && isBound(node)).length >= k) return;
    this.violations.push(`node ${primary.id} serves without the support of ${k} voters`);
  }

  checkSettings({ settings }: GroupRecord): void {
    if (!fitsInto(MEMORY_GB.large, settings)) this.violations.push(`no server starts with ${JSON.stringify(settings)}`);
  }

  checkStarts({ id, installation: { starts } }: SimNode): void {
    if (Math.max(starts.failures, starts.failedToLower) > FAILED_STARTS_MAX)
      this.violations.push(`node ${id} keeps failing to start`);
  }

  /** At a promotion, the only time at which ordered settings can fall. */
  checkLowered({ id, server, installation }: SimNode): void {
    if (installation.starts.failedToLower > 0 || hasAtLeast(installation.wanted, server.values)) return;
    this.violations.push(`node ${id} is promoted with more than users have set`);
  }

  /** Each attempt is an outage, and operators ask for each version once. */
  noteUpgradeAttempt(version: number): void {
    if (this.#triedVersions.has(version)) this.violations.push(`the upgrade to ${version} is tried twice`);
    this.#triedVersions.add(version);
  }

  checkSameSystem(node: SimNode, source: SimNode): void {
    if (node.server.systemIdentifier === source.server.systemIdentifier) return;
    this.violations.push(`node ${node.id} is rewound to another system`);
  }

  /** For a standby whose log has left the primary's. */
  checkDiverged({ id, server }: SimNode, primary: SimServer): void {
    if (server.follows === voterName(id, primary.primaryEpoch))
      this.violations.push(`node ${id} counts in epoch ${primary.primaryEpoch} with another history`);
  }

  /** `open`: those who serve clients now. */
  checkPrimaries(open: readonly SimNode[]): void {
    if (open.length > 1) this.violations.push(`two primaries serve: ${open.map(({ id }) => id).join(' and ')}`);
  }
}
