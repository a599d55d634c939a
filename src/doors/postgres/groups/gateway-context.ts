/** What sessions and pools see of the gateway: the parts of their group, and the door for what spans groups and nodes. */
import type { Clock } from '../../../base/clock.ts';
import type { Logger } from '../../../base/log.ts';
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import type { ClientMemory } from '../../common/client-memory.ts';
import type { GatewayLimits } from '../limits.ts';
import { cancelOn } from '../pool/cancel-request.ts';
import type { CausalReads } from '../pool/causal-reads.ts';
import type { CommitGuard } from '../pool/commit-guard.ts';
import type { Questions } from '../pool/questions.ts';
import type { Routes } from '../pool/routes.ts';
import type { ServerConnection } from '../pool/server-connection.ts';
import type { ServerRoom } from '../pool/server-room.ts';
import type { SharedQuestion } from '../pool/shared-question.ts';
import type { Surveys } from '../pool/surveys.ts';
import type { Revocations } from '../roles/revocations.ts';
import { RoleSync } from '../roles/role-keeper.ts';
import { superusersOf } from '../roles/role-state.ts';
import { FIRST_GROUP, type GroupId, type PostgresDirectory, type PostgresServers } from '../servers.ts';
import type { ClientSession } from '../session/client-session.ts';
import type { Listeners } from '../session/listeners.ts';
import type { PreparedStatements } from '../session/prepared-statements.ts';
import type { SessionContext } from '../session/session-context.ts';
import type { Effects, Signal } from '../sql/statement-effects.ts';
import type { GatewayStatistics } from '../statistics.ts';
import { subjectOf, vet } from './vetting.ts';

type Shared =
  | 'access'
  | 'clock'
  | 'limits'
  | 'logger'
  | 'managed'
  | 'memory'
  | 'prepared'
  | 'statistics'
  | 'slow'
  | 'now_ms'
  | 'isDraining'
  | 'isPaused'
  | 'functionsChanged'
  | 'renewConnections'
  | 'spareConnections'
  | 'rightsRevoked'
  | 'rolesCommitted'
  | 'transactionEnded'
  | 'closed';

export interface SharedGateway extends Pick<SessionContext, Shared> {
  readonly clusterSessions: Pick<SessionContext, 'signal' | 'isClientId'>;
  readonly directory: PostgresDirectory | null;
  readonly knowsUsers: boolean;
  readonly isRestoring: boolean;
  readonly clusterId: string;
  revealClients(group: GroupId, database: string, asker: number, done: () => void): void;
}

export abstract class GatewayContext implements SessionContext {
  abstract readonly groupId: GroupId;
  abstract readonly servers: PostgresServers;
  abstract readonly routes: Routes;
  abstract readonly room: ServerRoom;
  abstract readonly questions: Questions;
  abstract readonly surveys: Surveys;
  abstract readonly lockHolders: SharedQuestion;
  abstract readonly causalReads: CausalReads;
  abstract readonly commits: CommitGuard;
  abstract readonly listeners: Listeners;
  abstract readonly revocations: Revocations;
  /** All of its group, by their process ids. */
  abstract readonly sessions: Map<number, ClientSession>;
  readonly access: AccessControl;
  readonly clock: Clock;
  readonly limits: GatewayLimits;
  readonly logger: Logger;
  readonly managed: ReadonlySet<string>;
  readonly memory: ClientMemory;
  readonly prepared: PreparedStatements;
  readonly statistics: GatewayStatistics;
  readonly slow: SessionContext['slow'];
  protected readonly door: SharedGateway;

  constructor(door: SharedGateway) {
    this.door = door;
    this.access = door.access;
    this.clock = door.clock;
    this.limits = door.limits;
    this.logger = door.logger;
    this.managed = door.managed;
    this.memory = door.memory;
    this.prepared = door.prepared;
    this.statistics = door.statistics;
    this.slow = door.slow;
  }

  get now_ms(): number {
    return this.door.now_ms;
  }

  get knowsUsers(): boolean {
    return this.door.knowsUsers;
  }

  get isDraining(): boolean {
    return this.door.isDraining;
  }

  get isPaused(): boolean {
    return this.door.isPaused;
  }

  get ownsRoles(): boolean {
    return this.groupId === FIRST_GROUP;
  }

  isRole(name: string): boolean {
    return this.access.roles.has(name);
  }

  oidOf(name: string): string | undefined {
    return this.access.roles.get(name)?.postgres?.oid;
  }

  mayBeSuperuser(name: string): boolean {
    return !this.isRole(name) || superusersOf(this.access.roles).has(name);
  }

  /** An idle backend stands for the clients that used it last, and a pool's last one for all its idle clients. */
  idleTerminated(connection: ServerConnection, pool: { readonly size: number }): void {
    const clients = [...this.sessions.values()].filter(
      (session) =>
        session.pool === pool && !session.isActive && (pool.size === 0 || session.lastConnection === connection),
    );
    if (clients.length === 0) return;
    this.questions.confirmRunning(connection.node, () => {
      for (const session of clients) session.terminate();
    });
  }

  cancelOn(connection: ServerConnection, done: (isCommitting: boolean) => void): void {
    cancelOn(this, connection, done);
  }

  subjectOf(effects: Effects): string | null {
    return subjectOf(this.door.directory, effects);
  }

  vet(database: string, effects: Effects, done: (refusal: string | null) => void): void {
    void vet(this, this.door.directory, this.groupId, database, effects).then(done);
  }

  rolesCommitted(done: (result: RoleSync) => void): void {
    // In a standby cluster the statement has failed, and nobody compares the roles.
    if (this.ownsRoles && !this.routes.isFed && !this.routes.losesCommits) this.door.rolesCommitted(done);
    else this.clock.after(0, () => done(RoleSync.done));
  }

  revealClients(database: string, asker: number, done: () => void): void {
    this.door.revealClients(this.groupId, database, asker, done);
  }

  signal(processId: number, signal: Signal, by: string, done?: (isSignalled: boolean) => void): void {
    this.door.clusterSessions.signal(processId, signal, by, done);
  }

  isClientId(processId: number): boolean {
    return this.door.clusterSessions.isClientId(processId);
  }

  functionsChanged(database: string): void {
    this.door.functionsChanged(database);
  }

  renewConnections(): void {
    this.door.renewConnections();
  }

  spareConnections(user: string): void {
    this.door.spareConnections(user);
  }

  rightsRevoked(done: (isKnown: boolean) => void): void {
    this.door.rightsRevoked(done);
  }

  transactionEnded(): void {
    this.door.transactionEnded();
  }

  closed(session: { readonly processId: number }): void {
    this.sessions.delete(session.processId);
    this.door.closed(session);
  }
}
