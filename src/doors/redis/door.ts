/**
 * The Redis door of a node: its ports, everything from socket bytes to `router.submit` and back.
 */

import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import type { DatabaseReport } from '../../base/database-report.ts';
import { Lobby } from '../../base/lobby.ts';
import type { Metrics } from '../../base/metrics.ts';
import type { NodePorts } from '../../base/ports.ts';
import { Prng } from '../../base/prng.ts';
import { Repeater } from '../../base/repeater.ts';
import type { AccessControl } from '../../cluster/access/access-control.ts';
import { BACKUP_SECTION, isRestoring, restoringText } from '../../cluster/backup/records.ts';
import type { Catalog } from '../../cluster/catalog/catalog.ts';
import { CALL_BYTES_MAX } from '../../cluster/transport/calls.ts';
import type { Rpc } from '../../cluster/transport/rpc.ts';
import type { Router } from '../../cluster/view.ts';
import type { Door, DoorState } from '../common/door.ts';
import type { DoorActivity, DoorTraffic, LaneClient, RequestCost } from '../common/door-activity.ts';
import { DoorPorts, type ListenOptions, turnAway } from '../common/door-ports.ts';
import { FlushQueue } from '../common/flush-queue.ts';
import { HotKeys } from '../common/hot-keys.ts';
import { localUserOf } from '../common/local-socket.ts';
import { PhaseWatch } from '../common/phase-watch.ts';
import { Acl } from './acl/acl.ts';
import { AclLog } from './acl/acl-log.ts';
import { commandsByName } from './acl/command-access.ts';
import { RedisBackground } from './background.ts';
import { Blocking } from './blocking/blocking.ts';
import { commandSpecs } from './commands/all.ts';
import { performForSibling } from './commands/client.ts';
import { serveHotKeys } from './commands/server-hotkeys.ts';
import { Connection, type ConnectionContext } from './connection/connection.ts';
import { ReadRun } from './connection/read-run.ts';
import { Evictor } from './eviction/evictor.ts';
import { DATABASES_SECTION, DatabaseMap } from './execution/database-map.ts';
import { Executor } from './execution/executor.ts';
import { ScanShares } from './execution/scan-shares.ts';
import { Topology } from './execution/topology.ts';
import { RunServer } from './forwarding/run-server.ts';
import { Tracking } from './notifications/tracking.ts';
import { ErrorText } from './protocol/errors.ts';
import { OutputAssembler } from './protocol/output.ts';
import { ReplyWriter } from './protocol/reply-writer.ts';
import { Request } from './protocol/request.ts';
import { TurnBudget } from './protocol/turn-budget.ts';
import { PubSub } from './pubsub/pubsub.ts';
import { KeyLoader } from './restore/key-loader.ts';
import { Scripts } from './scripting/scripts.ts';
import { AggregateCursors } from './search/cluster/aggregate-cursors.ts';
import { INDEX_JOB } from './search/cluster/index-sweeps.ts';
import { INDEXES_SECTION, SearchIndexes } from './search/cluster/search-indexes.ts';
import { SentinelPort } from './sentinel/sentinel-port.ts';
import { ClientRegistry } from './server/client-registry.ts';
import { ClusterSettings, SETTINGS_SECTION } from './server/cluster-settings.ts';
import { Configuration } from './server/configuration.ts';
import type { ClientConnection, DoorServices, PortKind } from './server/connection-view.ts';
import { databaseReports } from './server/database-reports.ts';
import { SiblingClients } from './server/sibling-clients.ts';
import { StartUp } from './start-up.ts';
import { registerRedisMetrics } from './stats/metrics.ts';
import { DoorStatistics } from './stats/statistics.ts';
import { CommandTable } from './table/command-table.ts';

