/** The parts of a gateway that deal with the servers of one group. */
import { countMachines } from '../../../cluster/machines.ts';
import type { Router } from '../../../cluster/view.ts';
import { DatabaseUse } from '../database-use.ts';
import { CausalReads } from '../pool/causal-reads.ts';
import { CommitGuard } from '../pool/commit-guard.ts';
import type { Pool } from '../pool/pool.ts';
import { Questions } from '../pool/questions.ts';
import { Routes } from '../pool/routes.ts';
import { ServerRoom } from '../pool/server-room.ts';
import { SharedQuestion } from '../pool/shared-question.ts';
import { Surveys } from '../pool/surveys.ts';
import { Consumers } from '../replication/consumers.ts';
import { CarryWait } from '../roles/carry-wait.ts';
import { Revocations } from '../roles/revocations.ts';
import { RoleKeeper } from '../roles/role-keeper.ts';
import { RoleMirror } from '../roles/role-mirror.ts';
import type { GroupId, PostgresServers } from '../servers.ts';
import { Admissions } from '../session/admission.ts';
import { LOCK_HOLDERS } from '../session/backend-claim.ts';
import type { ClientSession } from '../session/client-session.ts';
import { Listeners } from '../session/listeners.ts';
import { SubscriptionKeeper } from '../subscription-keeper.ts';
import { GatewayContext, type SharedGateway } from './gateway-context.ts';

/** For the clients that have waited to get their backends. */
const AFTER_HOLD_MS = 200;

export class GroupGateway extends GatewayContext {
  readonly groupId: GroupId;
  readonly servers: PostgresServers;
  readonly routes: Routes;
  readonly room: ServerRoom;
  readonly questions: Questions = new Questions(this);
  readonly surveys: Surveys = new Surveys(this);
  readonly lockHolders: SharedQuestion = new SharedQuestion(this, LOCK_HOLDERS);
  readonly causalReads: CausalReads;
  readonly commits: CommitGuard;
  readonly listeners: Listeners;
  readonly roles: RoleKeeper;
  readonly revocations: Revocations;
  readonly admissions: Admissions;
  readonly consumers: Consumers;
  readonly databaseUse: DatabaseUse;
  readonly pools = new Map<string, Pool>();
  readonly sessions = new Map<number, ClientSession>();
  readonly #subscriptions: SubscriptionKeeper;
  #quietUntil_ms = Number.NEGATIVE_INFINITY;
  #unwatch: () => void = () => undefined;

  /** `first`: the group that it has its roles from; null for that one itself. */
  constructor(door: SharedGateway, router: Router, id: GroupId, servers: PostgresServers, first: GroupGateway | null) {
    super(door);
    const self = (): number => router.view().self;
    this.groupId = id;
    this.servers = servers;
    this.routes = new Routes(servers, self);
    this.room = new ServerRoom(this, this.pools, () => countMachines(router.view().nodes));
    this.causalReads = new CausalReads(this, this.clock);
    this.roles = new RoleKeeper(this, router, first && new RoleMirror(first));
    this.commits = new CommitGuard(
      this,
      first && new CarryWait({ clock: this.clock, routes: this.routes, door, roles: this.roles }, first),
    );
    this.listeners = new Listeners(this);
    this.revocations = new Revocations(
      this,
      () => this.access.roles,
      () => {
        for (const session of [...this.sessions.values()]) session.resume();
        this.admissions.sweep();
      },
    );
    this.admissions = new Admissions(this);
    this.consumers = new Consumers(this);
    this.databaseUse = new DatabaseUse(this, this.pools, this.sessions);
    this.#subscriptions = new SubscriptionKeeper(this, router);
  }

  get isRestoring(): boolean {
    return this.door.isRestoring;
  }

  get clusterId(): string {
    return this.door.clusterId;
  }

  start(): void {
    this.#unwatch = this.servers.watch(() => this.#routesChanged());
    this.revocations.rolesChanged();
  }

  end(): void {
    this.#unwatch();
    this.causalReads.end();
    this.consumers.end();
    this.listeners.end();
    this.roles.end();
    this.databaseUse.end();
    for (const pool of this.pools.values()) pool.end();
    this.questions.end();
  }

  /** Ten times a second while the door is in use, after its pools. */
  sweep(): void {
    this.#sweepParts();
    this.databaseUse.sweep();
    this.room.sweep();
  }

  #routesChanged(): void {
    for (const pool of this.pools.values()) pool.routesChanged();
    this.#sweepParts();
    this.transactionEnded();
  }

  #sweepParts(): void {
    for (const session of [...this.sessions.values()]) session.sweep();
    this.causalReads.sweep();
    this.questions.sweep();
    this.surveys.sweep();
    this.consumers.sweep();
    this.listeners.sweep();
    const mayLook = this.#mayLookAround();
    this.roles.sweep(mayLook);
    if (mayLook || this.door.directory?.moving?.to !== this.groupId) this.revocations.sweep();
    this.admissions.sweep();
    if (mayLook) this.#subscriptions.sweep();
  }

  /** Each look starts backends, which clients would wait for after a move or a change of primary. Log-ins ask for their roles. */
  #mayLookAround(): boolean {
    const moving = this.door.directory?.moving;
    if (this.routes.isHeld('primary') || (moving?.to === this.groupId && moving.isHeld))
      this.#quietUntil_ms = this.now_ms + AFTER_HOLD_MS;
    return this.now_ms >= this.#quietUntil_ms;
  }
}
