/**
 * The group of PostgreSQL servers as this node takes part in it. It puts together the node's own server (local-member.ts),
 * the metadata leader's duties (group-director.ts) and operators' requests (group-operations.ts), and gives the gateway a
 * picture of all servers and connections to them.
 *
 * Life: the constructor registers what other nodes may ask; `start` when the node belongs to a cluster;
 * `operations.handOver` before a stop in order; `stop`.
 */
import { connect as connectSocket } from 'node:net';
import { type Duplex, PassThrough } from 'node:stream';
import type { Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { CatalogRefusal } from '../../cluster/catalog/catalog.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { LocalServer } from '../server/local-server.ts';
import { ConnectionStream, join } from './connection-stream.ts';
import { GatewayTunnels } from './gateway-tunnels.ts';
import type { GroupAnswer, GroupCall } from './group-calls.ts';
import { GroupDirector } from './group-director.ts';
import { GroupLink, type GroupOptions } from './group-link.ts';
import { GroupOperations } from './group-operations.ts';
import { type GroupPicture, pictureOf } from './group-picture.ts';
import { GROUP_KEY, GROUP_SECTION, type GroupRecord, readGroup } from './group-record.ts';
import { changeGroup, type GroupRequest } from './group-rules.ts';
import { answerOf, LocalMember, type LocalOptions } from './local-member.ts';
import { type SlotPicture, slotsOf } from './slot-rules.ts';
import { whenPrimary } from './standby-socket.ts';

/** A part of the gateway of this node: see `GatewayControl` in doors/postgres/servers.ts. */
export interface Quiesce {
  quiesce(patience_ms: number): Promise<number>;
}

const TICK_MS = 25;
const QUIESCE_MS = 5_000;
const TUNNEL = 'postgres';
/** For standbys: leads on only to a server that is no standby itself. */
const STANDBY_TUNNEL = 'postgres-standby';

export class PostgresGroup {
  readonly operations: GroupOperations;
  readonly #options: GroupOptions;
  readonly #link: GroupLink;
  readonly #director: GroupDirector;
  readonly #listeners = new Set<() => void>();
  readonly #tunnels = new GatewayTunnels();
  #timer: Timer | undefined;
  #local: LocalOptions | null = null;
  #member: LocalMember | null = null;
  #gateway: Quiesce | null = null;
  #picture: GroupPicture | null = null;
  #unwatch: () => void = () => undefined;

  constructor(options: GroupOptions) {
    const { cluster } = options;
    this.#options = options;
    this.#link = new GroupLink(options, (from, call) => this.#answer(from, call));
    this.operations = new GroupOperations(this.#link, () => this.view());
    this.#director = new GroupDirector(this.#link, this.operations, options.mayVote);
    cluster.catalog.serve(GROUP_SECTION, (request, records) => {
      const before = readGroup(records);
      const after = changeGroup(before, request as GroupRequest, records.now_ms);
      if (typeof after === 'string') throw new CatalogRefusal(after);
      if (after !== before) records.put(GROUP_KEY, after);
      return null;
    });
    cluster.serveTunnel(TUNNEL, (from) => {
      const server = this.#local?.server;
      if (server === undefined) return 'no PostgreSQL runs on this node';
      if (!takesClients(server)) return 'the PostgreSQL server of this node is not ready';
      return (connection) => {
        const stream = new ConnectionStream(connection);
        this.#tunnels.add(from, stream);
        join(stream, connectSocket(server.socketPath));
      };
    });
    cluster.serveTunnel(STANDBY_TUNNEL, (from) => {
      const server = this.#local?.server;
      const member = this.#member;
      if (server === undefined || member === null) return 'no PostgreSQL runs on this node';
      return (connection) => {
        const stream = new ConnectionStream(connection);
        whenPrimary(stream, server, () => member.streams.join(from, stream, connectSocket(server.socketPath)));
      };
    });
  }

  /** The gateway of this node, which holds its clients back when the primary changes. */
  set gateway(gateway: Quiesce) {
    this.#gateway = gateway;
  }

  get record(): GroupRecord | null {
    return this.#link.record;
  }

  /** The node belongs to a cluster. `local`: null where the door is closed; the node then only helps to decide. */
  async start(local: LocalOptions | null): Promise<void> {
    const { cluster, clock } = this.#options;
    this.#local = local;
    this.#link.hasOwnServer = local !== null;
    if (local !== null) {
      const parts = {
        ...this.#options,
        link: this.#link,
        view: () => this.view(),
        connect: (node: NodeId) => this.connect(node),
        connectAsStandby: (node: NodeId) => this.#openTunnel(node, STANDBY_TUNNEL),
        quiesce: (record: GroupRecord) => this.#quiesceAll(record),
      };
      this.#member = await LocalMember.start(parts, local);
    }
    this.#unwatch = cluster.catalog.watch(GROUP_SECTION, () => this.#changed());
    this.#timer = clock.every(TICK_MS, () => this.#tick());
    this.#changed();
  }

  async stop(): Promise<void> {
    this.#unwatch();
    this.#timer?.cancel();
    await this.#member?.stop();
  }

  /** Cheap: it is asked before every transaction. */
  view(): GroupPicture {
    const picture = this.#picture ?? this.#repaint();
    // A lease ends without a word.
    if (picture.primary === 0 || picture.primary !== this.#link.self || this.#mayServe()) return picture;
    return this.#repaint();
  }

  /** Why every write hangs though the group serves; empty when none does. */
  get stall(): string {
    const { availability, primary } = this.view();
    const report = availability === 'serving' ? this.#link.reports.get(primary) : undefined;
    return report?.isStalled === true
      ? 'the PostgreSQL server of the primary makes no progress'
      : (report?.stall ?? '');
  }

  /** The logical replication slots, as the servers have reported them. */
  get slots(): SlotPicture[] {
    const { record } = this;
    return record === null ? [] : slotsOf(record, (node) => this.#link.reportOf(node));
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  connect(node: NodeId): Duplex {
    const local = this.#local;
    if (node === this.#link.self && local !== null) {
      return takesClients(local.server) ? connectSocket(local.server.socketPath) : closedStream();
    }
    return this.#openTunnel(node, TUNNEL);
  }

  #openTunnel(node: NodeId, name: string): Duplex {
    return new ConnectionStream(this.#link.cluster.openTunnel(node, name));
  }

  async #answer(from: NodeId, call: GroupCall): Promise<GroupAnswer> {
    if (call.type === 'report') {
      this.#link.reports.set(from, call.report);
      return {};
    }
    if (call.type === 'quiesce') return { running: await this.#quiesce(call.epoch, call.patience_ms) };
    if (this.#member !== null) return this.#member.answer(call);
    // A node without a server leads nobody to one.
    if (call.type === 'demand') return { yes: this.#link.hasOwnServer === false };
    if (call.type === 'reinit') return answerOf('no PostgreSQL runs on the node');
    if (call.type !== 'prepare' || !('version' in call)) return {};
    return answerOf((await this.#local?.server.upgradeObstacle(call.version)) ?? '');
  }

  async #quiesce(epoch: number, patience_ms: number): Promise<number> {
    // This node has to know before its gateway can hold anybody back.
    await this.#link.until(patience_ms, (record) => record.epoch > epoch || record.phase === 'switching');
    this.#repaint();
    return (await this.#gateway?.quiesce(patience_ms)) ?? 0;
  }

  /** Resolves when no gateway has a transaction on the primary any more, or when that was waited for long enough. */
  async #quiesceAll({ epoch }: GroupRecord): Promise<void> {
    const others = this.#link.gatewayNodes().filter((node) => node !== this.#link.self && this.#link.isAlive(node));
    const counts = await Promise.all([
      this.#quiesce(epoch, QUIESCE_MS),
      ...others.map(
        (node) =>
          new Promise<number>((resolve) => {
            const timer = this.#link.clock.after(QUIESCE_MS + 500, () => resolve(0));
            this.#link.calls.ask(node, { type: 'quiesce', epoch, patience_ms: QUIESCE_MS }, (answer) => {
              timer.cancel();
              resolve(answer?.running ?? 0);
            });
          }),
      ),
    ]);
    const running = counts.reduce((sum, count) => sum + count, 0);
    if (running > 0)
      this.#link.log.warn({ running }, 'transactions did not end in time and are ended by the switchover');
  }

  #tick(): void {
    if (this.#options.cluster.leadsMetadata) this.#director.direct(this.record);
    this.#tunnels.endThoseOfDeadNodes((node) => this.#link.isAlive(node));
    this.#repaint();
  }

  #changed(): void {
    this.#member?.recordChanged();
    this.#repaint();
  }

  #repaint(): GroupPicture {
    const before = this.#picture;
    const after = this.#paint();
    if (before !== null && before.text === after.text) return before;
    this.#picture = after;
    if (before?.essence !== after.essence) for (const listener of this.#listeners) listener();
    return after;
  }

  #mayServe(): boolean {
    const record = this.#link.record;
    if (record === null || record.primary !== this.#link.self) return true;
    return this.#member?.mayServe(record) === true;
  }

  #paint(): GroupPicture {
    const { cluster } = this.#link;
    const { nodes } = cluster.view();
    const record = this.#link.record;
    const zoneOf = (node: NodeId): string => nodes.find(({ id }) => id === node)?.zone ?? '';
    return pictureOf({
      record,
      isOff: this.#local === null,
      isAlive: (node) => this.#link.isAlive(node),
      hasServer: (node) => this.#link.hasServer(node),
      nameOf: (node) => nodes.find(({ id }) => id === node)?.name ?? `node ${node}`,
      isNear: (node) => zoneOf(node) === zoneOf(this.#link.self),
      report: (node) => (node === this.#link.self ? this.#member?.report() : this.#link.reports.get(node)) ?? null,
      mayServe: this.#mayServe(),
    });
  }
}

/** A server that starts takes connections before it shows all that it has shown in its life before. */
function takesClients({ state }: LocalServer): boolean {
  return state === 'standby' || state === 'primary';
}

function closedStream(): Duplex {
  const text = 'the PostgreSQL server of this node is not ready';
  return new PassThrough().destroy(new FolkmootError('NOT_READY', text, 'Try again.'));
}
