/** What all pools of a gateway share. */
import type { Logger } from '../../../base/log.ts';
import type { NodeId } from '../../../cluster/view.ts';
import type { GatewayStatistics } from '../statistics.ts';
import type { QuestionContext, Questions } from './questions.ts';
import type { ServerConnection } from './server-connection.ts';
import type { ServerRoom } from './server-room.ts';
import type { Surveys } from './surveys.ts';

export interface PoolContext extends QuestionContext {
  readonly statistics: GatewayStatistics;
  readonly logger: Logger;
  readonly room: ServerRoom;
  readonly questions: Questions;
  readonly surveys: Surveys;
  /** The `SharedQuestion` for `LOCK_HOLDERS` (session/backend-claim.ts). */
  readonly lockHolders: { readonly roundTrip_ms: number; ask(node: NodeId, done: (pids: string | null) => void): void };
  /** False without a lease on the catalog, when `routes` may be out of date too. */
  readonly knowsUsers: boolean;
  /** It is a role of the cluster, so PostgreSQL has it, or will have it in a moment. */
  isRole(name: string): boolean;
  /** Which role of PostgreSQL that one of the cluster is; undefined while that is not known. */
  oidOf(name: string): string | undefined;
  /** False when the cluster has that role, and it is not to be a superuser in PostgreSQL. */
  mayBeSuperuser(name: string): boolean;
  /** A backend that nobody was using has been told to end. */
  idleTerminated(connection: ServerConnection, pool: { readonly size: number }): void;
  /** PostgreSQL takes no more connections of this role: those that nobody uses are closed, on all nodes. */
  spareConnections(user: string): void;
  /** Whether a move may not have opened the database in its new group by then. */
  wasArriving?(at_ms: number): boolean;
}
