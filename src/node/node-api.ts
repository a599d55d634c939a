/**
 * What a node takes and offers. `node.ts` implements it; the command line, `folkmoot/testing` and programs that embed a
 * node are written against it.
 */
import type { AdminTrust } from '../admin/admin-access.ts';
import type { FirstAccess } from '../admin/admin-source.ts';
import type { ClusterStatus, HealthReport } from '../admin/cluster-status.ts';
import type { Logger } from '../base/log.ts';
import type { NodePorts } from '../cluster/view.ts';

export interface Announce {
  /** Default: `host` of the node. */
  readonly host?: string | undefined;
  /** Those that differ. */
  readonly ports?: Partial<NodePorts> | undefined;
}

/** Everything a node can be told. `completeNodeOptions` fills in the defaults of the option table. */
export interface NodeOptions {
  /** Holds everything this node keeps; made when missing. One node, one folder. */
  readonly dataFolder: string;
  /** What people call the node; unique in the cluster. Default: taken from `host`. */
  readonly name?: string | undefined;
  /** The address to listen on, which is also the one that clients and peers are told. */
  readonly host: string;
  /** What clients are told instead, where they reach the node at another address or other ports. */
  readonly announce?: Announce | undefined;
  /** What the master is called at the sentinel port, which is open where `ports` has `sentinel`. */
  readonly sentinelNames?: readonly string[] | undefined;
  /** Replicas of a tablet are spread over zones. */
  readonly zone: string;
  /** `host` or `host:peerPort` of the initial members, this one included; empty for a node that is a cluster alone. */
  readonly join: readonly string[];
  /** Port 0 asks the system for a free one. */
  readonly ports: NodePorts;
  readonly logger: Logger;
  /** CQL statements that take so long are logged; 0 for none. */
  readonly slowCql_ms?: number | undefined;
  /** The same for SQL. */
  readonly slowSql_ms?: number | undefined;
  /** Whether PostgreSQL's own log is copied to `logger`, without passwords. */
  readonly logPostgres?: boolean | undefined;
  /** A file for logins and changes of users, schemas and the cluster. */
  readonly auditLog?: string | undefined;
  /** Form the cluster without waiting for `folkmoot init`, as soon as all of `join` can be reached. */
  readonly autoInit: boolean;
  /**
   * Whom the cluster begins with, when this node forms it without being told to by `init`. A cluster without a real superuser gets this one.
   * With `auth: 'off'` the node serves other machines without a login.
   */
  readonly access: FirstAccess;
  /** Stands in for `access` where that lacks the superuser, whose password is read only if the cluster needs it. */
  readonly readAccess?: (() => Promise<FirstAccess>) | undefined;
  /** Whether a PostgreSQL server runs here; `auto`: when its programs are found. */
  readonly postgres: 'auto' | 'on' | 'off';
  /** Where its programs are; looked for when left out. */
  readonly postgresBin?: string | undefined;
  /** Whom of the system it runs as. */
  readonly postgresUser?: string | undefined;
  /** A folder of `folkmoot cert`; without it nothing is encrypted. */
  readonly tlsFolder?: string | undefined;
  /** What the nodes of a cluster without certificates know; read from the data folder when it is left out. */
  readonly peerSecret?: string | undefined;
  /** With certificates: the step of turning TLS on between nodes; `require` when left out. */
  readonly peerTls?: 'accept' | 'use' | 'require' | undefined;
  /** Clients may connect without TLS, too. */
  readonly plainClients: boolean;
  /** Balancers whose connections begin with a PROXY header. */
  readonly proxyNetworks?: readonly string[] | undefined;
  /** Names of the admin port beside the node's own, for HTTP clients that do not log in. */
  readonly adminNames?: readonly string[] | undefined;
  /** Who on this machine uses the admin port without logging in; left out, it follows from the cluster's users. */
  readonly adminTrust?: AdminTrust | undefined;
  /** Serve `POST /api/faults/*`. For tests only. */
  readonly faultInjection: boolean;
  /** Number of tablets to form the cluster with; 0 chooses. */
  readonly tablets: number;
  /** Replicas of each tablet (capped by the number of nodes). */
  readonly replicationFactor: number;

  readonly heartbeatInterval_ms: number;
  /** How long one node's promise to support another lasts without a heartbeat; the floor of the outage after a crash. */
  readonly supportDuration_ms: number;
  readonly tick_ms: number;
  readonly electionTicks: number;
  readonly flushInterval_ms: number;
  readonly walSegment_bytes: number;
  /** How long a request waits for a leader before it is refused. */
  readonly requestTimeout_ms: number;
  /** The silence after which the doors probe a client's connection. */
  readonly keepalive_ms: number;
  /** How long `drain` tries to hand leadership over before it gives up. */
  readonly drainTimeout_ms: number;
  /** Connections to the Redis ports; more are refused as Redis does. */
  readonly clients_max: number;
  /** Redis's proto-max-bulk-len. */
  readonly bulkLength_bytes_max: number;
  /** Bytes of writes in flight in one node; past it the answer is "busy". */
  readonly inflight_bytes_max: number;
  /** Large requests take turns only beyond so many bytes under way; `inflight_bytes_max` when that is given. */
  readonly requestWindow_bytes_min?: number;
  /** Memory for the buffers of all clients; a quarter of the machine's when 0 or left out. */
  readonly clientBuffer_bytes_max?: number;
  /** Memory for values that were read from the store lately. */
  readonly readCache_bytes: number;
  /** False: the read cache begins with that size, and grows and shrinks with the free memory. So it does unless the size is given. */
  readonly isReadCacheFixed?: boolean;
  /** Memory for one tablet's changes that the store does not have yet; follows the machine's memory when left out. */
  readonly unflushed_bytes_max?: number;
  /** How long a node has to be up before it is given replicas and leaders; 0 for never, 30 s when left out. */
  readonly balanceAfter_ms?: number;
  /** How long a node has to be dead before its replicas are rebuilt elsewhere; 0 for never, 10 minutes when left out. */
  readonly healAfter_ms?: number;
  /** A tablet with more is split; 0 leaves all splits and merges to operators, 1 GiB when left out. */
  readonly split_bytes?: number;
  /** How old small tablets have to be before they are merged; an hour when left out. */
  readonly mergeAfter_ms?: number;
  /** Keeps the cluster version from rising above this one, so that the nodes can return to its release. */
  readonly holdClusterVersion?: number | undefined;
  /** What the snapshots that this node sends may take together; 64 MB when left out. */
  readonly snapshot_bytes_per_second?: number;
}

/** The life of a node: `start`, later `drain`, at the end `stop`. A stopped node is not started again; make a new one. */
export interface NodeApi {
  /** Resolves when every door serves: the cluster is formed and its tablets have leaders. */
  start(): Promise<void>;
  /** Resolves when all ports are bound; the cluster is perhaps not formed yet. */
  whenListening(): Promise<void>;
  /** Hands leadership over and refuses new work. Called before `stop` by whoever wants no gap. */
  drain(): Promise<void>;
  stop(): Promise<void>;
  /** Forms the cluster from the members in `join`, once in its life. `access`: whom it begins with. */
  init(access?: FirstAccess): Promise<void>;
  /** Resolves when the cluster has taken this node off its list: it is to be stopped, and cannot come back. */
  whenRemoved(): Promise<void>;
  status(): ClusterStatus;
  ready(): boolean;
  healthy(): HealthReport;
}
