/**
 * The group of PostgreSQL servers as this node takes part in it: its own server, if it has one; what the gateway sees of all of them; and,
 * on the node that leads the metadata group, the forming of the group, changes of its members and the replacement of a primary that is of no use.
 *
 * Life: the constructor registers what other nodes may ask; `start` when the node belongs to a cluster; `handOver` before a stop in order;
 * `stop`.
 */

import { mkdir } from 'node:fs/promises';
import { connect as connectSocket } from 'node:net';
import { join as joinPath } from 'node:path';
import { type Duplex, PassThrough } from 'node:stream';
import type { Clock, Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Connection } from '../../base/network.ts';
import type { AccessControl } from '../../cluster/access/access-control.ts';
import { type Catalog, CatalogRefusal, UNFENCED } from '../../cluster/catalog/catalog.ts';
import { type Location, spread } from '../../cluster/metadata/placement.ts';
import type { NodeId, Router } from '../../cluster/view.ts';
import type { LocalServer } from '../server/local-server.ts';
import { refusalOf } from '../server/user-settings.ts';
import { CommitWatch } from './commit-watch.ts';
import { ConnectionStream, join } from './connection-stream.ts';
import { DiskGuard } from './disk-guard.ts';
import type { FolderHistory } from './folder-history.ts';
import { GatewayTunnels } from './gateway-tunnels.ts';
import { type GroupAnswer, type GroupCall, GroupCalls, type MemberReport } from './group-calls.ts';
import { awaitsStandby, type GroupPicture, pictureOf, type ServerPicture } from './group-picture.ts';
import {
  afterChange,
  GROUP_KEY,
  GROUP_SECTION,
  type GroupRecord,
  hasNode,
  lastRecordOf,
  membersOf,
  pledgesNeeded,
  readGroup,
  VOTERS_MAX,
} from './group-record.ts';
import { changeGroup, type GroupRequest } from './group-rules.ts';
import { isHeldElsewhere } from './last-copy.ts';
import { LogRetention } from './log-retention.ts';
import { planMembers } from './membership-plan.ts';
import { PrimaryLease } from './primary-lease.ts';
import { refusalAfterTrial } from './setting-rules.ts';
import { StallWatch } from './stall-watch.ts';
import { joinWhenPrimary, StandbySocket } from './standby-socket.ts';
import { StepRunner } from './step-runner.ts';
import { type Observations, Suspicion } from './suspicion.ts';
import { upgradeObstacle } from './upgrade.ts';

/** What the group needs of the cluster beside calls. */
export interface GroupCluster extends Pick<Router, 'view' | 'call' | 'serve'> {
  readonly catalog: Catalog;
  readonly access: AccessControl;
  /** This node leads the metadata group. */
  readonly leadsMetadata: boolean;
  /** All initial members have joined. */
  readonly isComplete: boolean;
  /** This node's catalog has all changes that were acknowledged. */
  readonly hasCurrentCatalog: boolean;
  readonly folderHistory: FolderHistory;
  /** Makes the other nodes remember that the folder has changed, so that they know an older copy of it. */
  noteFolderChanged(): void;
  openTunnel(node: NodeId, name: string): Connection;
  serveTunnel(name: string, handler: (from: NodeId) => ((connection: Connection) => void) | string): void;
}

export interface GroupOptions {
  readonly cluster: GroupCluster;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The generation of the support that a node gives, 0 for none (`Liveness`). */
  readonly supportFrom: (node: NodeId) => number;
  /** The support that this node gives. */
  readonly supportFor: (node: NodeId) => number;
  /** False while promises of this node's life before may run on (`Liveness`). */
  readonly mayVote: () => boolean;
}

export interface LocalOptions {
  readonly server: LocalServer;
  /** For the node's own files about PostgreSQL. */
  readonly folder: string;
  /** Short enough for a socket. */
  readonly socketFolder: string;
  readonly user: { readonly uid: number; readonly gid: number } | null;
}

/** A part of the gateway of this node: see `GatewayControl` in doors/postgres/servers.ts. */
export interface Quiesce {
  quiesce(patience_ms: number): Promise<number>;
}

