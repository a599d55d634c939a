/**
 * The PostgreSQL door of a node: the gateway between clients and the PostgreSQL servers of the cluster. Two ports: one to the primary,
 * one to those who may be read.
 */

import type { Socket } from 'node:net';
import type { Clock, Timer } from '../../base/clock.ts';
import { Lobby } from '../../base/lobby.ts';
import type { Logger } from '../../base/log.ts';
import type { Metrics } from '../../base/metrics.ts';
import type { NodePorts } from '../../base/ports.ts';
import type { AccessControl } from '../../cluster/access/access-control.ts';
import type { Router } from '../../cluster/view.ts';
import { MANAGED_SETTINGS, SHARED_SETTINGS } from '../../postgres-rules/settings.ts';
import type { ClientMemory } from '../common/client-memory.ts';
import type { Door, DoorState } from '../common/door.ts';
import type { Backend, DoorActivity, DoorTraffic } from '../common/door-activity.ts';
import { DoorPorts, type ListenOptions, turnAway } from '../common/door-ports.ts';
import { SlowStatements } from '../common/slow-statements.ts';
import { ClientPause } from './client-pause.ts';
import { ClusterSessions } from './cluster-sessions.ts';
import { loginEnded, loginsTurnedOn, restoring, roleRemoved, tooManyClients } from './errors.ts';
import { Ask, askOthers, serveGateways } from './gateway-peers.ts';
import type { DatabaseGateway } from './groups/database-gateway.ts';
import type { SharedGateway } from './groups/gateway-context.ts';
import type { GroupGateway } from './groups/group-gateway.ts';
import { GroupRouter } from './groups/group-router.ts';
import { DEFAULT_LIMITS, type GatewayLimits } from './limits.ts';
import { registerGatewayMetrics } from './metrics.ts';
import type { PoolKind } from './pool/kinds.ts';
import type { Pool } from './pool/pool.ts';
import { type PoolRow, poolRow } from './pool/pool-rows.ts';
import { errorResponse } from './protocol/messages.ts';
import type { ConsumerSession } from './replication/consumer-session.ts';
import { RevocationNews } from './roles/revocation-news.ts';
import { RoleSync } from './roles/role-keeper.ts';
import { writeFirstNote } from './roles/role-notes.ts';
import { RoleWatch } from './roles/role-watch.ts';
import {
  FIRST_GROUP,
  type GatewayControl,
  type GroupId,
  type PostgresDirectory,
  type PostgresServers,
} from './servers.ts';
import type { ClientSession } from './session/client-session.ts';
import { Login } from './session/login.ts';
import type { LoginContext, SocketUpgrade } from './session/login-context.ts';
import { PreparedStatements } from './session/prepared-statements.ts';
import type { SessionSettings } from './session/settings.ts';
import { type GatewayStatistics, newStatistics } from './statistics.ts';

export interface PostgresDoorOptions extends ListenOptions {
  /** Of the first group. */
  readonly servers: PostgresServers;
  /** Left out: there is no other group. */
  readonly directory?: PostgresDirectory;
  readonly router: Router;
  readonly access: AccessControl;
  /** To the primary; 0 takes any free one. */
  readonly port: number;
  /** To standbys; 0 takes any free one. */
  readonly readPort: number;
  readonly clients_max: number;
  /** Null without certificates. */
  readonly secure: SocketUpgrade | null;
  /** Clients without TLS are refused. */
  readonly tlsRequired: boolean;
  /** Requests that take so long are logged; none when it is 0 or left out. */
  readonly slowQuery_ms?: number | undefined;
  readonly limits?: Partial<GatewayLimits>;
  /** Settings for which a refused ALTER SYSTEM does not point to `folkmoot pg set`, unless all servers must share them. */
  readonly managedSettings?: ReadonlySet<string>;
  /** Whether the node knows the users as they are now; nobody is let in before. Left out: always. */
  readonly knowsUsers?: () => boolean;
  /** Meanwhile sessions are ended, nobody is let in, and roles are left alone. */
  readonly isRestoring?: () => boolean;
  /** Asked once, by `start`: the ports stay closed on a node without PostgreSQL. Left out: they are opened. */
  readonly findServer?: () => Promise<boolean>;
}

