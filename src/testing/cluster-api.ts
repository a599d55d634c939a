/** What users' tests see of a cluster. */
import type { ClusterStatus } from '../admin/cluster-status.ts';
import type { LogLevel } from '../base/options.ts';
import type { NodeAddress } from '../node/launch/addresses.ts';
import type { ClusterNode } from './cluster-node.ts';
import type { WaitOptions } from './poll.ts';
import type { ClusterUrls } from './urls.ts';

/** The data of all doors at one moment; only `Cluster.restore` can read it. */
export interface Snapshot {
  readonly [Symbol.toStringTag]: 'Snapshot';
}

export interface ClusterOptions {
  /** How many nodes; 3 when left out. */
  readonly nodes?: number;
  /** How many tablets; 12 when left out. */
  readonly tablets?: number;
  /** Where the nodes keep their data, kept after `close`; a temporary folder when left out, removed by `close`. */
  readonly dataFolder?: string;
  /** What `logTail` gets to see; `info` when left out. */
  readonly logLevel?: LogLevel;
  /** A folder that exists and keeps the nodes' logs, as `node-1.log` and so on; `logTail` has the last lines only. */
  readonly logFolder?: string;
  /** Nodes and clients speak TLS, by certificates that are made for this cluster; see `Cluster.ca`. */
  readonly tls?: boolean;
  /** Further options of `folkmoot start` by name, such as `{ 'request-timeout-ms': 2_000 }`. */
  readonly options?: Readonly<Record<string, string | number>>;
  /** Each node is also a Redis Sentinel, at `ports.sentinel`. */
  readonly sentinel?: boolean;
  /** The `--zone` of each node, in order, those that are added later included. */
  readonly zones?: readonly string[];
  /** Where nodes are, in order, those that are added later included; free addresses of this machine when left out. */
  readonly addresses?: readonly NodeAddress[];
  /** How long nodes may take until they are ready; 30,000 when left out. */
  readonly startTimeout_ms?: number;
}

export interface StartOptions {
  /** False: resolve when the node's ports are bound, without waiting until it serves. */
  readonly ready?: boolean;
  /** A command that runs the node's command, for this start only: `['prlimit', '--nofile=256']`. */
  readonly launcher?: readonly string[];
}

/** A running cluster and what can be done to it. Methods that take a node wait until it is done. */
export interface Cluster {
  /** With `tls`: the file of the certificate that clients have to trust, else undefined. */
  readonly ca: string | undefined;
  /** In the order in which they were made. A node stays in the list when it does not run. */
  readonly nodes: readonly ClusterNode[];
  /** Those of the first node that runs and is not paused. */
  readonly urls: ClusterUrls;

  /** Remembers the data of all doors, in the memory of this process. Nothing else may write meanwhile. */
  snapshot(): Promise<Snapshot>;
  /**
   * Brings back the data of a snapshot, by default of the last one. Open connections stay usable. Rejects, and changes nothing, if a
   * SQL object of the snapshot was altered or dropped.
   */
  restore(snapshot?: Snapshot): Promise<void>;

  /**
   * SIGKILL: the node ends without a word to anyone. With the option `processes`, `only: 'supervisor'` leaves it to the processes to
   * notice that.
   */
  kill(node: ClusterNode, options?: { readonly only?: 'supervisor' }): Promise<void>;
  /** SIGTERM: the node hands its leadership over and ends. Rejects when it does not end cleanly. */
  stop(node: ClusterNode): Promise<void>;
  /** Starts a node that does not run; resolves when it serves, or when its ports are bound with `ready: false`. */
  start(node: ClusterNode, options?: StartOptions): Promise<void>;
  /** Stops the node when it runs, and starts it. */
  restart(node: ClusterNode): Promise<void>;
  /** Gives nodes that do not run other addresses: the first an unused one, each further node that of the one before it. */
  changeAddresses(...nodes: readonly ClusterNode[]): void;
  /** SIGSTOP: the process stands still while its connections stay open. */
  pause(node: ClusterNode): void;
  /** SIGCONT. */
  resume(node: ClusterNode): Promise<void>;

