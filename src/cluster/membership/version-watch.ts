/**
 * Raises the cluster version, on the metadata leader, once every member is connected, speaks a newer one and does not hold
 * the version. What a member ran or held in an earlier life does not count: it may have been rolled back since.
 * A hold below the cluster's version is left over from an earlier upgrade, and does not count either.
 * Up to the floor the version rises without the members that are away (cluster-version.ts).
 */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import { count, flag } from '../../base/shape.ts';
import { FIRST_VERSION, FLOOR_VERSION, NEWEST_VERSION } from '../cluster-version.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { type Metadata, type NodeRecord, putCluster } from '../metadata/metadata.ts';
import type { Procedure, Rpc } from '../transport/rpc.ts';
import type { NodeId, PendingUpgrade } from '../view.ts';
import type { Identity } from './identity.ts';

/** The leader may not reach all members that this node reaches, or may have a full disk. */
const RISE_PATIENCE_MS = 5_000;
const ASK_TIMEOUT_MS = 2_000;

/** The newest version to which a member lets the cluster rise by itself. */
export const HELD_VERSION: Procedure<boolean, number> = {
  name: 'version.held',
  argument: flag,
  result: count,
};

export interface VersionWatchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly rpc: Rpc;
  readonly metadata: MetadataGroup;
  readonly identity: () => Identity;
  readonly heldVersion: number | undefined;
  /** The newest version that a peer speaks; 0 while it is not connected. */
  readonly versionOf: (node: NodeId) => number;
  /** The life of a peer that is, or was last, connected. */
  readonly epochOf: (node: NodeId) => number;
  /** `pending` has changed. */
  readonly changed: () => void;
}

export class VersionWatch {
  readonly #options: VersionWatchOptions;
  readonly #heldVersion: number;
  readonly #holds = new Map<NodeId, { readonly epoch: number; readonly version: number }>();
  readonly #asking = new Set<NodeId>();
  #isWriting = false;
  #hasToldOfEnd = false;
  #dueSince_ms: number | null = null;

