/**
 * One group of PostgreSQL servers as this node takes part in it. It puts together the node's own server (local-member.ts),
 * the metadata leader's duties (group-director.ts) and operators' requests (group-operations.ts), and gives the gateway a
 * picture of all servers and connections to them.
 *
 * Life: the constructor registers what other nodes may ask; `start` when the node belongs to a cluster;
 * `drain` and `finishCommits` before a stop in order; `stop`.
 */

import { type Duplex, duplexPair } from 'node:stream';
import type { Timer } from '../../base/clock.ts';
import { connectLinked } from '../../base/link/links.ts';
import { STANDBY_SECTION } from '../../cluster/catalog/standby-record.ts';
import type { ClusterView, NodeId } from '../../cluster/view.ts';
import { freeSpace } from '../../storage/free-space.ts';
import { FedMember } from '../feed/fed-member.ts';
import { isBaseNeeded } from '../feed/feed-rules.ts';
import { FeedStore } from '../feed/feed-store.ts';
import type { GroupPoint } from '../feed/sql-point.ts';
import { ConnectionStream } from '../relay/connection-stream.ts';
import { ServerAccess } from '../relay/server-access.ts';
import type { LocalServer } from '../server/local-server.ts';
import { LOOK_MS } from './activity.ts';
import { askServer } from './ask-server.ts';
import { ANY_EPOCH, StopHold } from './failover/stop-hold.ts';
import type { GroupAnswer, GroupCall, MemberReport } from './group-calls.ts';
import { type DirectorOptions, GroupDirector } from './group-director.ts';
import { GroupLink, type LinkOptions } from './group-link.ts';
import { GroupOperations } from './group-operations.ts';
import { type GroupPicture, pictureOf } from './group-picture.ts';
import { GROUP_SECTION, type GroupId, type GroupRecord, inGroup, membersOf } from './group-record.ts';
import { answerOf, LocalMember, type LocalOptions, type MemberParts } from './local-member.ts';
import { readPrimarySlots } from './slots/primary-slots.ts';
import { type SlotPicture, slotsOf } from './slots/slot-rules.ts';
import { askShippedPosition } from './standbys/shipped-position.ts';
import { databasesWithUnlogged } from './unlogged.ts';

export interface PostgresGroupOptions extends LinkOptions, DirectorOptions {
  /** The group that its servers follow while a move makes this one. */
  readonly source: () => PostgresGroup;
  readonly guestReports: MemberParts['guestReports'];
  readonly mayOpen: MemberParts['mayOpen'];
  readonly remark: MemberParts['remark'];
  /** Resolves when this node's clients have no transaction on the primary, or after that time with how many they have. */
  readonly quiesce: (patience_ms: number) => Promise<number>;
  /** Whether this node's gateway has any, in whichever group. */
  readonly hasClients: () => boolean;
  /** Calls about databases. */
  readonly answerOthers: (call: GroupCall) => Promise<GroupAnswer>;
}

const TICK_MS = 25;
/** So the group is awake well before a lease runs out. */
const STEADY_FOR_MS = 3 * LOOK_MS;
const REPLACE_RETRY_MS = 1_000;
const QUIESCE_MS = 5_000;
/** Nodes that are told to stop within this time stop together. The primary serves meanwhile. */
const TOGETHER_MS = 2_000;
/** A primary drains its doors, and waits for running transactions, before it shuts its server down. */
const PRIMARY_STOP_MS = 20_000;
/** For standbys: leads on when `StandbyAdmission` allows it. */
const STANDBY_TUNNEL = 'postgres-standby';
/** The same for the servers of the group that a move is making. */
const GUEST_TUNNEL = 'postgres-guest';

