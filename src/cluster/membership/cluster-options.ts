/** What a Cluster is made with. */

import type { Clock } from '../../base/clock.ts';
import type { Disk } from '../../base/disk.ts';
import type { Logger } from '../../base/log.ts';
import type { Network } from '../../base/network.ts';
import type { Prng } from '../../base/prng.ts';
import type { OrderedStore } from '../../storage/ordered-store.ts';
import type { WalRecovery } from '../../storage/wal/types.ts';
import type { Wal } from '../../storage/wal/wal.ts';
import type { Liveness } from '../liveness/liveness.ts';
import type { ClusterSecret } from '../transport/cluster-secret.ts';
import type { JoinRequest } from './cluster-messages.ts';
import type { RecoverSections } from './recovery/recovered-metadata.ts';
import type { Spares } from './recovery/spare-keeper.ts';
import type { DivideOffline } from './recovery/successors.ts';
import type { SecretSource } from './secret-watch.ts';

export interface ClusterOptions {
  readonly disk: Disk;
  readonly network: Network;
  readonly clock: Clock;
  readonly prng: Prng;
  readonly logger: Logger;
  readonly liveness: Liveness;
  /** That of a cluster without certificates, which `network` proves; undefined where there are certificates. */
  readonly secret?: ClusterSecret | undefined;
  /** Beside the secret's, while the cluster changes over to certificates. */
  readonly otherSealKeys?: readonly string[];
  readonly hasCertificates?: boolean;
  /** The node has `--auth=off`. */
  readonly servesEverybody?: boolean;
  readonly secretSource?: SecretSource | undefined;
  /**
   * `canRebuild`: a store that is unusable may be put aside for an empty one, since other nodes are known. `isChecked`: all its damage
   * is found at once, however large it is. `givesUpUnread`: a log or a store that cannot be read counts as damaged.
   */
  readonly openStorage: (
    canRebuild: boolean,
    how?: { readonly isChecked?: boolean; readonly givesUpUnread?: boolean },
  ) => Promise<OpenedStorage>;
  readonly recoverSections?: RecoverSections;
  readonly divideOffline?: DivideOffline;
  readonly spares?: Spares;
  readonly folder: string;
  /** Where the peer port is opened, when that is no address under which others find the node, such as 0.0.0.0. */
  readonly listenHost?: string | undefined;
  /** Monotonic time at which this process began: what an earlier life promised runs out a support duration later. */
  readonly bornAt_ms: number;
  /** Host and peer port of the initial members, this node included; empty for a cluster of one. */
  readonly join: readonly { host: string; port: number }[];
  readonly replicationFactor: number;
  /** 0 chooses. */
  readonly tablets: number;
  readonly supportDuration_ms: number;
  readonly tick_ms: number;
  /** For how long the main thread has worked so far. */
  readonly worked_ms?: () => number;
  readonly electionTicks: number;
  readonly flushInterval_ms: number;
  readonly busyFlushInterval_ms?: number | undefined;
  /** Left out: the memory that all tablets have for changes. */
  readonly walBytesMax?: number | undefined;
  readonly requestTimeout_ms: number;
  readonly inFlightBytesMax: number;
  readonly readCacheBytes: number;
  /** Memory for log entries that the store already holds and that some replica lacks. */
  readonly retainedLogBytes?: number;
  readonly receiptBytes?: number;
  /** Disk space for more of them. Left out: as the tablets' sizes and the free space allow. */
  readonly backlogBytesMax?: number;
  /** What all snapshots from this node may take together. */
  readonly snapshotBytesPerSecond?: number | undefined;
  /** Memory for one tablet's changes that the store does not have yet; all tablets together get four times as much. */
  readonly overlayBytesMax?: number | undefined;
  /** How long the cluster has to be calm before replicas and leaders are spread evenly; 0 for never. */
  readonly balanceAfter_ms?: number | undefined;
  /** How long a node has to be dead before its replicas are rebuilt elsewhere; 0 for never. */
  readonly healAfter_ms?: number | undefined;
  /** What a node that has to take a replica keeps free at least. */
  readonly reserve_bytes?: number | undefined;
  /** A tablet with more is split; 0: only operators split and merge. */
  readonly splitBytes?: number | undefined;
  /** How old tablets have to be before they are merged for being small. */
  readonly mergeAfter_ms?: number | undefined;
  /** The cluster version does not rise above this one. */
  readonly heldVersion?: number | undefined;
  /** The last step before this node is removed. Resolves when no client waits for an answer; may be called again. */
  readonly closeDoors?: () => Promise<void>;
  /** The node must end: its disk or one of its invariants failed. */
  readonly failed: (error: Error) => void;
  /** The cluster has taken this node off its list: the node is to be stopped. May be called more than once. */
  readonly removed: (error: Error) => void;
}

export interface OpenedStorage {
  readonly wal: Wal;
  readonly recovery: WalRecovery;
  readonly store: OrderedStore;
  /** Removes a store that was put aside, if there is one: nothing of it is needed any more. */
  readonly discardDamaged: () => Promise<void>;
}

/** What a node tells others about itself. The peer port may be 0 until it is bound. */
export type Self = Omit<JoinRequest, 'type' | 'version'>;
