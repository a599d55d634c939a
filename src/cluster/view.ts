/**
 * What the doors see of the cluster: who is there, who leads which slots, and how to reach a leader. Kept up to date by
 * every node in its own memory, so that answering costs nothing on the network.
 */

import type { NodePorts } from '../base/ports.ts';
import type { Scheduler } from '../base/scheduler.ts';
import type { Overlay } from '../storage/overlay/overlay.ts';
import type { TabletOperation, TabletRead } from '../tablet/operation.ts';
import type { Sibling } from './machines.ts';
import type { ReplyBacklog } from './transport/reply-backlog.ts';

/** Positive integer, given out once by the metadata group, never used again. */
export type NodeId = number;
export type TabletId = number;
/** 0 .. 16383 */
export type Slot = number;
export const SLOT_COUNT = 16_384;

export type { NodePorts };

/** Where clients reach a node, if not at its own address and ports. */
export interface Announced {
  readonly host: string;
  readonly ports: NodePorts;
}

export interface NodeView {
  readonly id: NodeId;
  /** 40 hexadecimal digits, as Redis Cluster names nodes. */
  readonly redisId: string;
  readonly name: string;
  /** The address that clients connect to; `Router` and tunnels find the node by its id. */
  readonly host: string;
  readonly zone: string;
  /** As `host`, but for `peer`. */
  readonly ports: NodePorts;
  readonly alive: boolean;
  /** True while there is an open connection to it (always true for this node). */
  readonly connected: boolean;
  /** It is being removed from the cluster. */
  readonly leaving: boolean;
  readonly sibling?: Sibling | undefined;
}

/** Both ends inclusive. */
export interface SlotSpan {
  readonly slotFirst: Slot;
  readonly slotLast: Slot;
}

/** A tablet keeps its slots for life: a split or merge puts tablets with new ids in its place. */
export interface TabletView extends SlotSpan {
  readonly id: TabletId;
  /** Where its sections begin, but for the first; left out when it is one. */
  readonly sections?: readonly Slot[] | undefined;
  /** 0 while unknown. */
  readonly leader: NodeId;
  readonly term: number;
  readonly replicas: readonly NodeId[];
  /** Nodes whose replica is not whole yet: it was lost and is rebuilt, or it is new. */
  readonly rebuilding: readonly NodeId[];
  /** After a split or merge: the term before its first election, and the last terms of the tablets that it comes from. */
  readonly origin?: { readonly term: number; readonly sources: readonly (SlotSpan & { readonly term: number })[] };
}

/**
 * A section is a span of slots under whose first one a door may keep what is about all of them, such as an index. Tablets are split
 * between sections only, so one may have to be divided first; a merge leaves them as they are.
 */
export function sectionsOf<T extends SlotSpan & Pick<TabletView, 'sections'>>(tablet: T): T[] {
  const { sections, slotFirst, slotLast } = tablet;
  if (sections === undefined) return [tablet];
  return [slotFirst, ...sections].map((first, at) => ({
    ...tablet,
    sections: undefined,
    slotFirst: first,
    slotLast: (sections[at] ?? slotLast + 1) - 1,
  }));
}

/** Nothing has been split or merged between the two. */
export function hasSameTablets(a: Pick<ClusterView, 'tablets'>, b: Pick<ClusterView, 'tablets'>): boolean {
  return a.tablets.length === b.tablets.length && a.tablets.every(({ id }, at) => id === b.tablets[at]?.id);
}

export interface SectionDivider {
  /** On the leader of `tablet`: begins to make `at` the first slot of a section. */
  divide(tablet: TabletId, at: Slot): Division;
}

export interface Division {
  /** From now on `finish` takes no more than a few commits. */
  readonly isCopied: boolean;
  /** Asked again and again, while writes may be held. Once it is true, the section may be divided at any moment until `end`. */
  finish(): boolean;
  /** The tablet has been split, or will not be. */
  end(): void;
}

/** The cluster version is older than this node's software (cluster-version.ts). */
export interface PendingUpgrade {
  readonly from: number;
  /** Names of the members that run older software or are not connected. */
  readonly waitsFor: readonly string[];
  /** Names of the connected members that run an older release. */
  readonly older?: readonly string[];
  /** Names of the members that keep the version from rising by itself. */
  readonly heldBy?: readonly string[];
}

export interface ClusterView {
  /** Goes up with every change of nodes, tablets, leaders or liveness; caches are keyed by it. */
  readonly version: number;
  readonly clusterId: string;
  readonly self: NodeId;
  /** In order of id. */
  readonly nodes: readonly NodeView[];
  /** In order of slots; together they cover every slot once the cluster is formed. */
  readonly tablets: readonly TabletView[];
  /** The number of tablets that the cluster was formed with; left out, it is that of `tablets`. */
  readonly formedTablets?: number | undefined;
  readonly upgrade?: PendingUpgrade | undefined;
  /** The cluster version at which the cluster was formed; undefined when that was before 3. */
  readonly formedVersion?: number | undefined;
}