const NOT_BY_SQL: ReadonlySet<string> = new Set([...MANAGED_SETTINGS, ...SHARED_SETTINGS]);
const SWEEP_MS = 100;
/** After so many sweeps without clients or news, only each tenth is made. */
const QUIET_SWEEPS_MIN = 50;
const QUIET_SWEEP_EVERY = 10;
/** For superusers, when all other places are taken. */
const RESERVED_CLIENTS = 3;

export class PostgresDoor implements Door, LoginContext, SharedGateway, GatewayControl {
  readonly name = 'postgres';
  readonly statistics: GatewayStatistics = newStatistics();
  readonly lobby = new Lobby();
  readonly memory: ClientMemory;
  readonly slow: SlowStatements;
  readonly limits: GatewayLimits;
  readonly logger: Logger;
  readonly clock: Clock;
  readonly access: AccessControl;
  readonly secure: SocketUpgrade | null;
  readonly tlsRequired: boolean;
  readonly managed: ReadonlySet<string>;
  readonly prepared: PreparedStatements;
  readonly directory: PostgresDirectory | null;
  readonly pause: ClientPause;
  readonly clusterSessions: ClusterSessions;
  now_ms: number;
  isDraining = false;
  readonly #options: PostgresDoorOptions;
  readonly #groups: GroupRouter;
  readonly #logins = new Set<Login>();
  readonly #sessions = new Map<number, ClientSession>();
  readonly #users: RoleWatch;
  readonly #revocationNews: RevocationNews;
  readonly #quiescing = new Set<() => void>();
  readonly #ports: DoorPorts;
  #sweeping: Timer | undefined;
  #quietSweeps = 0;
  #unwatch: () => void = () => undefined;

