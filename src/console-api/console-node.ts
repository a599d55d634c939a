/** The node, as the console's server side sees it; `node/` implements it. */

import type { ClusterStatus, MoveStatus } from '../admin/cluster-status.ts';
import type { Lab, LabRequest } from '../admin/console-api.ts';
import type { Checkup, NodeVitals, PostgresCheckup } from '../admin/doctor/checkup.ts';
import type { DatabaseReport } from '../base/database-report.ts';
import type { Logger } from '../base/log.ts';
import type { Obstacle } from '../base/obstacles.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { Door } from '../doors/common/door.ts';
import type { Row } from '../pg/server/local-server.ts';

export interface ConsoleNode {
  readonly cluster: Cluster;
  readonly doors: readonly Door[];
  readonly logger: Logger;
  readonly dataFolder: string;
  readonly hasTls: boolean;
  status(): ClusterStatus;
  /** Has served since it was started. */
  hasStarted(): boolean;
  /** Changes with every new primary of PostgreSQL. */
  postgresEpoch(): number;
  checkup(): Promise<Checkup>;
  /** What was found inside the databases may be so old. */
  postgresCheckups(databasesAge_ms: number): Promise<readonly PostgresCheckup[]>;
  /** What a standby would meet if it took over; nothing for a primary. */
  takeoverObstacles(): Promise<readonly Obstacle[]>;
  moves(): Promise<readonly MoveStatus[]>;
  disk(): NodeVitals['disk'];
  workings(): NodeWorkings;
  setDrained(isDrained: boolean, onWarning: (warning: string) => void): Promise<void>;
  redisDatabases(): readonly DatabaseReport[];
  onlyReadsRedis(words: readonly Uint8Array[]): boolean;
  /** Asks this node's own PostgreSQL servers; no rows where there is none. */
  queryPostgres(sql: string): Promise<readonly Row[]>;
}

/** Counts since the store was opened, and levels of this moment. */
export interface NodeWorkings {
  readonly merges: number;
  readonly coldReads: number;
  readonly cacheHits: number;
  readonly cacheMisses: number;
  /** Null while the store is not open. */
  readonly store_bytes: number | null;
  /** Of the slowest replica of what this node leads; null if it leads nothing of that kind. */
  readonly tabletLag_entries: number | null;
  readonly sqlLag_bytes: number | null;
}

/** The way to the `folkmoot up` that has started this node. */
export type LabLink = (request: LabRequest) => Promise<Lab>;
