/** What tables of the system are computed from: everything that they may say about the cluster, given by the session for each read. */
import type { Role } from '../../../../cluster/access/role.ts';
import type { ClusterView, NodeView } from '../../../../cluster/view.ts';
import type { Schema, Table } from '../model.ts';

export interface SystemContext {
  readonly view: ClusterView;
  readonly schema: Schema;
  readonly clusterName: string;
  /** This node is being removed, and accepts no more connections. */
  readonly isDeparting?: boolean;
  /** The address that clients reach a node at, as numbers; undefined for a name that is not known to have any. */
  readonly addressOf: (node: NodeView) => string | undefined;
  /**
   * Drivers that spread requests over all replicas of the ring are told that there is one, so that they ask the leader:
   * `single` instead of the replication as it was written.
   */
  readonly replication: 'asWritten' | 'single';
  readonly prepared: () => Iterable<PreparedView>;
  readonly clients: () => Iterable<ClientView>;
  readonly sizeOf: (table: Table) => TableSize | undefined;
  readonly viewBacklog: () => Iterable<ViewBacklog>;
  readonly roles: () => Iterable<Role>;
  readonly settings: () => Iterable<readonly [name: string, value: string]>;
}

export interface PreparedView {
  readonly id: Buffer;
  readonly keyspace: string | undefined;
  readonly text: string;
}

export interface ClientView {
  readonly address: string;
  readonly port: number;
  readonly driverName: string | undefined;
  readonly driverVersion: string | undefined;
  readonly protocolVersion: number;
  readonly requestCount: number;
  readonly user: string | undefined;
  readonly tlsProtocol: string | undefined;
  readonly tlsCipher: string | undefined;
}

/** Changes of materialized views that wait in one tablet for another one. */
export interface ViewBacklog {
  readonly source: number;
  readonly target: number;
  /** The age of the oldest. */
  readonly behind_ms: number;
}

export interface TableSize {
  readonly partitions: number;
  /** The mean. */
  readonly partitionBytes: number;
}
