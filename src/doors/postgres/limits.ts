import { share_bytes } from '../../base/memory-shares.ts';

/** What bounds the gateway of a node. Times in milliseconds. */
export interface GatewayLimits {
  /** Connections to PostgreSQL of one role in one database on one port. */
  readonly pool_max: number;
  /** How long a statement waits for a connection, or for a primary, before it is answered with an error. */
  readonly wait_ms: number;
  /** A connection that nobody has used for so long is closed. */
  readonly serverIdle_ms: number;
  /** From the first byte to the end of the log-in. */
  readonly startup_ms: number;
  /** Named statements of one session. */
  readonly statements_max: number;
  /** From so much memory on, a session prepares no more named statements; and no session of the node does. */
  readonly sessionStatementBytes_max: number;
  readonly statementBytes_max: number;
  /** From so much memory on, a session gets no more custom settings; and no more channels. */
  readonly sessionStateBytes_max: number;
  /** How long a read waits for a standby that has not yet replayed what it must see, before it goes to the primary. */
  readonly replay_ms: number;
}

export const DEFAULT_LIMITS: GatewayLimits = {
  pool_max: 20,
  wait_ms: 10_000,
  serverIdle_ms: 60_000,
  startup_ms: 10_000,
  statements_max: 5_000,
  sessionStatementBytes_max: share_bytes('sessionStatements'),
  statementBytes_max: share_bytes('sqlStatements'),
  sessionStateBytes_max: share_bytes('sessionState'),
  replay_ms: 100,
};
