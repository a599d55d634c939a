/**
 * The context of the pools and sessions of one database. It has the parts of the group that has the database, and is given
 * another group's when that moves. Sessions go along unless they have something in the old group: a backend, or channels.
 */
import { connectionEnded } from '../errors.ts';
import type { CausalReads } from '../pool/causal-reads.ts';
import type { CommitGuard } from '../pool/commit-guard.ts';
import type { PoolKind } from '../pool/kinds.ts';
import { Pool } from '../pool/pool.ts';
import type { Questions } from '../pool/questions.ts';
import { HeldRoutes, type Routes } from '../pool/routes.ts';
import type { ServerRoom } from '../pool/server-room.ts';
import type { SharedQuestion } from '../pool/shared-question.ts';
import type { Surveys } from '../pool/surveys.ts';
import type { Revocations } from '../roles/revocations.ts';
import type { GroupId, PostgresServers } from '../servers.ts';
import type { ClientSession } from '../session/client-session.ts';
import type { Listeners } from '../session/listeners.ts';
import type { SessionSettings } from '../session/settings.ts';
import { GatewayContext, type SharedGateway } from './gateway-context.ts';
import type { GroupGateway } from './group-gateway.ts';

export class DatabaseGateway extends GatewayContext {
  readonly database: string;
  readonly pools = new Map<string, Pool>();
  group: GroupGateway;
  routes: Routes;
  /** The end of the move that has brought it to its group. */
  #arrivedAt_ms = Number.NEGATIVE_INFINITY;

  constructor(door: SharedGateway, database: string, group: GroupGateway) {
    super(door);
    this.database = database;
    this.group = group;
    this.routes = group.routes;
  }

  get groupId(): GroupId {
    return this.group.groupId;
  }

  get servers(): PostgresServers {
    return this.group.servers;
  }

  get room(): ServerRoom {
    return this.group.room;
  }

  get questions(): Questions {
    return this.group.questions;
  }

  get surveys(): Surveys {
    return this.group.surveys;
  }

  get lockHolders(): SharedQuestion {
    return this.group.lockHolders;
  }

  get causalReads(): CausalReads {
    return this.group.causalReads;
  }

  get commits(): CommitGuard {
    return this.group.commits;
  }

  get listeners(): Listeners {
    return this.group.listeners;
  }

  get revocations(): Revocations {
    return this.group.revocations;
  }

  get sessions(): Map<number, ClientSession> {
    return this.group.sessions;
  }

  get ownSessions(): ClientSession[] {
    return [...this.sessions.values()].filter(({ database }) => database === this.database);
  }

  poolOf(kind: PoolKind, user: string, atStart: SessionSettings): Pool {
    const key = [kind, this.database, user, ...[...atStart.values].flat()].join('\0');
    let pool = this.pools.get(key);
    if (pool === undefined) {
      pool = new Pool(this, kind, this.database, user, atStart);
      this.pools.set(key, pool);
      this.group.pools.set(key, pool);
    }
    return pool;
  }

  forgetPool(key: string): void {
    this.pools.delete(key);
    this.group.pools.delete(key);
  }

  /** `isHeld`: no transaction begins, and no backend is kept that nobody uses. */
  follow(group: GroupGateway, isHeld: boolean): void {
    const wasHeld = this.routes instanceof HeldRoutes;
    const isMoved = group !== this.group;
    if (!isMoved && isHeld === wasHeld) return;
    if (isMoved) this.#moveTo(group);
    this.routes = isHeld ? new HeldRoutes(group.routes, group.servers) : group.routes;
    for (const pool of this.pools.values()) {
      pool.routesChanged();
      if (isMoved || !isHeld) pool.restartWaiters();
    }
  }

  /** After `follow`. `to`: the new group of its move; null when it does not move. */
  noteMove(to: GroupId | null): void {
    this.#arrivedAt_ms = to === this.groupId ? Number.POSITIVE_INFINITY : Math.min(this.#arrivedAt_ms, this.now_ms);
  }

  wasArriving(at_ms: number): boolean {
    return at_ms <= this.#arrivedAt_ms;
  }

  /** Before its backends are ended. */
  endBoundSessions(): void {
    for (const session of this.ownSessions) {
      if (session.connection !== null || session.channels.size > 0)
        session.terminate(connectionEnded('The database moves to another group of servers.'));
    }
  }

  #moveTo(group: GroupGateway): void {
    this.routes = new HeldRoutes(this.group.routes, this.servers);
    this.endBoundSessions();
    for (const [key, pool] of this.pools) {
      pool.disconnect();
      this.group.pools.delete(key);
      group.pools.set(key, pool);
    }
    for (const session of this.ownSessions) {
      this.sessions.delete(session.processId);
      group.sessions.set(session.processId, session);
    }
    group.revocations.adopt(this.revocations);
    if (this.pools.size > 0) group.surveys.adopt(this.database, this.surveys);
    this.group = group;
  }
}
