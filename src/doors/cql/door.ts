/**
 * The Cassandra door of a node: one port, everything from socket bytes to statements and back.
 */

import type { Socket } from 'node:net';
import type { Timer } from '../../base/clock.ts';
import { Lobby } from '../../base/lobby.ts';
import type { Metrics } from '../../base/metrics.ts';
import type { NodePorts } from '../../base/ports.ts';
import type { AccessControl } from '../../cluster/access/access-control.ts';
import { type Lease, NO_LEASE_TEXT } from '../../cluster/catalog/catalog-lease.ts';
import type { Router } from '../../cluster/view.ts';
import type { Door, DoorState } from '../common/door.ts';
import type { DoorActivity, DoorTraffic, RequestCost } from '../common/door-activity.ts';
import { DoorPorts, type ListenOptions, turnAway } from '../common/door-ports.ts';
import { FlushQueue } from '../common/flush-queue.ts';
import type { HotKeys } from '../common/hot-keys.ts';
import { RequestMonitor } from '../common/request-monitor.ts';
import { SlowStatements } from '../common/slow-statements.ts';
import { CqlError, ErrorCode } from './errors.ts';
import { registerCqlMetrics } from './metrics.ts';
import { sandbox } from './planning/routines/sandbox.ts';
import { ByteWriter } from './protocol/byte-writer.ts';
import { VERSION_MAX, writeFrame } from './protocol/frames.ts';
import { Opcode } from './protocol/messages.ts';
import type { SchemaRegistry } from './schema/schema-registry.ts';
import type { ClientView, PreparedView } from './schema/system/context.ts';
import { Connection } from './session/connection.ts';
import type { ConnectionContext, DoorStatistics } from './session/connection-context.ts';
import type { StatementEngine } from './session/engine.ts';
import { NodeEvents, type NodeSource } from './session/node-events.ts';
import { writeError } from './session/responses.ts';
import { StatementCosts } from './session/statement-costs.ts';
import { PreparedStatements } from './session/statements.ts';

export interface CqlDoorOptions extends ListenOptions {
  readonly router: Router;
  /** The nodes as drivers are told of them; as `router` has them when left out. */
  readonly nodes?: NodeSource;
  readonly access: AccessControl;
  readonly lease: Lease;
  readonly schema: SchemaRegistry;
  readonly engine: StatementEngine;
  readonly rows: { readonly supersededWrites: number; readonly hotPartitions: HotKeys };
  /** What goes on without clients, as long as the door is open. */
  readonly background: { start(): void; stop(): void };
  /** Whether this node has learned what schema and users were when it was asked; false when nobody could say. */
  readonly catchUp: () => Promise<boolean>;
  /** 0 takes any free one. */
  readonly port: number;
  readonly clients_max: number;
  /** Statements that take so long are logged; none when it is 0 or left out. */
  readonly slowQuery_ms?: number | undefined;
}

const SUPPORTED = {
  CQL_VERSION: ['3.4.6'],
  COMPRESSION: ['lz4', 'snappy'],
  PROTOCOL_VERSIONS: ['3/v3', '4/v4', '5/v5'],
};
/** A connection that nobody uses takes a place; drivers start up within milliseconds, log-ins may be slowed down. */
const START_UP_PATIENCE_MS = 30_000;
const START_UP_CHECK_MS = 1_000;
const CATCH_UP_RETRY_MS = 20;