export class PostgresGroup {
  readonly id: GroupId;
  readonly operations: GroupOperations;
  readonly #options: PostgresGroupOptions;
  readonly #link: GroupLink;
  readonly #stopHold: StopHold;
  readonly #director: GroupDirector;
  readonly #listeners = new Set<() => void>();
  readonly #access: ServerAccess;
  #timers: Timer[] = [];
  #lastView: ClusterView | null = null;
  #local: LocalOptions | null = null;
  #member: LocalMember | FedMember | null = null;
  #feedStore: FeedStore | null = null;
  /** The replacement of one kind of member by the other. */
  #exchange: Promise<void> | null = null;
  #isOff = false;
  /** Null until the start is complete: before that, nothing would renew it. */
  #picture: GroupPicture | null = null;
  #unwatch: (() => void)[] = [];

  constructor(options: PostgresGroupOptions) {
    const { cluster, id } = options;
    this.id = id;
    this.#options = options;
    this.#link = new GroupLink(options, (from, call) => this.answer(from, call));
    this.operations = new GroupOperations(
      this.#link,
      () => this.view(),
      async ({ primary, version }) =>
        primary === 0 ? null : readPrimarySlots(this.connect(primary), version ?? 0, options.clock),
    );
    this.#stopHold = new StopHold(this.#link);
    this.#director = new GroupDirector(this.#link, options);
    this.#access = new ServerAccess({
      ...options,
      nameOf: (tunnel) => inGroup(tunnel, id),
      server: () => this.server,
      isAlive: (node) => this.#link.isAlive(node),
    });
    const serveStandbys = (name: string, sign: number): void =>
      cluster.serveTunnel(inGroup(name, id), (from) => {
        if (this.#member === null) return 'no PostgreSQL runs on this node';
        return (connection) => this.#lead(sign * from, new ConnectionStream(connection));
      });
    serveStandbys(STANDBY_TUNNEL, 1);
    serveStandbys(GUEST_TUNNEL, -1);
  }

  /** Null on a node without PostgreSQL, and before the start. */
  get member(): LocalMember | FedMember | null {
    return this.#member;
  }

  /** Of the standbys that follow this node's server. */
  get streams(): LocalMember['streams'] | null {
    return this.#member instanceof LocalMember ? this.#member.streams : null;
  }

  get feedStore(): FeedStore | null {
    return this.#feedStore;
  }

  get fedPoint(): GroupPoint | null {
    return this.#member instanceof FedMember ? this.#member.point : null;
  }

  get server(): LocalServer | null {
    return this.#local?.server ?? null;
  }

  /** Null for a node that is dead or has no server. */
  reportOf(node: NodeId): MemberReport | null {
    return this.#link.reportOf(node);
  }

  get record(): GroupRecord | null {
    return this.#link.record;
  }

  /** The node belongs to a cluster. Without `local` it only helps to decide. `isOff`: its door is closed. */
  async start(local: LocalOptions | null, isOff = local === null): Promise<void> {
    const { cluster } = this.#options;
    this.#isOff = isOff;
    await this.use(local);
    this.#unwatch = [GROUP_SECTION, STANDBY_SECTION].map((name) => cluster.catalog.watch(name, () => this.#changed()));
    const { activity } = this.#link;
    const look = (): boolean => {
      this.#extendRelaying();
      return this.#isSettled();
    };
    this.#timers = [activity.every(TICK_MS, () => this.#tick()), activity.start(look)];
    // The former leader may have died with the primary, whose election would otherwise wait for the next tick.
    cluster.onLeadingMetadata(() => this.#timers.length > 0 && this.#tick());
    this.#changed();
  }

  /** Also after a start without a server. */
  async use(local: LocalOptions | null): Promise<void> {
    const { source } = this.#options;
    this.#local = local;
    this.#link.hasOwnServer = local !== null;
    if (local !== null) {
      const parts = {
        ...this.#options,
        link: this.#link,
        stopHold: this.#stopHold,
        view: () => this.view(),
        connect: (node: NodeId) => (node < 0 ? source().connect(-node) : this.connect(node)),
        connectAsStandby: (node: NodeId) =>
          node < 0 ? source().#connectAsGuest(-node) : this.#openTunnel(node, STANDBY_TUNNEL),
        quiesce: ({ epoch }: GroupRecord) => this.quiesceAll({ type: 'quiesce', epoch, patience_ms: QUIESCE_MS }),
      };
      if (local.place !== undefined) this.#feedStore ??= await FeedStore.open(local.place);
      const store = this.record?.feed === undefined ? null : this.#feedStore;
      this.#member = await (store === null ? LocalMember.start(parts, local) : FedMember.start(parts, local, store));
      this.#member.recordChanged();
    }
  }

  /** Tells the others that this node is stopping, and hands the primary over, unless that only empties its unlogged tables. */
  async drain(timeout_ms: number): Promise<void> {
    const hold = this.#stopHold;
    const { record, self, clock } = this.#link;
    hold.isStopping = true;
    hold.hasUnlogged =
      this.#member instanceof LocalMember &&
      record?.primary === self &&
      record.phase === 'serving' &&
      record.voters.length > 1;
    this.#member?.sendReports();
    if (hold.hasUnlogged) {
      void databasesWithUnlogged(askServer(this, self, clock)).then(
        ({ length }) => {
          hold.hasUnlogged = length > 0;
        },
        () => undefined,
      );
      await this.#waitWhile(() => hold.hasUnlogged && hold.commonStopIn === 0, TOGETHER_MS);
      if (hold.commonStopIn !== 0) return;
      hold.hasUnlogged = false;
    }
    await this.operations.handOver(timeout_ms);
  }

  async #waitWhile(goesOn: () => boolean, patience_ms: number): Promise<void> {
    const { clock } = this.#link;
    const end_ms = clock.monotonic_ms() + patience_ms;
    while (goesOn() && clock.monotonic_ms() < end_ms)
      await new Promise<void>((resolve) => clock.after(TICK_MS, resolve));
  }

  /** After `drain`: waits for the transactions of other nodes' clients, if they cannot commit once this server is gone. */
  async finishCommits(timeout_ms: number): Promise<void> {
    if (!(this.#member instanceof LocalMember) || !this.#stopHold.isNeeded) return;
    await this.quiesceAll({ type: 'quiesce', epoch: ANY_EPOCH, patience_ms: Math.min(timeout_ms, QUIESCE_MS) });
  }

  async stop(): Promise<void> {
    await this.#waitWhile(() => this.#stopHold.isAwaitingPrimary, PRIMARY_STOP_MS);
    for (const unwatch of this.#unwatch) unwatch();
    for (const timer of this.#timers.splice(0)) timer.cancel();
    this.#access.update([]);
    await this.#exchange;
    await this.#member?.stop();
    await this.#feedStore?.close();
  }

  /** Cheap: it is asked before every transaction. */
  view(): GroupPicture {
    const picture = this.#picture ?? this.#paint();
    // A lease ends without a word.
    if (picture.primary === 0 || picture.primary !== this.#link.self || this.#mayServe()) return picture;
    // The caller may be a session in the middle of a step, which a listener would end or move on.
    return this.#repaint(queueMicrotask);
  }

  get lastView(): GroupPicture | null {
    return this.#picture;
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

  /** Resolves also when the time is over. */
  async untilServing(patience_ms: number): Promise<void> {
    await this.#link.until(patience_ms, ({ phase }) => phase === 'serving');
  }

  connect(node: NodeId, use?: 'pooled'): Duplex {
    return use === 'pooled' ? this.#access.connectPooled(node) : this.#access.connect(node);
  }

  /** Null unless this node's server serves as the primary of that epoch, and its commits wait for a standby. */
  shippedPosition(epoch: number): bigint | null {
    const { record, self } = this.#link;
    if (record?.primary !== self || record.epoch !== epoch || record.phase !== 'serving') return null;
    if (record.k === 0 || !this.#mayServe()) return null;
    return this.streams?.shippedIn(epoch) ?? null;
  }

  askShippedPosition(done: (lsn: bigint | null) => void): void {
    askShippedPosition(this.#link.cluster, this.id, this.record, done);
  }

  #openTunnel(node: NodeId, name: string): Duplex {
    return new ConnectionStream(this.#link.cluster.openTunnel(node, inGroup(name, this.id)));
  }

  #connectAsGuest(node: NodeId): Duplex {
    if (node !== this.#link.self) return this.#openTunnel(node, GUEST_TUNNEL);
    const [near, far] = duplexPair();
    near.on('close', () => far.destroy());
    far.on('close', () => near.destroy());
    this.#lead(-node, far);
    return near;
  }

  #lead(from: NodeId, stream: Duplex): void {
    const server = this.#local?.server;
    const member = this.#member;
    if (server === undefined || !(member instanceof LocalMember)) stream.destroy();
    else
      member.admission.admit(from, stream, () => member.streams.join(from, stream, connectLinked(server.socketPath)));
  }

  /** Null when there is no answer in time. */
  ask(node: NodeId, call: GroupCall, patience_ms?: number): Promise<GroupAnswer | null> {
    return this.#link.ask(node, call, patience_ms);
  }

  async answer(from: NodeId, call: GroupCall): Promise<GroupAnswer> {
    if (call.type === 'report') {
      this.#link.noteReport(from, call.report);
      return {};
    }
    this.#link.activity.wake();
    if (call.type === 'quiesce') return { running: await this.#quiesce(call.epoch, call.patience_ms) };
    if (call.type === 'hold-database' || call.type === 'list-databases') return this.#options.answerOthers(call);
    if (call.type === 'room')
      return this.#local === null ? {} : { free_bytes: (await freeSpace(this.#local.folder)).bytes };
    if (this.#member !== null) return this.#member.answer(from, call);
    // A node without a server leads nobody to one.
    if (call.type === 'demand') return { yes: this.#link.hasOwnServer === false };
    if (call.type === 'reinit') return answerOf('no PostgreSQL runs on the node');
    if (call.type !== 'prepare' || call.version === undefined) return {};
    return answerOf((await this.#local?.server.upgradeObstacle(call.version)) ?? '');
  }

  async #quiesce(epoch: number, patience_ms: number): Promise<number> {
    if (epoch === ANY_EPOCH) this.#stopHold.begin();
    // This node has to know before its gateway can hold anybody back.
    await this.#link.until(patience_ms, (record) => record.epoch > epoch || record.phase === 'switching');
    if (this.#picture !== null) this.#repaint();
    return this.#options.quiesce(patience_ms);
  }

  /** Resolves when no gateway has a transaction on the primary any more, or when that was waited for long enough. */
  async quiesceAll(call: GroupCall & { readonly patience_ms: number }): Promise<void> {
    const link = this.#link;
    const others = link.gatewayNodes().filter((node) => node !== link.self && link.isAlive(node));
    const answers = await Promise.all(
      [link.self, ...others].map((node) => link.ask(node, call, call.patience_ms + 500)),
    );
    const running = answers.reduce((sum, answer) => sum + (answer?.running ?? 0), 0);
    if (running > 0) this.#link.log.warn({ running }, 'transactions did not end in time and are ended');
  }

  /** Whether the group serves, or is not wanted, and no step, change or end of support is to be expected. */
  #isSettled(): boolean {
    const { cluster, isSupportSteady } = this.#options;
    const view = cluster.view();
    const isSameView = view === this.#lastView;
    this.#lastView = view;
    const { record } = this;
    if (record === null) return this.#isOff && this.#link.gatewayNodes().length === 0;
    if (!isSameView || record.phase !== 'serving') return false;
    if (this.#member?.isSettled === false) return false;
    return view.nodes.every(({ id }) => isSupportSteady(id, STEADY_FOR_MS) && cluster.health.sicknessOf(id) === '');
  }

  #tick(): void {
    this.#link.lookAtPrimary();
    this.#fitMember();
    this.#dropStaged();
    if (this.#options.cluster.leadsMetadata) this.#director.direct(this.record);
    if (this.#local === null && !this.#isOff) this.#resign();
    this.#updateAccess();
    this.#extendRelaying();
    this.#repaint();
  }

  /** A group that is fed has another kind of member than one with a primary of its own. */
  #fitMember(): void {
    const [member, local] = [this.#member, this.#local];
    const isFed = this.record?.feed !== undefined;
    if (member === null || local === null || this.#exchange !== null || isFed === member instanceof FedMember) return;
    this.#member = null;
    this.#exchange = this.#replace(member, local).finally(() => {
      this.#exchange = null;
    });
  }

  async #replace(member: LocalMember | FedMember, local: LocalOptions): Promise<void> {
    const failed = (error: unknown): void => this.#link.log.error({ error }, 'PostgreSQL could not change its role');
    // The cluster's own data is given up, so it needs no checkpoint.
    await Promise.all(member instanceof FedMember ? [member.stop(true)] : [member.stop(), local.server.fence()]).catch(
      failed,
    );
    for (;;) {
      await this.use(local).catch(failed);
      if (this.#member !== null || this.#timers.length === 0) return;
      await new Promise<void>((resolve) => this.#options.clock.after(REPLACE_RETRY_MS, resolve));
    }
  }

  #dropStaged(): void {
    const store = this.#feedStore;
    if (store === null || this.#exchange !== null || !this.#link.cluster.hasCurrentCatalog) return;
    for (const base of store.bases) {
      if (isBaseNeeded(base, this.record, this.#link.standby)) continue;
      store.remove(base).catch((error: unknown) => this.#link.log.warn({ error }, 'staged SQL was not deleted'));
    }
  }

  #updateAccess(): void {
    const record = this.#link.followed;
    const members = record === null ? [] : membersOf(record).map(({ node }) => node);
    this.#access.update(members.filter((node) => this.#link.isPresent(node)));
  }

  /** Up to the next tick and a little more, which is how late a primary is fenced; for longer where no lease can end. */
  #extendRelaying(): void {
    const { clock, isSupportSteady } = this.#options;
    const { record, self } = this.#link;
    const now_ms = clock.monotonic_ms();
    if (record?.phase === 'serving' && !this.#mayServe()) return;
    const isSafe = record?.primary !== self || record.voters.every(({ node }) => isSupportSteady(node, STEADY_FOR_MS));
    this.#access.relayUntil(now_ms + (isSafe ? STEADY_FOR_MS : 2 * TICK_MS));
  }

  /** The others see an open door, and cannot know that the server could not be opened. */
  #resign(): void {
    const link = this.#link;
    const { record, self } = link;
    if (record?.primary !== self) return;
    const successor = link.othersOf(record).find((node) => link.isPresent(node)) ?? 0;
    link.tell({ type: 'suspect', epoch: record.epoch, node: self, successor });
  }

  #changed(): void {
    this.#link.activity.wake();
    this.#fitMember();
    this.#member?.recordChanged();
    this.#updateAccess();
    this.#repaint();
  }

  #repaint(call = (listener: () => void): void => listener()): GroupPicture {
    const before = this.#picture;
    const after = this.#paint();
    if (before !== null && before.text === after.text) return before;
    this.#picture = after;
    this.#link.activity.wake();
    if (before?.essence !== after.essence) for (const listener of this.#listeners) call(listener);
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
      isOff: this.#isOff,
      standby: this.#link.standby,
      isCatalogCurrent: cluster.hasCurrentCatalog,
      isAlive: (node) => this.#link.isAlive(node),
      hasServer: (node) => this.#link.hasServer(node),
      nameOf: (node) => nodes.find(({ id }) => id === node)?.name ?? `node ${node}`,
      isNear: (node) => zoneOf(node) === zoneOf(this.#link.self),
      report: (node) =>
        (node === this.#link.self ? this.#member?.report() : this.#link.reportSinceStartOf(node)) ?? null,
      mayServe: this.#mayServe(),
      isHeldForStop: this.#stopHold.look(),
    });
  }
}
