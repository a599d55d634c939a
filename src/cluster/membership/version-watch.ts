/**
 * Raises the cluster version, on the metadata leader, once every member is connected and speaks a newer one. What a member
 * ran earlier does not count: it may have been rolled back since.
 */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import { ClusterVersion, NEWEST_VERSION } from '../cluster-version.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { type Metadata, type NodeRecord, putCluster } from '../metadata/metadata.ts';
import type { NodeId, PendingUpgrade } from '../view.ts';
import type { Identity } from './identity.ts';

/** The leader may not reach all members that this node reaches, or may have a full disk. */
const RISE_PATIENCE_MS = 5_000;

export interface VersionWatchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metadata: MetadataGroup;
  readonly identity: () => Identity;
  readonly heldVersion: number | undefined;
  /** The newest version that a peer speaks; 0 while it is not connected. */
  readonly versionOf: (node: NodeId) => number;
}

export class VersionWatch {
  readonly #options: VersionWatchOptions;
  #isWriting = false;
  #hasWarned = false;
  #dueSince_ms: number | null = null;

  constructor(options: VersionWatchOptions) {
    this.#options = options;
  }

  /** After a restart, the identity may know more than the metadata that has been applied so far. */
  get current(): number {
    const { metadata, identity } = this.#options;
    return Math.max(metadata.state.cluster?.version ?? ClusterVersion.v0_1, identity().clusterVersion ?? 0);
  }

  get pending(): PendingUpgrade | undefined {
    const from = this.current;
    const { metadata, heldVersion = NEWEST_VERSION, versionOf } = this.#options;
    if (from >= NEWEST_VERSION) return undefined;
    if (from >= heldVersion) return { from, waitsFor: [], isHeld: true };
    const awaited = this.#others(metadata.state).filter(({ id }) => versionOf(id) <= from);
    return { from, waitsFor: awaited.map(({ name }) => name) };
  }

  /** Lets the last node of an upgrade report that it is ready only when the new features work. */
  isAboutToRise(): boolean {
    if (!this.#isDue) return false;
    const now_ms = this.#options.clock.monotonic_ms();
    this.#dueSince_ms ??= now_ms;
    return now_ms - this.#dueSince_ms < RISE_PATIENCE_MS;
  }

  /** To be called a few times a second, on every node. */
  step(): void {
    const { heldVersion = NEWEST_VERSION, logger } = this.#options;
    if (this.current > heldVersion && !this.#hasWarned) {
      this.#hasWarned = true;
      logger.warn(
        { version: this.current },
        '--hold-cluster-version has no effect: the version has risen, and never falls',
      );
    }
    if (this.#isDue && this.#options.metadata.leading && !this.#isWriting) void this.#raise();
  }

  get #isDue(): boolean {
    const { state } = this.#options.metadata;
    return state.cluster !== null && this.#spokenByAll(state) > this.current;
  }

  #spokenByAll(state: Metadata): number {
    const { heldVersion = NEWEST_VERSION, versionOf } = this.#options;
    return Math.min(heldVersion, ...this.#others(state).map(({ id }) => versionOf(id)));
  }

  #others({ nodes }: Metadata): NodeRecord[] {
    return [...nodes.values()].filter(({ id }) => id !== this.#options.identity().node);
  }

  async #raise(): Promise<void> {
    const { metadata, logger } = this.#options;
    this.#isWriting = true;
    try {
      const raised = await metadata.write((transaction, newest) => {
        // An old node's join may be in flight.
        const version = this.#spokenByAll(newest);
        if (newest.cluster === null || version <= (newest.cluster.version ?? ClusterVersion.v0_1)) return null;
        putCluster(transaction, { ...newest.cluster, version });
        return version;
      });
      if (raised !== null) logger.info({ version: raised }, 'all nodes are upgraded: the cluster version was raised');
    } catch (error) {
      logger.debug({ error: String(error) }, 'the cluster version could not be raised; trying again');
    } finally {
      this.#isWriting = false;
    }
  }
}
