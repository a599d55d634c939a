/**
 * Raises the cluster version, on the metadata leader, once every member is connected and speaks the new one. What a member
 * ran earlier does not count: it may have been rolled back since.
 */
import type { Clock } from '../../base/clock.ts';
import type { Logger } from '../../base/log.ts';
import { ClusterVersion, NEWEST_VERSION } from '../cluster-version.ts';
import type { MetadataGroup } from '../metadata/group.ts';
import { type Metadata, putCluster } from '../metadata/metadata.ts';
import type { NodeId, PendingUpgrade } from '../view.ts';
import type { Identity } from './identity.ts';

/** The leader may not reach all members that this node reaches, or may have a full disk. */
const RISE_PATIENCE_MS = 5_000;

export interface VersionWatchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metadata: MetadataGroup;
  readonly identity: () => Identity;
  /** The newest version that a peer speaks; 0 while it is not connected. */
  readonly versionOf: (node: NodeId) => number;
}

export class VersionWatch {
  readonly #options: VersionWatchOptions;
  #isWriting = false;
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
    return from >= NEWEST_VERSION ? undefined : { from, waitsFor: this.#awaited(this.#options.metadata.state) };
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
    if (this.#isDue && this.#options.metadata.leading && !this.#isWriting) void this.#raise();
  }

  get #isDue(): boolean {
    return this.#options.metadata.state.cluster !== null && this.pending?.waitsFor.length === 0;
  }

  #awaited({ nodes }: Metadata): string[] {
    const { identity, versionOf } = this.#options;
    const others = [...nodes.values()].filter(({ id }) => id !== identity().node);
    return others.filter(({ id }) => versionOf(id) < NEWEST_VERSION).map(({ name }) => name);
  }

  async #raise(): Promise<void> {
    const { metadata, logger } = this.#options;
    this.#isWriting = true;
    try {
      const isRaised = await metadata.write((transaction, newest) => {
        // An old node's join may be in flight.
        if (newest.cluster === null || this.#awaited(newest).length > 0) return false;
        putCluster(transaction, { ...newest.cluster, version: NEWEST_VERSION });
        return true;
      });
      if (isRaised) logger.info({ version: NEWEST_VERSION }, 'all nodes are upgraded: the cluster version was raised');
    } catch (error) {
      logger.debug({ error: String(error) }, 'the cluster version could not be raised; trying again');
    } finally {
      this.#isWriting = false;
    }
  }
}
