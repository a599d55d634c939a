/** What commands see of the connection they came by, and of the door. Types only, so that commands depend on no class. */

import type { Origin } from '../../../base/client-origin.ts';
import type { Clock } from '../../../base/clock.ts';
import type { Logger } from '../../../base/log.ts';
import type { Prng } from '../../../base/prng.ts';
import type { Lease } from '../../../cluster/catalog/catalog-lease.ts';
import type { Rpc } from '../../../cluster/transport/rpc.ts';
import type { Router } from '../../../cluster/view.ts';
import type { PhaseWatch } from '../../common/phase-watch.ts';
import type { Acl } from '../acl/acl.ts';
import type { AclLogEntry } from '../acl/acl-log.ts';
import type { Executor } from '../execution/executor.ts';
import type { ScanShares } from '../execution/scan-shares.ts';
import type { Topology } from '../execution/topology.ts';
import type { TrackedClient, Tracking } from '../notifications/tracking.ts';
import type { CommandOrder } from '../order/command-order.ts';
import type { PendingReply, Requester } from '../protocol/pending-reply.ts';
import type { PubSub } from '../pubsub/pubsub.ts';
import type { Subscriptions } from '../pubsub/subscriptions.ts';
import type { Scripts } from '../scripting/scripts.ts';
import type { AggregateCursors } from '../search/cluster/aggregate-cursors.ts';
import type { DoorStatistics } from '../stats/statistics.ts';
import type { CommandTable } from '../table/command-table.ts';
import type { ClientRegistry } from './client-registry.ts';
import type { ClusterSettings } from './cluster-settings.ts';
import type { Configuration } from './configuration.ts';
import type { SiblingClients } from './sibling-clients.ts';

/** Which of the two ports a connection came by. */
export type PortKind = 'cluster' | 'single';

export interface DoorServices {
  readonly router: Router;
  readonly lease: Lease;
  readonly phase: PhaseWatch;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly prng: Prng;
  readonly configuration: Configuration;
  readonly rpc: Rpc;
  readonly clusterSettings: ClusterSettings;
  readonly clients: ClientRegistry<ClientConnection>;
  readonly siblings: SiblingClients;
  readonly statistics: DoorStatistics;
  readonly acl: Acl<ClientConnection>;
  readonly table: CommandTable<ClientConnection>;
  readonly topology: Topology;
  readonly scanShares: ScanShares;
  readonly cursors: AggregateCursors;
  readonly executor: Executor;
  readonly scripts: Scripts;
  readonly pubsub: PubSub;
  readonly tracking: Tracking;
  /** Connections that have sent MONITOR. */
  readonly monitors: Set<ClientConnection>;
  /** How long a request waits for a leader, and for the network, before it is answered with an error. */
  readonly deadline_ms: number;
  /** Random hexadecimal digits, fit for secrets. */
  randomHex(digits: number): string;
  readonly startedWall_ms: number;
  /** The ports that are open; 0 for one that is not. */
  ports(): { readonly cluster: number; readonly single: number };
}

export type ReplyMode = 'on' | 'off' | 'skip';

export interface ClientConnection extends Requester {
  readonly id: number;
  readonly kind: PortKind;
  readonly door: DoorServices;
  readonly remote: string;
  /** The same without the port. */
  readonly remoteHost: string;
  readonly origin: Origin;
  readonly local: string;
  /** Wall clock at the start, milliseconds. */
  readonly created_ms: number;
  readonly order: CommandOrder;
  name: string;
  libraryName: string;
  libraryVersion: string;
  resp3: boolean;
  database: number;
  /** What that number stands for (database-map.ts). */
  readonly physicalDatabase: number;
  /** Set by CLIENT TRACKING ON. */
  tracked: TrackedClient | undefined;
  /** READONLY was asked: reads may be served by a replica. */
  readOnly: boolean;
  /** Whether it has said who it is, or need not. */
  readonly authenticated: boolean;
  readonly user: string;
  /** The node is starting: nothing is carried out yet, and nobody has been let in. */
  readonly isLoading: boolean;
  noEvict: boolean;
  noTouch: boolean;
  replyMode: ReplyMode;
  lastCommand: string;
  lastActive_ms: number;
  readonly commandCount: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
  /** Commands queued since MULTI; -1 outside of a transaction. */
  readonly queuedCount: number;
  /** What it listens to. */
  readonly subscriptions: Subscriptions;
  readonly isListening: boolean;
  /** The blocking command that it is in. */
  readonly blocked: { readonly isWaiting: boolean; timeOut(): void; fail(text: string): void } | undefined;
  readonly watchedCount: number;
  readonly inFlightCount: number;
  readonly inputBytes: number;
  readonly outputBytes: number;
  /** Closes once the replies that are due have been sent. */
  closeAfterReplies(): void;
  stopTracking(): void;
  /** Sends bytes that are no reply. */
  push(bytes: Buffer): void;
  /** What is pushed from now on goes out after this reply. */
  pushBehind(reply: PendingReply): void;
  /** Closes at once. */
  destroy(): void;
  /** Back to the state of a new connection (RESET). */
  resetState(): void;
  /** CLIENT REPLY SKIP: this command and the next are silent. */
  skipNext(): void;
  /** It is this user from now on. */
  becomeUser(name: string): void;
  /** For ACL LOG. */
  noteDenial(reason: AclLogEntry['reason'], object: string, user?: string): void;
  /** Goes on after CLIENT UNPAUSE. */
  resume(): void;
}