export interface RedisDoorOptions extends ListenOptions {
  readonly router: Router;
  readonly rpc: Rpc;
  readonly access: AccessControl;
  /** For the scripts and functions that all nodes know. */
  readonly catalog: Catalog;
  /** Resolves with true when this node knows the users as they are now; with false when it has to be asked again. */
  readonly catchUp: () => Promise<boolean>;
  /** Redis Cluster port; 0 takes any free one, undefined leaves it closed. */
  readonly clusterPort: number | undefined;
  /** Single-endpoint port; 0 takes any free one, undefined leaves it closed. */
  readonly singlePort: number | undefined;
  /** Sentinel port, as the others, and the names that its master has. */
  readonly sentinel?: { readonly port: number; readonly names: readonly string[] } | undefined;
  /** How long a command waits for a leader before it is answered with CLUSTERDOWN. Default 5,000 ms. */
  readonly deadline_ms?: number;
  /** Settings by their Redis names, as CONFIG SET takes them. */
  readonly configuration?: Readonly<Record<string, string>>;
  /** The longest reply to a command that another node has forwarded. Default: what fits into a frame. */
  readonly forwardedReplyBytes_max?: number;
  /** Draws of RANDOMKEY. */
  readonly seed?: number;
}

/** What is put before a reply on its way to another node. */
const REPLY_HEADER_BYTES_MAX = 64;
export const DEADLINE_MS_DEFAULT = 5_000;
const IDLE_CHECK_MS = 1_000;
/** Who has not logged in by then takes a place for nothing. */
const LOGIN_PATIENCE_MS = 60_000;
/** They change nothing, and lack the flag `readonly` since they read no key. */
const OBSERVING_COMMANDS =
  /^(ping|echo|time|info|role|lastsave|command(\|.+)?|pubsub\|.+|acl\|(whoami|cat|users|list|getuser)|client\|(list|info)|config\|get|slowlog\|(get|len)|memory\|stats|function\|list|cluster\|(info|nodes|slots|shards|keyslot|myid))$/;

function randomHex(digits: number): string {
  return randomBytes(Math.ceil(digits / 2))
    .toString('hex')
    .slice(0, digits);
}

export class RedisDoor implements Door {
  readonly name = 'redis';
  readonly statistics = new DoorStatistics();
  readonly clients: ClientRegistry<ClientConnection>;
  readonly loader: KeyLoader;
  readonly #options: RedisDoorOptions;
  readonly #services: DoorServices;
  readonly #host: ConnectionContext;
  readonly #background: RedisBackground;
  readonly #evictor: Evictor;
  readonly #sentinel: SentinelPort;
  readonly #startUp: StartUp;
  readonly #opened = new Set<PortKind>();
  readonly #connections = new Set<Connection>();
  readonly #ports: DoorPorts;
  readonly #idleCheck: Repeater;
  #unwatch: () => void = () => undefined;