  constructor(options: PostgresDoorOptions) {
    this.#options = options;
    this.#ports = new DoorPorts(options, { pauseOnConnect: true });
    this.memory = this.#ports.memory;
    this.memory.watch(() => this.#sessions.values());
    const { router, servers, clock } = options;
    this.directory = options.directory ?? null;
    this.limits = { ...DEFAULT_LIMITS, ...options.limits };
    this.logger = options.logger;
    this.clock = clock;
    this.slow = new SlowStatements('SQL', options, options.slowQuery_ms);
    this.access = options.access;
    this.secure = options.secure;
    this.tlsRequired = options.tlsRequired;
    this.managed = options.managedSettings ?? NOT_BY_SQL;
    this.prepared = new PreparedStatements();
    this.#groups = new GroupRouter(this, router, servers);
    this.pause = new ClientPause(clock, () => {
      for (const session of [...this.#sessions.values()]) session.resume();
    });
    this.#revocationNews = new RevocationNews(this, router);
    this.#users = new RoleWatch(options.access);
    this.clusterSessions = new ClusterSessions({
      router,
      clock,
      access: options.access,
      sessions: this.#sessions,
      logins: this.#logins,
      consumers: () => this.#consumers,
    });
    this.now_ms = clock.monotonic_ms();
    this.#serveGateways();
  }

  get first(): GroupGateway {
    return this.#groups.first;
  }

  get #all(): GroupGateway[] {
    return [...this.#groups.groups.values()];
  }

  get isPaused(): boolean {
    return this.pause.isOn;
  }

  get isRestoring(): boolean {
    return this.#options.isRestoring?.() ?? false;
  }

  get isStandby(): boolean {
    return this.first.routes.view.isStandby === true;
  }

  get knowsUsers(): boolean {
    return this.#options.knowsUsers?.() ?? true;
  }

  get clusterId(): string {
    return this.#options.router.view().clusterId ?? '';
  }

  /** The port to the primary that is open; 0 when closed. */
  get port(): number {
    return this.ports.postgres ?? 0;
  }

  /** The port to standbys. */
  get readPort(): number {
    return this.ports.postgresRead ?? 0;
  }

  get clients(): number {
    return this.#sessions.size;
  }

  /** As PgBouncer's SHOW POOLS: a row for each role, database and port. */
  poolRows(): PoolRow[] {
    return [...this.#groups.databases].flatMap(([database, { pools }]) =>
      [...pools.values()].map((pool) => ({ ...poolRow(pool, this.#sessions.values(), this.now_ms), database })),
    );
  }

  get ports(): Partial<NodePorts> {
    return this.#ports.open;
  }

  get state(): DoorState {
    return this.#ports.state(this.knowsUsers);
  }

  registerMetrics(metrics: Metrics): void {
    registerGatewayMetrics(metrics, this);
  }

  traffic(): DoorTraffic {
    const { monitor } = this.statistics;
    return { requests: monitor.durations.reduce((sum, count) => sum + count), connections: this.clients, monitor };
  }

  activity(): DoorActivity {
    const clients = [...this.#sessions.values()].map((connection) => {
      const { address, settings, pool, requestCount: requests } = connection;
      const library = settings.get('application_name') ?? '';
      return { connection, address, library, user: pool.user, requests, backend: connection.backend };
    });
    return { clients, slow: this.slow.recent, hotKeys: [] };
  }

  expectEnd({ node, pid }: Backend): void {
    for (const session of this.#sessions.values()) {
      const { backend } = session;
      if (backend?.node === node && backend.pid === pid) session.isEndExpected = true;
    }
  }

  connect(socket: Socket): void {
    this.#accept(socket, 'primary');
  }

  async start(): Promise<void> {
    const { port, readPort, clock } = this.#options;
    if ((await this.#options.findServer?.()) === false) return;
    const isFull = (): boolean => this.#logins.size >= this.#options.clients_max;
    await this.#ports.listen('postgres', port, (socket) => this.#accept(socket, 'primary'), isFull);
    await this.#ports.listen('postgresRead', readPort, (socket) => this.#accept(socket, 'read'), isFull);
    this.#groups.start();
    const unwatchUsers = this.access.watch(() => this.#usersChanged());
    const unwatchRevocations = this.access.sqlRevocations.watch(() => this.#revokedBySql());
    this.access.untilEnforced = async () => {
      await Promise.all(this.#all.map(({ roles }) => roles.untilEnforced()));
    };
    this.#unwatch = () => {
      this.access.untilEnforced = null;
      unwatchUsers();
      unwatchRevocations();
    };
    this.#sweeping = clock.every(SWEEP_MS, () => this.#sweep());
  }

  /** The gateway has no state of its own to catch up with. */
  whenServing(): Promise<void> {
    return Promise.resolve();
  }

  async drain(patience_ms: number): Promise<void> {
    this.isDraining = true;
    await this.#ports.drain(patience_ms, () => {
      for (const session of [...this.#sessions.values()]) session.endWhenIdle();
      return this.#sessions.size === 0;
    });
  }

  async stop(): Promise<void> {
    this.isDraining = true;
    this.#sweeping?.cancel();
    this.#unwatch();
    for (const login of [...this.#logins]) login.destroy();
    for (const session of [...this.#sessions.values()]) session.destroy();
    this.#groups.end();
    await this.#ports.close();
  }

  // --- GatewayControl

  readonly noteRoles = writeFirstNote;

  get hasClients(): boolean {
    return this.#sessions.size + this.#logins.size > 0;
  }

  async quiesce(patience_ms: number, group = FIRST_GROUP, database?: string): Promise<number> {
    const { clock } = this.#options;
    if (database !== undefined) this.#groups.update();
    const concerned = (): ClientSession[] =>
      [...(this.#groups.groups.get(group)?.sessions.values() ?? [])].filter(({ pool }) =>
        database === undefined ? pool.kind === 'primary' : pool.database === database,
      );
    // Transactions, and the questions that follow them: a session is lost with either.
    const countRunning = (): number =>
      concerned().filter(
        ({ machine, claimed }) => machine.isInTransaction || machine.phase === 'settling' || claimed !== null,
      ).length;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        patience.cancel();
        this.#quiescing.delete(look);
        resolve();
      };
      const look = (): void => {
        for (const { pool, claimed } of concerned()) if (claimed !== null) pool.handOver.ask(claimed);
        if (countRunning() === 0) done();
      };
      const patience = clock.after(patience_ms, done);
      this.#quiescing.add(look);
      look();
    });
    const running = countRunning();
    // Not when the move has turned back meanwhile.
    if (database !== undefined && this.directory?.moving?.isHeld)
      this.#groups.databases.get(database)?.endBoundSessions();
    return running;
  }

  async updateRoles(group: GroupId): Promise<void> {
    const roles = this.#groups.groups.get(group)?.roles;
    const result = roles && (await new Promise((done) => roles.look(done)));
    if (result !== RoleSync.done) throw new Error(`group ${group} did not get the roles`);
  }

  /** Also called when the routes of a group change. */
  transactionEnded(): void {
    this.#quietSweeps = 0;
    if (this.#quiescing.size === 0) return;
    for (const look of [...this.#quiescing]) look();
  }

  // --- for log-ins and sessions

  databaseOf(name: string): DatabaseGateway {
    return this.#groups.databaseOf(name);
  }

  poolOf(kind: PoolKind, database: DatabaseGateway, user: string, atStart: SessionSettings): Pool {
    this.#users.add(user);
    return database.poolOf(kind, user, atStart);
  }

  isFull(isSuperuser: boolean): boolean {
    return this.#sessions.size >= this.#options.clients_max + (isSuperuser ? RESERVED_CLIENTS : 0);
  }

  begun(session: ClientSession, database: DatabaseGateway): void {
    database.sessions.set(session.processId, session);
    this.#sessions.set(session.processId, session);
  }

  closed(session: { readonly processId: number }): void {
    this.#sessions.delete(session.processId);
    this.transactionEnded();
  }

  loginEnded(login: Login): void {
    this.#logins.delete(login);
  }

  revealClients(group: GroupId, database: string, asker: number, done: () => void): void {
    const others = new Promise((resolve) => askOthers(this.#options.router, Ask.leave, { database, group }, resolve));
    void Promise.all([this.#reveal(group, database, asker), others]).then(done);
  }

  async #reveal(id: GroupId, database: string, asker: number): Promise<void> {
    const group = this.#groups.groups.get(id);
    group?.surveys.of(database).changed();
    await group?.databaseUse.reveal(database, asker);
  }

  spareConnections(user: string): void {
    this.#spareHere(user);
    askOthers(this.#options.router, Ask.spare, user);
  }

  #spareHere(user: string): void {
    for (const pool of this.#groups.pools) if (pool.user === user) pool.spare();
  }

  renewConnections(): void {
    this.#renewHere();
    askOthers(this.#options.router, Ask.renew, null);
  }

  #renewHere(): void {
    for (const pool of this.#groups.pools) pool.renew();
  }

  rightsRevoked(done: (isKnown: boolean) => void): void {
    this.#revokedBySql();
    this.#revocationNews.spread(done);
  }

  #revokedBySql(): void {
    this.#quietSweeps = 0;
    for (const { revocations } of this.#all) revocations.revokedBySql();
  }

  rolesCommitted(done: (result: RoleSync) => void): void {
    this.first.roles.committed(async (result) => {
      const others = this.#all.slice(1);
      if (result === RoleSync.failed || others.length === 0) return done(result);
      const results = await Promise.all(others.map(({ roles }) => new Promise((ended) => roles.committed(ended))));
      // Not one whose move was given up meanwhile.
      const lacks = others.some(
        ({ groupId }, at) => results[at] === RoleSync.failed && this.#groups.groups.has(groupId),
      );
      // Their standbys lose a right only now.
      this.rightsRevoked((isKnown) => done(isKnown && !lacks ? result : RoleSync.failed));
    });
  }

  functionsChanged(database: string): void {
    this.#functionsChangedHere(database);
    askOthers(this.#options.router, Ask.functionsChanged, database);
  }

  #functionsChangedHere(database: string): void {
    for (const { surveys } of this.#all) surveys.of(database).changed();
  }

  // --- inside

  #serveGateways(): void {
    const acknowledged =
      <Argument>(work: (argument: Argument) => void) =>
      (argument: Argument, reply: (result: null) => void): void => {
        work(argument);
        reply(null);
      };
    serveGateways(this.#options.router, {
      ...this.clusterSessions.handlers,
      roles: (group, reply) => {
        const roles = this.#groups.groups.get(group)?.roles;
        if (roles === undefined) reply(false);
        else roles.look((result) => reply(result === RoleSync.done));
      },
      leave: ({ group, database }, reply) => void this.#reveal(group, database, 0).then(() => reply(null)),
      spare: acknowledged((user) => this.#spareHere(user)),
      revoked: acknowledged(() => this.#revokedBySql()),
      renew: acknowledged(() => this.#renewHere()),
      functionsChanged: acknowledged((database) => this.#functionsChangedHere(database)),
    });
  }

  #accept(socket: Socket, kind: PoolKind): void {
    this.statistics.clientsReceived += 1;
    // Those who have not logged in are bounded, too; a few more may try, since superusers are told apart only then.
    const places = this.#options.clients_max + RESERVED_CLIENTS;
    if (this.#logins.size >= places) this.lobby.makeRoomFor(socket.remoteAddress ?? '');
    if (this.isDraining || this.#ports.isOutOfFiles || this.#sessions.size >= places || this.#logins.size >= places) {
      this.statistics.clientsRejected += 1;
      turnAway(socket, errorResponse(tooManyClients()));
      return;
    }
    this.#logins.add(new Login(this, kind, socket));
  }

  #usersChanged(): void {
    this.#quietSweeps = 0;
    for (const { consumers, revocations } of this.#all) {
      consumers.usersChanged();
      revocations.rolesChanged();
    }
    for (const { user, isRemoved } of this.#users.takeChanges()) {
      for (const session of isRemoved ? [...this.#sessions.values()] : [])
        if (session.pool.user === user) session.terminate(roleRemoved(user));
      for (const pool of this.#groups.pools) if (pool.user === user) pool.renew();
    }
    for (const login of [...this.#logins]) login.accessChanged();
    for (const session of [...this.#sessions.values(), ...this.#consumers]) {
      const { login } = session;
      if (login === null && this.access.isRequired) session.terminate(loginsTurnedOn());
      else if (login !== null && this.access.hasEnded(login)) session.terminate(loginEnded(login.role.name));
    }
    for (const { roles } of this.#all) roles.sweep();
  }

  get #consumers(): ConsumerSession[] {
    return this.#all.flatMap(({ consumers }) => [...consumers.sessions]);
  }

  get #isUnused(): boolean {
    if (this.hasClients || this.isRestoring) return false;
    // With more groups, a move may be under way.
    return this.#groups.groups.size === 1 && this.first.consumers.sessions.size === 0;
  }

  #sweep(): void {
    this.now_ms = this.#options.clock.monotonic_ms();
    this.#quietSweeps = this.#isUnused ? this.#quietSweeps + 1 : 0;
    if (this.#quietSweeps > QUIET_SWEEPS_MIN && this.#quietSweeps % QUIET_SWEEP_EVERY !== 0) return;
    for (const { routes } of this.#all) routes.rotate();
    if (this.isRestoring)
      for (const each of [...this.#sessions.values(), ...this.#consumers]) each.terminate(restoring(this.isStandby));
    for (const [name, database] of this.#groups.databases) {
      for (const [key, pool] of database.pools) {
        pool.sweep();
        if (!pool.isUnused) continue;
        database.forgetPool(key);
        if (!this.#groups.pools.some(({ user }) => user === pool.user)) this.#users.delete(pool.user);
      }
      if (database.pools.size === 0) this.#groups.databases.delete(name);
    }
    for (const group of this.#all) group.sweep();
    // The primary's gateway looks after roles and subscriptions for the clients of all nodes.
    if (this.first.routes.primary === this.#options.router.view().self) this.#quietSweeps = 0;
  }
}