  constructor(options: VersionWatchOptions) {
    this.#options = options;
    this.#heldVersion = options.heldVersion ?? NEWEST_VERSION;
    options.rpc.serve(HELD_VERSION, () => this.#heldVersion);
  }

  /** After a restart, the identity may know more than the metadata that has been applied so far. */
  get current(): number {
    const { metadata, identity } = this.#options;
    return Math.max(metadata.state.cluster?.version ?? FIRST_VERSION, identity().clusterVersion ?? 0);
  }

  get isBelowFloor(): boolean {
    return this.#options.metadata.state.cluster !== null && this.current < FLOOR_VERSION;
  }

  /** The oldest version that a peer may speak. Below the floor, a node of release 0.6 could be holding the version where it is. */
  get requiredOfPeers(): number {
    return this.#options.identity().node !== 0 && this.current < FLOOR_VERSION ? NEWEST_VERSION : this.current;
  }

  get pending(): PendingUpgrade | undefined {
    const from = this.current;
    if (from >= NEWEST_VERSION) return undefined;
    const members = [...this.#options.metadata.state.nodes.values()];
    const namesOf = (isMeant: (node: NodeId) => boolean): string[] =>
      members.filter(({ id }) => isMeant(id)).map(({ name }) => name);
    return {
      from,
      waitsFor: namesOf((node) => this.spokenBy(node) <= from),
      older: namesOf((node) => this.spokenBy(node) > 0 && this.spokenBy(node) < NEWEST_VERSION),
      heldBy: namesOf((node) => this.#heldBy(node) === from),
    };
  }

  /** 0 while the member is not connected. */
  spokenBy(node: NodeId): number {
    return node === this.#options.identity().node ? NEWEST_VERSION : this.#options.versionOf(node);
  }

  /** Lets the last node of an upgrade report that it is ready only when the new features work. */
  isAboutToRise(): boolean {
    if (!this.#isDue((node) => this.#allowedBy(node, NEWEST_VERSION))) return false;
    const now_ms = this.#options.clock.monotonic_ms();
    this.#dueSince_ms ??= now_ms;
    return now_ms - this.#dueSince_ms < RISE_PATIENCE_MS;
  }

  /** To be called a few times a second, on every node. */
  step(): void {
    const { metadata, logger } = this.#options;
    if (this.current > this.#heldVersion && !this.#hasToldOfEnd) {
      this.#hasToldOfEnd = true;
      logger.info({ version: this.current }, 'the upgrade is finished, so --hold-cluster-version can be left out');
    }
    if (this.current >= NEWEST_VERSION) return;
    for (const member of metadata.state.nodes.values()) void this.#askForHold(member);
    const allowedBy = (node: NodeId): number => this.#allowedBy(node, 0);
    if (!this.#isDue(allowedBy) || !metadata.leading || this.#isWriting) return;
    this.#isWriting = true;
    this.#raise((metadata) => lowest(metadata, allowedBy))
      .catch((error: unknown) => {
        logger.debug({ error: String(error) }, 'the cluster version could not be raised; trying again');
      })
      .finally(() => {
        this.#isWriting = false;
      });
  }

  /** On the metadata leader: raises the version to `wanted` if all members speak it, and else changes nothing. */
  raisePastHolds(wanted: number): Promise<void> {
    return this.#raise((metadata) => (lowest(metadata, (node) => this.spokenBy(node)) >= wanted ? wanted : 0));
  }

  async #raise(versionFor: (metadata: Metadata) => number): Promise<void> {
    const { metadata, logger } = this.#options;
    const raised = await metadata.write((transaction, newest) => {
      // An old node's join may be in flight.
      const version = versionFor(newest);
      if (newest.cluster === null || version <= (newest.cluster.version ?? FIRST_VERSION)) return null;
      putCluster(transaction, { ...newest.cluster, version });
      return version;
    });
    if (raised !== null) logger.info({ version: raised }, 'all nodes are upgraded: the cluster version was raised');
  }

  #isDue(allowedBy: (node: NodeId) => number): boolean {
    const { state } = this.#options.metadata;
    return state.cluster !== null && lowest(state, allowedBy) > this.current;
  }

  /** `untold`: what to assume of a member that has not said yet whether it holds the version. */
  #allowedBy(node: NodeId, untold: number): number {
    return Math.min(this.spokenBy(node), this.#heldBy(node) ?? untold);
  }

  /** Undefined until the member has told; `NEWEST_VERSION` when it holds nothing. */
  #heldBy(node: NodeId): number | undefined {
    const told = this.#toldBy(node);
    return told !== undefined && told < Math.max(this.current, FLOOR_VERSION) ? NEWEST_VERSION : told;
  }

  #toldBy(node: NodeId): number | undefined {
    const { identity, epochOf } = this.#options;
    if (node === identity().node) return this.#heldVersion;
    const hold = this.#holds.get(node);
    return hold?.epoch === epochOf(node) ? hold.version : undefined;
  }

  async #askForHold({ id }: NodeRecord): Promise<void> {
    const { rpc, epochOf, changed } = this.#options;
    if (this.spokenBy(id) === 0 || this.#heldBy(id) !== undefined || this.#asking.has(id)) return;
    const [epoch, spoken] = [epochOf(id), this.spokenBy(id)];
    this.#asking.add(id);
    const version = await rpc.call(id, HELD_VERSION, true, ASK_TIMEOUT_MS);
    this.#asking.delete(id);
    if (version === null) return;
    // Without the option, a release names its own version.
    this.#holds.set(id, { epoch, version: version < spoken ? version : NEWEST_VERSION });
    changed();
  }
}

function lowest({ nodes }: Metadata, versionOf: (node: NodeId) => number): number {
  return Math.max(FLOOR_VERSION, Math.min(NEWEST_VERSION, ...[...nodes.keys()].map(versionOf)));
}