  /**
   * Cuts the network between the groups, in both directions; nodes in no group keep reaching everybody. Replaces the
   * partition before it. Clients still reach every node.
   */
  partition(...groups: readonly (readonly ClusterNode[])[]): Promise<void>;
  /** Cuts the network between the nodes of each pair, in both directions. Replaces the partition before it. */
  disconnect(...pairs: readonly (readonly [ClusterNode, ClusterNode])[]): Promise<void>;
  /**
   * Loses what the first node of each pair sends to the second: one direction, and without a word to either, where
   * `partition` lets both notice at once. Replaces the pairs before it.
   */
  lose(...pairs: readonly (readonly [from: ClusterNode, to: ClusterNode])[]): Promise<void>;
  /** Undoes `partition` and `lose`. */
  heal(): Promise<void>;
  /** The wall clock of the node's process jumps, forward or back. It is right again when the node is restarted. */
  shiftClock(node: ClusterNode, by_ms: number): Promise<void>;
  /** The node finds no room on its disk, until `false` or a restart. Nothing is really filled. */
  setDiskFull(node: ClusterNode, isFull: boolean): Promise<void>;
  /** Each sync of the node's log takes so much longer, until 0 or a restart. Its PostgreSQL server is not slowed. */
  slowDisk(node: ClusterNode, delay_ms: number): Promise<void>;
  /**
   * This share (0 to 1) of the packets that other nodes send to the node is lost, until 0 or a restart: datagrams for good,
   * while a TCP stream waits for the retransmission.
   */
  dropPackets(node: ClusterNode, share: number): Promise<void>;
  /**
   * A round trip between the two nodes takes so much longer, half of it in each direction, until 0. It outlasts their restarts
   * and `heal`. Clients reach both without delay.
   */
  delayLink(a: ClusterNode, b: ClusterNode, roundTrip_ms: number): Promise<void>;

  /** The node that leads the tablet of a Redis key; waits while there is none. */
  leaderOf(key: string, options?: WaitOptions): Promise<ClusterNode>;
  /** The node of PostgreSQL's primary, or of the one that has `database`; waits while there is none. */
  sqlPrimary(options?: WaitOptions & { readonly database?: string }): Promise<ClusterNode>;
  /** Hands the leadership of the tablet of a Redis key to a node. Rejects when the node cannot take it now. */
  transfer(key: string, node: ClusterNode): Promise<void>;
  /** Gives a node a replica of a tablet, or takes it away; resolves when the cluster says that it is so. */
  changeReplicas(
    tablet: number,
    change: { readonly add: ClusterNode } | { readonly remove: ClusterNode },
    options?: WaitOptions,
  ): Promise<void>;
  /** Splits a tablet in the middle, or before `slot`; resolves with the ids of the two that take its place. */
  split(tablet: number, slot?: number, options?: WaitOptions): Promise<readonly number[]>;
  /** Merges a tablet with the one that has the next slots; resolves with the id of the one that takes their place. */
  merge(tablet: number, options?: WaitOptions): Promise<number>;
  /** The cluster as `node` sees it, or the first node that can be asked. */
  status(node?: ClusterNode): Promise<ClusterStatus>;
  /** Asks for the status until `predicate` is true of it; resolves with that status, rejects with TIMED_OUT. */
  waitFor(
    predicate: (status: ClusterStatus) => boolean | Promise<boolean>,
    options?: WaitOptions,
  ): Promise<ClusterStatus>;
  /**
   * Takes a node out of the cluster, running or not: its replicas move to others, it leaves the status and `nodes`, and its
   * process ends. The next `addNode` takes over its address. Its data folder stays.
   */
  removeNode(node: ClusterNode, options?: WaitOptions): Promise<void>;
  /** Starts a further node that joins the cluster. It gets its share of the replicas after `balance-after-ms`. */
  addNode(): Promise<ClusterNode>;

  /** Ends every process and removes the temporary folder. May be called twice. */
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}
