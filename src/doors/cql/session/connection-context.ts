/** What all connections of a door share. */

import type { Clock } from '../../../base/clock.ts';
import type { Lobby } from '../../../base/lobby.ts';
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import type { ClientMemory } from '../../common/client-memory.ts';
import type { RequestMonitor } from '../../common/request-monitor.ts';
import type { SlowStatements } from '../../common/slow-statements.ts';
import type { StatementEngine } from './engine.ts';
import type { StatementCosts } from './statement-costs.ts';
import type { PreparedStatements } from './statements.ts';

export interface DoorStatistics {
  readonly monitor: RequestMonitor;
  connectionsReceived: number;
  connectionsRejected: number;
  requests: number;
  prepared: number;
  errors: number;
  /** Time-outs. */
  unknownOutcomes: number;
  bytesIn: number;
  bytesOut: number;
}

export interface ConnectionContext<Connection> {
  readonly clock: Clock;
  readonly access: AccessControl;
  readonly lobby: Lobby<{ destroy(): void }>;
  readonly memory: ClientMemory;
  readonly engine: StatementEngine;
  readonly statements: PreparedStatements;
  readonly statistics: DoorStatistics;
  readonly slowQueries: SlowStatements;
  readonly costs: StatementCosts;
  /** What OPTIONS is answered with. */
  readonly supported: Readonly<Record<string, readonly string[]>>;
  /** Why nothing is answered: the node does not know schema and users yet, or a restore runs. Empty when it serves. */
  whyClosed(): string;
  /** Requests stay unread for the moment: the node's lease on schema and users is being renewed. */
  isHeld(): boolean;
  /** `Router.inBatch`. */
  inBatch(work: () => void): void;
  /** Asks for `connection.flush()` at the end of this turn. */
  flushLater(connection: Connection): void;
  closed(connection: Connection): void;
}