export class CqlDoor implements Door {
  readonly name = 'cql';
  readonly statistics: DoorStatistics = {
    monitor: new RequestMonitor(),
    connectionsReceived: 0,
    connectionsRejected: 0,
    requests: 0,
    prepared: 0,
    errors: 0,
    unknownOutcomes: 0,
    bytesIn: 0,
    bytesOut: 0,
  };
  /** Why every request is refused while data is being restored or copied; empty at other times. */
  restoringText = '';
  /** The node is being removed, and waits for its drivers to leave. */
  isDeparting = false;
  readonly #options: CqlDoorOptions;
  readonly #context: ConnectionContext<Connection>;
  readonly #connections = new Set<Connection>();
  readonly #events: NodeEvents;
  readonly #ports: DoorPorts;
  #unwatch: (() => void)[] = [];
  #startUps: Timer | undefined;
  #stopped = false;
  #isCurrent = false;
  #becomeCurrent: () => void = () => undefined;
  readonly #current = new Promise<void>((resolve) => {
    this.#becomeCurrent = resolve;
  });

  constructor(options: CqlDoorOptions) {
    this.#options = options;
    this.#ports = new DoorPorts(options);
    const { clock, access, engine, router } = options;
    this.#ports.memory.watch(() => this.#connections);
    const flushes = new FlushQueue(clock);
    this.#context = {
      clock,
      access,
      engine,
      statements: new PreparedStatements(engine),
      statistics: this.statistics,
      slowQueries: new SlowStatements('CQL', options, options.slowQuery_ms),
      costs: new StatementCosts(),
      lobby: new Lobby(),
      memory: this.#ports.memory,
      supported: SUPPORTED,
      whyClosed: () => {
        if (this.restoringText !== '') return this.restoringText;
        if (!this.#isCurrent) return 'The node is starting';
        return options.lease.state === 'lost' ? NO_LEASE_TEXT : '';
      },
      isHeld: () => this.#isCurrent && options.lease.state === 'renewing',
      inBatch: (work) => router.inBatch(work),
      flushLater: (connection) => flushes.add(connection),
      closed: (connection) => this.#connections.delete(connection),
    };
    this.#events = new NodeEvents(options.nodes ?? router, () => this.#connections);
  }

  /** The port that is open; 0 when closed. */
  get port(): number {
    return this.ports.cql ?? 0;
  }

  /** For tables of the system. */
  prepared(): Iterable<PreparedView> {
    return this.#context.statements.prepared();
  }

  /** For tables of the system. */
  *clients(): Iterable<ClientView> {
    for (const { view } of this.#connections) yield view;
  }

  get connections(): number {
    return this.#connections.size;
  }

  get supersededWrites(): number {
    return this.#options.rows.supersededWrites;
  }

  get ports(): Partial<NodePorts> {
    return this.#ports.open;
  }

  get state(): DoorState {
    return this.#ports.state(this.#isCurrent);
  }

  registerMetrics(metrics: Metrics): void {
    registerCqlMetrics(metrics, this);
  }

  traffic(): DoorTraffic {
    const { requests, monitor } = this.statistics;
    return { requests, connections: this.#connections.size, monitor };
  }

  activity(): DoorActivity {
    const clients = [...this.#connections].map((connection) => {
      const { remote: address, driver, driverVersion, user, requestCount: requests } = connection;
      return { connection, address, library: `${driver} ${driverVersion}`.trim(), user, requests };
    });
    return { clients, slow: this.#context.slowQueries.recent, hotKeys: this.#options.rows.hotPartitions.top() };
  }

  costs(): RequestCost[] {
    return this.#context.costs.all();
  }

  connect(socket: Socket): void {
    this.#accept(socket);
  }

  readonly #announceWork = (): void => this.#options.router.announceWork?.();

  async start(): Promise<void> {
    const { port, schema, clock, router } = this.#options;
    await this.#ports.listen('cql', port, (socket) => this.#accept(socket), this.#isFull);
    this.#unwatch = [
      schema.watch((change) => {
        for (const connection of this.#connections) {
          if (connection.isRegistered('SCHEMA_CHANGE')) connection.sendSchemaChange(change);
        }
      }),
      schema.follow(),
      this.#options.lease.watch(() => {
        for (const connection of this.#connections) connection.goOn();
      }),
      this.#options.access.watch(() => {
        for (const connection of this.#connections) connection.accessChanged();
      }),
    ];
    this.#events.start(clock);
    router.watchTablets({ viewChanged: () => this.#events.lookSoon(), written: () => undefined });
    sandbox.onWork.add(this.#announceWork);
    this.#options.background.start();
    void this.#catchUp();
  }

  /** Until then a node that was away knows an old schema, or none, and connections are refused. Ends with the door, too. */
  whenServing(): Promise<void> {
    return this.#current;
  }

  async #catchUp(): Promise<void> {
    const { catchUp, clock } = this.#options;
    while (!this.#stopped && !(await catchUp())) {
      await new Promise<void>((resolve) => {
        clock.after(CATCH_UP_RETRY_MS, resolve);
      });
    }
    this.#isCurrent = true;
    this.#becomeCurrent();
  }

  async drain(patience_ms: number): Promise<void> {
    const isEmpty = (): boolean => this.#connections.size === 0;
    const { nodes, self } = (this.#options.nodes ?? this.#options.router).view();
    this.isDeparting = nodes.some(({ id, leaving }) => id === self && leaving);
    if (this.isDeparting) {
      // Only a driver can close its connection with no request on the way.
      this.#events.tellDeparture();
      await this.#ports.drain(patience_ms, isEmpty);
    }
    for (const connection of this.#connections) connection.closeAfterReplies();
    await this.#ports.drain(patience_ms, isEmpty);
  }

  async stop(): Promise<void> {
    sandbox.onWork.delete(this.#announceWork);
    this.#options.background.stop();
    this.#events.stop();
    this.#startUps?.cancel();
    this.#stopped = true;
    for (const end of this.#unwatch.splice(0)) end();
    for (const connection of this.#connections) connection.destroy();
    await this.#ports.close();
  }

  readonly #isFull = (): boolean => this.#connections.size >= this.#options.clients_max;

  #accept(socket: Socket): void {
    this.statistics.connectionsReceived += 1;
    if ((this.#isFull() || this.#ports.isOutOfFiles) && !this.#context.lobby.makeRoomFor(socket.remoteAddress ?? '')) {
      this.statistics.connectionsRejected += 1;
      turnAway(socket, tooManyClients());
      return;
    }
    this.#connections.add(new Connection(this.#context, socket));
    if (!this.#stopped) this.#startUps ??= this.#options.clock.every(START_UP_CHECK_MS, () => this.#checkStartUps());
  }

  #checkStartUps(): void {
    const starting = [...this.#connections].filter((connection) => connection.closeUnlessStarted(START_UP_PATIENCE_MS));
    if (starting.length > 0) return;
    this.#startUps?.cancel();
    this.#startUps = undefined;
  }
}

function tooManyClients(): Buffer {
  const writer = new ByteWriter();
  const error = new CqlError(ErrorCode.overloaded, 'The limit of connections to this node is reached');
  const options = { version: VERSION_MAX, stream: 0, opcode: Opcode.error, flags: 0, compression: null };
  writeFrame(writer, options, (body) => writeError(body, error, VERSION_MAX));
  return writer.take();
}