const TICK_MS = 25;
const REPORT_MS = 100;
/** The same request is not made again within this time: it may be under way. */
const REPEAT_MS = 250;
/** How often a standby is asked whether it still can replay. */
const OUTGROWN_MS = 2_000;
/** How often the other nodes learn that a server's log has grown. It costs a write to the node's own log. */
const WITNESS_MS = 250;
const QUIESCE_MS = 5_000;
const ASK_MS = 10_000;
/** A setting may be tried on a server that is made for it. */
const TRY_MS = 60_000;
/** For the switchover from a primary whose node is being removed. */
const RELIEVE_MS = 30_000;
const TUNNEL = 'postgres';
/** For standbys: leads on only to a server that is no standby itself. */
const STANDBY_TUNNEL = 'postgres-standby';

export class PostgresGroup {
  readonly #options: GroupOptions;
  readonly #log: Logger;
  readonly #calls: GroupCalls;
  readonly #lease: PrimaryLease;
  readonly #reports = new Map<NodeId, MemberReport>();
  readonly #asked = new Map<string, number>();
  readonly #listeners = new Set<() => void>();
  readonly #timers: Timer[] = [];
  readonly #tunnels = new GatewayTunnels();
  readonly #suspicion = new Suspicion();
  readonly #observations: Observations = {
    isPresent: (node) => this.#isPresent(node),
    report: (node) => this.#reportOf(node),
  };
  #isStarted = false;
  #local: LocalOptions | null = null;
  #gateway: Quiesce | null = null;
  #runner: StepRunner | null = null;
  #socket: StandbySocket | null = null;
  #retention: LogRetention | null = null;
  #commitWatch: CommitWatch | null = null;
  #stallWatch: StallWatch | null = null;
  #diskGuard: DiskGuard | null = null;
  #picture: GroupPicture | null = null;
  #isRelieving = false;
  #witnessedLsn = '0';
  #unwatch: () => void = () => undefined;

  constructor(options: GroupOptions) {
    this.#options = options;
    this.#log = options.logger;
    const { cluster } = options;
    this.#calls = new GroupCalls(cluster, (from, call) => this.#answer(from, call));
    this.#lease = new PrimaryLease({
      supportFrom: options.supportFrom,
      ask: (node, epoch, answer) =>
        this.#calls.ask(node, { type: 'stands', epoch }, (reply) => answer(reply?.yes === true)),
    });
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
    cluster.serveTunnel(STANDBY_TUNNEL, () => {
      const server = this.#local?.server;
      if (server === undefined) return 'no PostgreSQL runs on this node';
      return (connection) => joinWhenPrimary(new ConnectionStream(connection), server);
    });
  }

  /** The gateway of this node, which holds its clients back when the primary changes. */
  set gateway(gateway: Quiesce) {
    this.#gateway = gateway;
  }

  get #self(): NodeId {
    return this.#options.cluster.view().self;
  }

  get record(): GroupRecord | null {
    return readGroup(this.#options.cluster.catalog.section(GROUP_SECTION).records);
  }

  /** The node belongs to a cluster. `local`: null where the door is closed; the node then only helps to decide. */
  async start(local: LocalOptions | null): Promise<void> {
    const { cluster, clock } = this.#options;
    this.#local = local;
    this.#isStarted = true;
    if (local !== null) await this.#startLocal(local);
    this.#unwatch = cluster.catalog.watch(GROUP_SECTION, () => this.#changed());
    this.#timers.push(
      clock.every(TICK_MS, () => this.#tick()),
      clock.every(REPORT_MS, () => this.#sendReports()),
      clock.every(WITNESS_MS, () => this.#tellWitnesses()),
      clock.every(OUTGROWN_MS, () => void local?.server.endOutgrown().catch(() => undefined)),
    );
    this.#changed();
  }

  async stop(): Promise<void> {
    this.#unwatch();
    for (const timer of this.#timers) timer.cancel();
    await this.#runner?.stop();
    await this.#socket?.stop();
  }

  // What the gateway and people see.

  /** Cheap: it is asked before every transaction. */
  view(): GroupPicture {
    const picture = this.#picture ?? this.#repaint();
    // A lease ends without a word.
    if (picture.primary === 0 || picture.primary !== this.#self || this.#mayServe()) return picture;
    return this.#repaint();
  }

  /** Why every write hangs though the group serves; empty when none does. */
  get stall(): string {
    const { availability, primary } = this.view();
    const report = availability === 'serving' ? this.#reports.get(primary) : undefined;
    return report?.isStalled === true
      ? 'the PostgreSQL server of the primary makes no progress'
      : (report?.stall ?? '');
  }

  watch(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  connect(node: NodeId): Duplex {
    const local = this.#local;
    if (node === this.#self && local !== null) {
      return takesClients(local.server) ? connectSocket(local.server.socketPath) : closedStream();
    }
    return this.#openTunnel(node, TUNNEL);
  }

  #openTunnel(node: NodeId, name: string): Duplex {
    return new ConnectionStream(this.#options.cluster.openTunnel(node, name));
  }

  // What operators ask for.

  /** Resolves when another node is primary. */
  async switchover(target: NodeId, patience_ms: number): Promise<NodeId> {
    const record = this.record;
    if (record === null) throw new FolkmootError('NOT_READY', 'there is no group of PostgreSQL servers', 'See status.');
    const standbys = this.view().servers.filter(({ role, isAlive }) => role === 'standby' && isAlive);
    const wanted = standbys.filter(({ node }) => target === 0 || node === target);
    const successor = wanted.reduce<ServerPicture | null>(
      (best, next) => (best === null || next.replayedLsn > best.replayedLsn ? next : best),
      null,
    );
    if (successor === null) {
      const who = target === 0 ? 'no server follows the primary' : `node ${target} does not follow the primary`;
      throw new FolkmootError('CONFLICT', `${who} at the moment`, 'See folkmoot pg status.');
    }
    // What is done now need not be done while everybody waits.
    void this.#ask(successor.node, { type: 'prepare', epoch: record.epoch });
    await this.#ask(record.primary, { type: 'checkpoint' }, patience_ms / 4);
    await this.#change({ type: 'switchover', epoch: record.epoch, target: successor.node });
    const after = await this.#until(patience_ms, ({ epoch, phase }) => epoch > record.epoch && phase === 'serving');
    if (after === null)
      throw new FolkmootError('TIMED_OUT', 'the switchover is not complete', 'See folkmoot pg status.');
    return after.primary;
  }

  /** Resolves with the names that take effect only after a restart. The primary takes it before it is in the record. */
  async set(asked: string, value: string | null): Promise<readonly string[]> {
    const { primary } = this.view();
    // PostgreSQL compares names without regard to case.
    const stored = Object.keys(this.record?.settings ?? {});
    const name = stored.find((each) => each.toLowerCase() === asked.toLowerCase()) ?? asked;
    // The primary may have older software, which takes more.
    const refusal = value === null ? null : await refusalOf(name, value, null);
    if (refusal !== null) throw new FolkmootError('BAD_REQUEST', refusal, 'Leave it out.');
    const answer = primary === 0 ? null : await this.#ask(primary, { type: 'try', name, value }, TRY_MS);
    const failure = refusalAfterTrial(value, answer);
    if (failure !== null) throw failure;
    await this.#change({ type: 'set', name, value });
    return answer?.afterRestart ?? [];
  }

  /** Resolves when the node has begun to replace its data. */
  async reinit(node: NodeId): Promise<void> {
    const { record } = this;
    if (record === null || !hasNode(membersOf(record), node)) {
      throw new FolkmootError('NOT_FOUND', `node ${node} is no server of the group`, 'See folkmoot pg status.');
    }
    const answer = await this.#ask(node, { type: 'reinit' });
    if (answer?.yes === true) return;
    throw new FolkmootError('CONFLICT', answer?.problem ?? `node ${node} does not answer`, 'See folkmoot pg status.');
  }

  /** Begins a major upgrade. Resolves with the epoch in which it is tried. */
  async upgrade(version: number): Promise<number> {
    const ask = (node: NodeId) => this.#ask(node, { type: 'prepare', epoch: 0, version });
    const obstacle = await upgradeObstacle(this.#options.cluster.view().nodes, ask);
    if (obstacle !== '') {
      throw new FolkmootError('CONFLICT', obstacle, 'Every node must be up and have the programs of both versions.');
    }
    const epoch = this.record?.epoch ?? 0;
    await this.#change({ type: 'upgrade', epoch, version });
    return epoch + 1;
  }

  /** Begins to make the data that this node has recovered the group's. */
  restore(epoch: number, restorePoint: string): Promise<void> {
    return this.#change({ type: 'restore', epoch, node: this.#self, restorePoint });
  }

  async override(epoch: number): Promise<void> {
    await this.#change({ type: 'override', epoch });
  }

  /** Before a stop in order: if this node's server is primary, another one becomes it. */
  async handOver(patience_ms: number): Promise<void> {
    await this.#untilOthersFollow(patience_ms / 2);
    const record = this.record;
    const isPrimary = record !== null && record.primary === this.#self && record.phase === 'serving';
    if (!isPrimary || record.voters.length < 2) return;
    const { clock } = this.#options;
    const others = this.#othersOf(record);
    const handedOver = this.switchover(0, patience_ms).catch((error: unknown) =>
      this.#log.warn({ error }, 'the PostgreSQL primary was not handed over'),
    );
    // The others may stop, too: what is left of them then cannot make another primary.
    let timer: Timer | undefined;
    const nobodyIsLeft = new Promise<void>((resolve) => {
      timer = clock.every(TICK_MS, () => {
        if (others.filter((node) => this.#isAlive(node)).length < record.k) resolve();
      });
    });
    await Promise.race([handedOver, nobodyIsLeft]);
    timer?.cancel();
  }

  /** In a rolling restart the node before this one is ready a little earlier than its server, which commits are about to need. */
  async #untilOthersFollow(patience_ms: number): Promise<void> {
    const { clock } = this.#options;
    const end_ms = clock.monotonic_ms() + patience_ms;
    while (clock.monotonic_ms() < end_ms && awaitsStandby(this.view(), this.#self)) {
      await new Promise<void>((resolve) => clock.after(TICK_MS, resolve));
    }
  }

  // The server of this node.

  async #startLocal(local: LocalOptions): Promise<void> {
    const { clock, cluster } = this.#options;
    await mkdir(local.folder, { recursive: true });
    const connectToPrimary = (): Duplex => this.connect(this.record?.primary ?? 0);
    const socket = new StandbySocket({
      folder: local.socketFolder,
      user: local.user,
      connect: (node) => this.#openTunnel(node, STANDBY_TUNNEL),
      clock,
      logger: this.#log,
    });
    await socket.start();
    this.#socket = socket;
    this.#retention = new LogRetention(local.server, this.#log);
    this.#diskGuard = new DiskGuard(local.server, local.folder, this.#log);
    this.#commitWatch = new CommitWatch(local.server);
    this.#stallWatch = new StallWatch(local.server, this.#log);
    this.#runner = await StepRunner.open({
      clock,
      logger: this.#log,
      server: local.server,
      stateFile: joinPath(local.folder, 'member.json'),
      socketFolder: local.socketFolder,
      connectToPrimary,
      self: () => this.#self,
      record: () => this.record,
      isRecordCurrent: () => cluster.hasCurrentCatalog,
      history: () => cluster.folderHistory,
      isServed: ({ phase, primary }) => phase === 'serving' && this.#reports.get(primary)?.role === 'primary',
      supports: (node) => this.#options.supportFor(node) !== 0,
      mayVote: this.#options.mayVote,
      othersSuffice: (record) =>
        this.#othersOf(record).filter((node) => this.#isPresent(node)).length >= pledgesNeeded(record),
      holdsLease: (record) => this.#holdsLease(record),
      tell: (request) => this.#tell(request),
      demand: (node, epoch) => this.#demand(node, epoch),
      isHeldElsewhere: (record, held) => isHeldElsewhere(record, this.#self, held, (node) => this.#reportOf(node)),
      quiesce: (record) => this.#quiesceAll(record),
      hasFollowed: () => {
        socket.dropWaiting();
        this.#leadStandby(this.record);
      },
    });
  }

  #holdsLease(record: GroupRecord): boolean {
    return this.#lease.holds(record.epoch, this.#othersOf(record), record.k);
  }

  #othersOf({ voters }: GroupRecord): NodeId[] {
    return voters.map(({ node }) => node).filter((node) => node !== this.#self);
  }

  /**
   * Asks for a change of the record. Whether it was made is seen in the record; if not, it is asked for again. Epochs and the
   * lease are the group's fence: the catalog's would make each step of a failover wait for a leader of every tablet.
   */
  #tell(request: GroupRequest): void {
    const now_ms = this.#options.clock.monotonic_ms();
    const key = JSON.stringify(request);
    if (now_ms - (this.#asked.get(key) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS) return;
    for (const [old, at_ms] of this.#asked) if (now_ms - at_ms > REPEAT_MS) this.#asked.delete(old);
    this.#asked.set(key, now_ms);
    this.#log.debug({ request }, 'a change of the PostgreSQL group is asked for');
    this.#options.cluster.catalog
      .change(GROUP_SECTION, request, UNFENCED)
      .catch((error: unknown) => this.#log.debug({ error, request }, 'the PostgreSQL group was not changed'));
  }

  #demand(node: NodeId, epoch: number): void {
    const key = `demand ${node} ${epoch}`;
    const now_ms = this.#options.clock.monotonic_ms();
    if (now_ms - (this.#asked.get(key) ?? Number.NEGATIVE_INFINITY) < REPEAT_MS) return;
    this.#asked.set(key, now_ms);
    this.#calls.ask(node, { type: 'demand', epoch }, (answer) => {
      if (answer?.yes === true) this.#tell({ type: 'released', epoch, node });
    });
  }

  async #answer(from: NodeId, call: GroupCall): Promise<GroupAnswer> {
    switch (call.type) {
      case 'report':
        this.#reports.set(from, call.report);
        return {};
      case 'stands':
        return { yes: this.#runner !== null && this.#runner.pledged <= call.epoch };
      case 'demand':
        // A node without a server leads nobody to one.
        if (this.#runner === null) return { yes: this.#isStarted && this.#local === null };
        await this.#runner.yield(call.epoch);
        return { yes: this.#runner.primaryEpoch === 0 };
      case 'checkpoint':
        await this.#runner?.checkpoint();
        return {};
      case 'prepare':
        if ('version' in call) {
          const problem = (await this.#local?.server.upgradeObstacle(call.version)) ?? '';
          return problem === '' ? { yes: true } : { problem };
        }
        this.#runner?.prepare(call.epoch);
        return {};
      case 'try':
        return (await this.#runner?.trySetting(call.name, call.value)) ?? {};
      case 'reinit': {
        const problem = this.#runner?.reinit() ?? 'no PostgreSQL runs on the node';
        return problem === '' ? { yes: true } : { problem };
      }
      case 'quiesce':
        return { running: await this.#quiesce(call.epoch, call.patience_ms) };
    }
  }

  async #quiesce(epoch: number, patience_ms: number): Promise<number> {
    // This node has to know before its gateway can hold anybody back.
    await this.#until(patience_ms, (record) => record.epoch > epoch || record.phase === 'switching');
    this.#repaint();
    return (await this.#gateway?.quiesce(patience_ms)) ?? 0;
  }

  /** Resolves when no gateway has a transaction on the primary any more, or when that was waited for long enough. */
  async #quiesceAll({ epoch }: GroupRecord): Promise<void> {
    const others = this.#gatewayNodes().filter((node) => node !== this.#self && this.#isAlive(node));
    const counts = await Promise.all([
      this.#quiesce(epoch, QUIESCE_MS),
      ...others.map(
        (node) =>
          new Promise<number>((resolve) => {
            const timer = this.#options.clock.after(QUIESCE_MS + 500, () => resolve(0));
            this.#calls.ask(node, { type: 'quiesce', epoch, patience_ms: QUIESCE_MS }, (answer) => {
              timer.cancel();
              resolve(answer?.running ?? 0);
            });
          }),
      ),
    ]);
    const running = counts.reduce((sum, count) => sum + count, 0);
    if (running > 0) this.#log.warn({ running }, 'transactions did not end in time and are ended by the switchover');
  }

  /** Null when there is no answer in time. */
  #ask(node: NodeId, call: GroupCall, patience_ms = ASK_MS): Promise<GroupAnswer | null> {
    return new Promise((resolve) => {
      const timer = this.#options.clock.after(patience_ms, () => resolve(null));
      const end = (answer: GroupAnswer | null): void => {
        timer.cancel();
        resolve(answer);
      };
      if (node !== this.#self) this.#calls.ask(node, call, end);
      else {
        this.#answer(node, call).then(end, (error: unknown) => {
          this.#log.warn({ error, call }, 'a request to the PostgreSQL group failed');
          end(null);
        });
      }
    });
  }

  // What repeats.

  #tick(): void {
    const record = this.record;
    if (this.#options.cluster.leadsMetadata) this.#direct(record);
    this.#tunnels.endThoseOfDeadNodes((node) => this.#isAlive(node));
    this.#repaint();
  }

  /** On the leader of the metadata group: what no server of the group can do for itself. */
  #direct(record: GroupRecord | null): void {
    if (record === null) {
      this.#form();
      return;
    }
    // A node that has just started has heard of nobody yet.
    if (!this.#options.mayVote()) return;
    const now_ms = this.#options.clock.monotonic_ms();
    const request = this.#suspicion.look(now_ms, record, this.#observations);
    if (request !== null) this.#tell(request);
    else this.#directMembers(record);
  }

  #directMembers(record: GroupRecord): void {
    const { nodes } = this.#options.cluster.view();
    const staying = nodes.filter(({ leaving }) => !leaving).map(({ id, name }) => ({ node: id, name }));
    const locationOf = (node: NodeId): Location => nodes.find(({ id }) => id === node) ?? { zone: '', host: '' };
    const request = planMembers({ record, staying, locationOf, report: (node) => this.#reportOf(node) });
    if (request?.type === 'switchover') void this.#relievePrimary(request.target);
    else if (request !== null) this.#tell(request);
  }

  async #relievePrimary(target: NodeId): Promise<void> {
    if (this.#isRelieving) return;
    this.#isRelieving = true;
    await this.switchover(target, RELIEVE_MS).catch((error: unknown) =>
      this.#log.debug({ error }, 'the PostgreSQL primary of a node that is being removed has not handed over yet'),
    );
    this.#isRelieving = false;
  }

  /** Null for a node that is dead or has no server. */
  #reportOf(node: NodeId): MemberReport | null {
    // A node that was started again without the door has left its last report behind.
    return this.#isPresent(node) ? (this.#reports.get(node) ?? null) : null;
  }

  #form(): void {
    const { cluster } = this.#options;
    if (!cluster.isComplete) return;
    const { nodes } = cluster.view();
    const able = nodes.filter(({ ports, leaving }) => (ports.postgres ?? 0) !== 0 && !leaving);
    const voters = spread(able, VOTERS_MAX)
      .sort((a, b) => a.id - b.id)
      .map(({ id, name }) => ({ node: id, name }));
    if (voters.length > 0 && voters.every(({ node }) => this.#isAlive(node))) this.#tell({ type: 'form', voters });
  }

  #sendReports(): void {
    this.#stallWatch?.look(this.#options.clock.monotonic_ms());
    const own = this.#ownReport();
    if (own === null) return;
    const report = this.#withStall(own);
    this.#reports.set(this.#self, report);
    this.#keepLog(report);
    this.#diskGuard?.look(this.view().isFull);
    if (report.isFull === true) this.#leaveFullDisk();
    for (const { id, alive, connected } of this.#options.cluster.view().nodes) {
      if (id !== this.#self && alive && connected) this.#calls.ask(id, { type: 'report', report }, () => undefined);
    }
  }

  #tellWitnesses(): void {
    const lsn = this.#reports.get(this.#self)?.replayed ?? '0';
    if (lsn === this.#witnessedLsn) return;
    this.#witnessedLsn = lsn;
    this.#options.cluster.noteFolderChanged();
  }

  #ownReport(): MemberReport | null {
    const report = this.#runner?.report() ?? null;
    if (report === null) return null;
    const isFull = this.#diskGuard?.isFull === true;
    const isStalled = this.#stallWatch?.isStalled === true;
    return isFull || isStalled ? { ...report, ...(isFull && { isFull }), ...(isStalled && { isStalled }) } : report;
  }

  /** A primary without room hands over when the others can commit without it. */
  #leaveFullDisk(): void {
    const { record } = this;
    if (record?.primary !== this.#self || record.phase !== 'serving') return;
    const [successor, ...others] = this.view().servers.filter(
      ({ node, role }) => role === 'standby' && this.#reports.get(node)?.isFull !== true,
    );
    if (successor === undefined || others.length < record.k) return;
    this.#tell({ type: 'switchover', epoch: record.epoch, target: successor.node });
  }

  #withStall(report: MemberReport): MemberReport {
    const now_ms = this.#options.clock.monotonic_ms();
    const { record } = this;
    const stall = this.#commitWatch?.look(now_ms, record && afterChange(record), report.role === 'primary') ?? '';
    return stall === '' ? report : { ...report, stall };
  }

  #keepLog(report: MemberReport): void {
    const { record } = this;
    if (record === null) return;
    const others = membersOf(record)
      .filter(({ node }) => node !== this.#self)
      .map(({ node }) => this.#reports.get(node) ?? null);
    this.#retention?.look(this.#options.clock.monotonic_ms(), record.settings, report, others);
  }

  #changed(): void {
    const record = this.record;
    this.#leadStandby(record);
    this.#runner?.wake();
    this.#repaint();
  }

  #leadStandby(record: GroupRecord | null): void {
    const socket = this.#socket;
    if (record === null || socket === null) return;
    const { epoch, primary, chain } = record;
    const isOpen = chain.at(-1)?.epoch === epoch;
    const isAhead = lastRecordOf(record) !== null;
    // One that follows before the new primary can be connected to waits there.
    const isReady = isOpen || (isAhead && this.#runner?.follows(epoch) === true);
    if (isReady && primary !== this.#self) socket.lead(primary);
    else if (isAhead) socket.letEnd();
    else socket.lead(0);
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
    const record = this.record;
    if (record === null || record.primary !== this.#self) return true;
    return this.#runner?.primaryEpoch === record.epoch && this.#runner.holdsLease(record);
  }

  #paint(): GroupPicture {
    const { cluster } = this.#options;
    const { nodes } = cluster.view();
    const record = this.record;
    return pictureOf({
      record,
      isOff: this.#local === null,
      isAlive: (node) => this.#isAlive(node),
      hasServer: (node) => this.#hasServer(node),
      nameOf: (node) => nodes.find(({ id }) => id === node)?.name ?? `node ${node}`,
      report: (node) => (node === this.#self ? this.#ownReport() : this.#reports.get(node)) ?? null,
      mayServe: this.#mayServe(),
    });
  }

  #isAlive(node: NodeId): boolean {
    return node === this.#self || this.#options.supportFor(node) !== 0;
  }

  #hasServer(node: NodeId): boolean {
    if (node === this.#self && this.#isStarted) return this.#local !== null;
    return this.#options.cluster.view().nodes.some(({ id, ports }) => id === node && (ports.postgres ?? 0) !== 0);
  }

  #isPresent(node: NodeId): boolean {
    return this.#isAlive(node) && this.#hasServer(node);
  }

  #gatewayNodes(): NodeId[] {
    return this.#options.cluster
      .view()
      .nodes.filter(({ ports }) => (ports.postgres ?? 0) !== 0)
      .map(({ id }) => id);
  }

  async #change(request: GroupRequest): Promise<void> {
    try {
      await this.#options.cluster.catalog.change(GROUP_SECTION, request, UNFENCED);
    } catch (error) {
      if (!(error instanceof CatalogRefusal)) throw error;
      throw new FolkmootError('CONFLICT', error.message, 'See folkmoot pg status.', { cause: error });
    }
  }

  /** The record as soon as it is so; null when it does not become so in time. */
  #until(patience_ms: number, is: (record: GroupRecord) => boolean): Promise<GroupRecord | null> {
    const { clock, cluster } = this.#options;
    return new Promise((resolve) => {
      const look = (): void => {
        const record = this.record;
        if (record !== null && is(record)) end(record);
      };
      const timer = clock.after(patience_ms, () => end(null));
      const unwatch = cluster.catalog.watch(GROUP_SECTION, look);
      const end = (record: GroupRecord | null): void => {
        timer.cancel();
        unwatch();
        resolve(record);
      };
      look();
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
