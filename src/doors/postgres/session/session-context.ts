/** What all sessions of a gateway share. */

import type { AccessControl } from '../../../cluster/access/access-control.ts';
import type { ClientMemory } from '../../common/client-memory.ts';
import type { SlowStatements } from '../../common/slow-statements.ts';
import type { CausalReads } from '../pool/causal-reads.ts';
import type { CommitGuard } from '../pool/commit-guard.ts';
import type { PoolContext } from '../pool/pool-context.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import type { Revocations } from '../roles/revocations.ts';
import type { RoleSync } from '../roles/role-keeper.ts';
import type { Effects, Signal } from '../sql/statement-effects.ts';
import type { Listeners } from './listeners.ts';
import type { PreparedStatements } from './prepared-statements.ts';

export interface SessionContext extends PoolContext {
  readonly access: AccessControl;
  readonly memory: ClientMemory;
  readonly slow: SlowStatements;
  readonly prepared: PreparedStatements;
  readonly managed: ReadonlySet<string>;
  readonly causalReads: CausalReads;
  readonly commits: CommitGuard;
  readonly listeners: Listeners;
  readonly revocations: Revocations;
  /** No new transaction begins: the node stops. */
  readonly isDraining: boolean;
  /** No message of a client is taken (client-pause.ts). */
  readonly isPaused: boolean;
  /** Roles are changed in this group, and copied to the others. */
  readonly ownsRoles: boolean;
  /** A client has committed a change of roles. `done`: all nodes and groups know of it, unless that could not be had in time. */
  rolesCommitted(done: (result: RoleSync) => void): void;
  /**
   * Asks PostgreSQL to cancel what runs there. `done`: the request has arrived or failed; what it cancels can be nothing later. `isCommitting`:
   * it was not asked, since a commit that waits for its standbys must not end before they have it.
   */
  cancelOn(connection: ServerConnection, done: (isCommitting: boolean) => void): void;
  /** Signals a client's session on any node, if the role `by` may. `done` is called later, with whether it was. */
  signal(processId: number, signal: Signal, by: string, done?: (isSignalled: boolean) => void): void;
  /** Whether some gateway gives out that process id. */
  isClientId(processId: number): boolean;
  /** `done`: PostgreSQL sees whether any node has a client in the database, other than the session `asker`. */
  revealClients(database: string, asker: number, done: () => void): void;
  /** All nodes are to read the functions of the database again. */
  functionsChanged(database: string): void;
  /** What others have to be asked about before such a statement is sent; null for nothing. */
  subjectOf(effects: Effects): string | null;
  /** Asks them. `done` gets the statement that fails in its place, or null. */
  vet(database: string, effects: Effects, done: (refusal: string | null) => void): void;
  /** New sessions begin with other settings than before, so no connection of old ones is used for them, on any node. */
  renewConnections(): void;
  /** A client has committed a REVOKE. `done`: no gateway reads a standby that lacks it, unless that could not be had in time. */
  rightsRevoked(done: (isKnown: boolean) => void): void;
  /** A transaction has ended; for those who wait until none is left. */
  transactionEnded(): void;
  closed(session: { readonly processId: number }): void;
}