  constructor(options: RedisDoorOptions) {
    const { router, clock, logger } = options;
    this.#options = options;
    // Half open: a client that sends commands and then closes its side still gets the replies.
    this.#ports = new DoorPorts(options, { allowHalfOpen: true });
    const configuration = new Configuration(options.configuration);
    const table = new CommandTable<ClientConnection>(commandSpecs);
    const topology = new Topology(router);
    const deadline_ms = options.deadline_ms ?? DEADLINE_MS_DEFAULT;
    const { statistics } = this;
    const prng = new Prng(options.seed ?? Math.floor(clock.wall_ms()));
    const turn = new TurnBudget(clock);
    const acl = new Acl<ClientConnection>(options.access, table, new AclLog(clock, configuration), router);
    const scripts = new Scripts({
      catalog: options.catalog,
      table,
      logger,
      clock,
      door: () => this.#services,
      announceWork: () => router.announceWork?.(),
      runTime_ms: () => configuration.scriptTime_ms,
      denied: (username, { reason, object }) => acl.log.add({ reason, object, context: 'lua', username, client: '' }),
      permissionsOf: (user) => acl.permissionsOf(user),
    });
    const life = randomBytes(8).toString('hex');
    const pubsub = new PubSub(router, clock, life);
    const phase = new PhaseWatch(options.catalog);
    const databases = new DatabaseMap(options.catalog);
    const executor = new Executor({
      phase,
      router,
      clock,
      deadline_ms,
      topology,
      statistics,
      logger,
      forwardedReplyBytes_max: options.forwardedReplyBytes_max ?? CALL_BYTES_MAX - REPLY_HEADER_BYTES_MAX,
      turn,
      configuration,
      prng: prng.fork(),
      table,
      scripts,
      pubsub,
      databases,
      sightOf: (user) => acl.sightOf(user),
      indexes: new SearchIndexes(options.catalog, topology, databases, (user) => acl.permissionsOf(user)),
      blocking: new Blocking(router, topology, life),
    });
    new RunServer(executor, table).start();
    this.loader = new KeyLoader(executor);
    options.catalog.watch(BACKUP_SECTION, () => this.#admitAll());
    this.clients = new ClientRegistry<ClientConnection>(clock, () => options.router.view());
    const { clients } = this;
    options.catalog.lease.watch(() => {
      for (const connection of this.#connections) connection.leaseChanged();
    });
    phase.watch((isDemoted) => this.#phaseChanged(isDemoted));
    this.#services = {
      phase,
      router,
      lease: options.catalog.lease,
      clock,
      logger,
      prng,
      configuration,
      clusterSettings: new ClusterSettings({
        catalog: options.catalog,
        router,
        phase,
        configuration,
        onChange: () => executor.settingsChanged(),
      }),
      rpc: options.rpc,
      clients,
      siblings: new SiblingClients(router, options.rpc, deadline_ms, (request) =>
        performForSibling(this.#services, request),
      ),
      statistics,
      acl,
      scripts,
      tracking: new Tracking(pubsub, clients, configuration, { rpc: options.rpc, clock, router }),
      monitors: new Set(),
      pubsub,
      table,
      topology,
      scanShares: new ScanShares(router, topology, clock),
      cursors: new AggregateCursors({ router, rpc: options.rpc, clock, indexes: executor.indexes, randomHex }),
      executor,
      deadline_ms,
      randomHex,
      startedWall_ms: clock.wall_ms(),
      ports: () => ({ cluster: this.clusterPort, single: this.singlePort }),
    };
    serveHotKeys(this.#services);
    this.#ports.memory.watch(() => this.#connections);
    const flushes = new FlushQueue(clock);
    const hotKeys = new HotKeys(clock);
    const output = new OutputAssembler();
    this.#host = {
      door: this.#services,
      lobby: new Lobby(),
      hotKeys,
      memory: this.#ports.memory,
      output,
      reads: new ReadRun(this.#services, output, hotKeys),
      writer: new ReplyWriter(),
      turn,
      flushLater: (connection) => flushes.add(connection),
      awaitLogin: () => this.#idleCheck.wake(),
      closed: (connection) => this.#closed(connection),
    };
    this.#sentinel = new SentinelPort(this.#services, this.#ports.memory, options.sentinel?.names ?? []);
    this.#background = new RedisBackground(this.#services);
    options.catalog.watch(INDEXES_SECTION, () => this.#background.wake({ name: INDEX_JOB }, 0));
    this.#evictor = new Evictor(this.#services, () => phase.isReadOnly || isRestoring(options.catalog));
    this.#idleCheck = new Repeater(clock, IDLE_CHECK_MS, () => this.#closeIdle());
    configuration.onChange = () => {
      this.#background.wake();
      this.#evictor.wake();
      this.#idleCheck.wake();
    };
    executor.databases.onSwap = () => {
      executor.settingsChanged();
      // Not while the catalog is being applied: blocked clients run commands.
      clock.endOfTurn(() => this.#databasesSwapped());
    };
    this.#startUp = new StartUp({
      clock,
      topology,
      catchUp: () => this.#catchUp(),
      patience_ms: deadline_ms,
      opened: (kind) => this.#open(kind),
    });
  }

  /** The port that is open, also when any free one was asked for; 0 when closed. */
  get clusterPort(): number {
    return this.ports.redis ?? 0;
  }

  get singlePort(): number {
    return this.ports.redisSingle ?? 0;
  }

  get ports(): Partial<NodePorts> {
    return this.#ports.open;
  }

  get state(): DoorState {
    return this.#ports.state(this.#opened.has('cluster') && this.#opened.has('single'));
  }

  registerMetrics(metrics: Metrics): void {
    registerRedisMetrics(metrics, this);
  }

  traffic(): DoorTraffic {
    const { commandsProcessed: requests, monitor } = this.statistics;
    return { requests, connections: this.#connections.size, monitor };
  }

  activity(): DoorActivity {
    const clients = [...this.#connections].map((connection) => {
      const { remoteHost: address, libraryName, libraryVersion, user, commandCount: requests } = connection;
      return { connection, address, library: `${libraryName} ${libraryVersion}`.trim(), user, requests };
    });
    return { clients, slow: this.#services.executor.slowLog.recent(), hotKeys: this.#host.hotKeys.top() };
  }

  databases(): DatabaseReport[] {
    return databaseReports(this.#services);
  }

  get settings(): Pick<ClusterSettings, 'stored' | 'reset'> {
    return this.#services.clusterSettings;
  }

  clientsOfLanes(lanes: ReadonlySet<number>): LaneClient[] {
    return [...this.#connections].flatMap(({ order, remote, created_ms }) =>
      order.laneIds
        .filter((lane) => lanes.has(lane))
        .map((lane) => ({ lane, client: remote, connectedAt_ms: created_ms })),
    );
  }

  costs(): RequestCost[] {
    return [...commandsByName(this.#services.table.all())].flatMap(([name, { times }]) =>
      times ? { text: name.toUpperCase().replace('|', ' '), calls: times.count, total_ms: times.sum_us / 1_000 } : [],
    );
  }

  connect(socket: Socket): void {
    const connection = this.#accept('single', socket);
    const user = localUserOf(socket);
    // It would become the default user when the port opens.
    if (connection?.isLoading) connection.destroy();
    else if (user) connection?.becomeUser(user);
  }

  /** Whether a command is known to change nothing. */
  onlyReads(words: readonly Uint8Array[]): boolean {
    const command = this.#services.table.resolve(Request.from(words));
    return command === undefined || command.isReadOnly || OBSERVING_COMMANDS.test(command.fullName);
  }

  async start(): Promise<void> {
    const { clusterPort, singlePort, sentinel } = this.#options;
    if (clusterPort !== undefined)
      await this.#ports.listen('redis', clusterPort, (socket) => this.#accept('cluster', socket), this.#isFull);
    if (singlePort !== undefined)
      await this.#ports.listen('redisSingle', singlePort, (socket) => this.#accept('single', socket), this.#isFull);
    if (sentinel !== undefined)
      await this.#ports.listen(
        'sentinel',
        sentinel.port,
        (socket) => this.#acceptAtSentinel(socket),
        this.#sentinel.isFull,
      );
    this.#unwatch = this.#options.access.watch(() => {
      this.#sentinel.accessChanged();
      for (const connection of this.#connections) connection.accessChanged();
    });
    void this.#startUp.run().then(() => this.#evictor.start());
    this.#background.start();
    this.#services.pubsub.start();
    this.#services.executor.peerClocks.start();
    this.#services.executor.blocking.start(this.#options.clock);
  }

  /** Until then clients are told that the node is starting. Ends with the door, too. */
  whenServing(): Promise<void> {
    return this.#startUp.whenDone;
  }

  async #catchUp(): Promise<boolean> {
    const { catalog, catchUp } = this.#options;
    const sections = [DATABASES_SECTION, SETTINGS_SECTION, INDEXES_SECTION].map((name) => catalog.catchUp(name));
    return (await Promise.all([catchUp(), ...sections])).every(Boolean);
  }

  #phaseChanged(isDemoted: boolean): void {
    this.#services.executor.forgetKeys();
    this.#admitAll();
    // Not while the catalog is being applied: a client that is unblocked runs its next commands.
    this.#options.clock.endOfTurn(() => {
      for (const connection of this.#connections) connection.phaseChanged(isDemoted);
    });
  }

  #databasesSwapped(): void {
    this.#services.tracking.invalidateAll();
    for (const connection of this.#connections) connection.databasesSwapped();
  }

  #open(kind: PortKind): void {
    this.#opened.add(kind);
    this.#admitAll();
  }

  #admitAll(): void {
    for (const connection of this.#connections) this.#admit(connection);
  }

  /** Lets a connection in once its port is open, and not while the cluster is being restored. */
  #admit(connection: Connection): void {
    const { catalog } = this.#options;
    connection.restoringText = isRestoring(catalog) ? restoringText(catalog) : '';
    if (connection.restoringText !== '') {
      if (!connection.isLoading) connection.destroy();
    } else if (connection.isLoading && this.#opened.has(connection.kind)) connection.portOpened();
  }

  /** Takes no new connections, answers what was asked, then closes; gives up after `patience_ms`. */
  async drain(patience_ms = 5_000): Promise<void> {
    this.#background.stop();
    this.#sentinel.stop();
    for (const connection of this.#connections) connection.closeAfterReplies();
    await this.#ports.drain(patience_ms, () => this.#connections.size === 0);
  }

  /** Closes everything at once. */
  async stop(): Promise<void> {
    this.#startUp.stop();
    this.#services.pubsub.stop();
    this.#services.executor.peerClocks.stop();
    this.#services.cursors.stop();
    this.#services.executor.blocking.stop();
    this.#background.stop();
    this.#evictor.stop();
    this.#sentinel.stop();
    this.#idleCheck.stop();
    this.#unwatch();
    for (const connection of this.#connections) connection.destroy();
    await this.#ports.close();
  }

  readonly #isFull = (): boolean => this.#connections.size >= this.#services.configuration.clients_max;

  #accept(kind: PortKind, socket: Socket): Connection | undefined {
    this.statistics.connectionsReceived += 1;
    if ((this.#isFull() || this.#ports.isOutOfFiles) && !this.#host.lobby.makeRoomFor(socket.remoteAddress ?? '')) {
      this.statistics.connectionsRejected += 1;
      turnAway(socket, `-${ErrorText.maxClients}\r\n`);
      return undefined;
    }
    const connection = new Connection(this.#host, socket, kind, this.#services.clock.wall_ms());
    this.#admit(connection);
    this.#connections.add(connection);
    this.clients.add(connection);
    this.#idleCheck.wake();
    return connection;
  }

  /** A node that is starting knows neither users nor leaders. The end of the connection sends the client to the next sentinel. */
  #acceptAtSentinel(socket: Socket): void {
    if (this.#opened.has('single')) this.#sentinel.accept(socket, this.#ports.isOutOfFiles);
    else socket.destroy();
  }

  #closed(connection: Connection): void {
    this.#connections.delete(connection);
    this.clients.remove(connection);
  }

  /** True while a connection may yet be closed for its silence. */
  #closeIdle(): boolean {
    const monotonic_ms = this.#services.clock.monotonic_ms();
    for (const connection of this.#connections) {
      if (monotonic_ms - connection.loginExpectedSince_ms > LOGIN_PATIENCE_MS) connection.destroy();
    }
    const limit_ms = this.#services.configuration.idleTimeout_ms;
    if (limit_ms === 0) return this.#host.lobby.size > 0;
    const now_ms = this.#services.clock.wall_ms();
    for (const connection of this.#connections) {
      if (this.#services.monitors.has(connection) || connection.waitsForMemory) continue;
      if (connection.isIdle && now_ms - connection.lastActive_ms > limit_ms) connection.destroy();
    }
    return this.#connections.size > 0;
  }
}