/** An operation on one slot that waits for a leader, and may find that the leader is on another node. */
export interface RoutedOperation extends TabletOperation {
  readonly slot: Slot;
  /** True: a replica on this node may serve it from what it has applied, without asking the leader (READONLY). */
  readonly staleRead: boolean;
  /** Sent by another node, which can take it to the next leader. */
  readonly isForwarded?: boolean;
  /** The leader is on `node`: reply with MOVED, or forward. Called instead of `complete`. */
  elsewhere(node: NodeId): void;
}

/** Called in the middle of a change: it may plan work, but not do any. */
export interface TabletWatcher {
  viewChanged(): void;
  /** This node's replica has applied entries. */
  written?(tablet: TabletId): void;
}

export interface Router {
  /** The node's one scheduler of background work. */
  readonly scheduler: Scheduler;
  /** The current view; a new object whenever something changed. */
  view(): ClusterView;
  /**
   * Runs the operation here when this node leads the slot's tablet, tells it `elsewhere` when another node does, and keeps
   * it waiting while nobody does, until its deadline (`Outcome.unavailable`).
   */
  submit(operation: RoutedOperation): void;
  /**
   * Runs `work`, which submits requests that have all arrived before this call. Leases are looked up once for all of them
   * (tablet/request-batch.ts).
   */
  inBatch(work: () => void): void;
  /** As `inBatch`, for `work` that only calls `readNow`. The clock, too, is read once for all. */
  inReadRun(work: () => void): void;
  /** That of the slot's tablet, if this node leads it. What is found there counts only within a `readNow` that succeeds. */
  overlayLedHere(slot: Slot): Overlay | undefined;
  /** Evaluates a read here. True when its result is linearizable as it stands; otherwise it has had no effect, and is for `submit`. */
  readNow(slot: Slot, read: TabletRead): boolean;
  /** Has stored keys of the slot's tablet read from the disk in the background, if this node would serve the operation. */
  prefetch?(operation: RoutedOperation, keys: readonly string[]): void;
  /** As `submit`, for one tablet that this node leads now; `Outcome.notLeader` when it does not. For background work. */
  submitToTablet(tablet: TabletId, operation: TabletOperation): void;
  /** To be called every second at least by bounded work that keeps the main thread, so that this node is not taken for stuck. */
  announceWork?(): void;
  /** Ids of the tablets that this node leads now. */
  ledTablets(): readonly TabletId[];
  /** Whether it is one of `ledTablets`. */
  leads(tablet: TabletId): boolean;
  watchTablets(watcher: TabletWatcher): void;
  /**
   * Sends a request to a service on another node. `onReply` is called once: with the reply, or with null and `sent`,
   * which is false when the request certainly did not leave this node.
   */
  call(
    node: NodeId,
    service: number,
    request: Uint8Array,
    onReply: (reply: Buffer | null, sent: boolean) => void,
  ): void;
  /** Where a read for `node` has to wait, since its reply would only take memory behind others. Undefined when it need not. */
  replyBacklog?(node: NodeId): ReplyBacklog | undefined;
  /** Registers the one handler of a service. It calls `respond` once, at any time. */
  serve(service: number, handler: (from: NodeId, request: Buffer, respond: (reply: Uint8Array) => void) => void): void;
  /** Open until the connection with the node breaks, or the node falls silent or cancels its calls. Their callers may have gone on by then. */
  linkWith?(node: NodeId): { readonly isOpen: boolean } | undefined;
  /** Closes what `linkWith` has given on that node, before any later call arrives there. The calls are still answered. */
  cancelCalls?(node: NodeId): void;
  /** A node that is being removed stays a member as long as `isNeeded` says so on the leader of the metadata. */
  holdRemovals?(isNeeded: (node: NodeId) => boolean): void;
  /** Registers a door that keeps state by section. */
  serveDivisions?(divider: SectionDivider): void;
}

/** Service numbers of `Router.call`. */
export const Service = {
  redisCommand: 1,
  cluster: 2,
  cqlRows: 3,
  catalog: 4,
  postgresGateway: 5,
  postgresGroup: 6,
  postgresPosition: 32,
  redisPubSub: 7,
  rpc: 13,
  redisScan: 17,
  redisBlocking: 21,
  redisClaims: 22,
  redisClock: 23,
  clock: 12,
  backup: 31,
} as const;

/** Each node counts the requests to its slots in windows of this length. */
export const LOAD_WINDOW_MS = 15_000;
