/**
 * What the doors' tests run on: for each node a real SlotRouter, over real tablets. The test says which node leads a tablet, and
 * loses replies and stops nodes. The nodes share one replica of each tablet; replication is tested by the simulator.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import { Scheduler } from '../../base/scheduler.ts';
import type { Overlay } from '../../storage/overlay/overlay.ts';
import { turns } from '../../tablet/host-rig.test-support.ts';
import { Outcome, type TabletOperation, type TabletRead } from '../../tablet/operation.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { LeaderTransaction } from '../../tablet/tablet-transaction.ts';
import type { ReplyBacklog } from '../transport/reply-backlog.ts';
import {
  type ClusterView,
  type NodeId,
  type NodeView,
  type RoutedOperation,
  type Router,
  Service,
  SLOT_COUNT,
  type TabletView,
  type TabletWatcher,
} from '../view.ts';
import { LeaderTable } from './leader-table.ts';
import { type RigHost, type RigTablet, startHost } from './rig-tablets.test-support.ts';
import { type Place, SlotRouter } from './slot-router.ts';

export interface RigShape {
  readonly clock: Clock;
  readonly nodes: number;
  readonly tablets: number;
  /** How long an operation waits for a leader; a minute when left out. */
  readonly timeout_ms?: number;
}

/** After so many the overlays are flushed, so that commands meet keys in both places. */
const FLUSH_OPERATIONS = 64;

type Handler = Parameters<Router['serve']>[1];

export class RouterRig {
  readonly routers: RigRouter[] = [];
  host!: RigHost;
  stores: readonly RigTablet[] = [];
  tablets: TabletView[];
  nodes: NodeView[];
  #version = 1;
  /** Empty while the nodes are in none. */
  clusterId = 'test';
  /** Set while a node of an older version is left. */
  upgrade: ClusterView['upgrade'];
  formedVersion: number | undefined;
  /** What the next routed operation ends with, instead of `done`; `unknown` waits for one that writes. Used up. */
  nextOutcome: Outcome | undefined;
  /** The same for each operation. */
  outcomeOf: () => Outcome = alwaysDone;
  /** Drops the reply of the next call between nodes: the request was sent. */
  loseNextReply = false;
  /** The same for each call. */
  isLost: () => boolean = () => false;
  /** Whether a reply between nodes waits one more turn, so that others overtake it. */
  isDelayed: () => boolean = () => false;
  /** What a node of an earlier version says to a request that it does not know. */
  refusalOf: (request: Buffer) => Buffer | null = () => null;
  /** Calls to these nodes are not sent. */
  readonly unreachable = new Set<NodeId>();
  /** On all links. */
  replyBacklog: ReplyBacklog | undefined;
  /** The tablets refuse the writes of doors, as those of a standby do. */
  isReadOnly = false;
  /** Between nodes, so far. */
  calls = 0;
  #operations = 0;

  static async start(shape: RigShape): Promise<RouterRig> {
    const rig = new RouterRig(shape);
    rig.host = await startHost(
      rig.tablets,
      shape.clock,
      ({ id }) => rig.stores.length > 0 && rig.#announce(id),
      ({ id }) => {
        for (const { watchers } of rig.routers) for (const watcher of watchers) watcher.written?.(id);
      },
    );
    rig.stores = rig.host.tablets;
    for (const { id } of rig.nodes) rig.routers.push(new RigRouter(rig, id, shape));
    for (const { id } of rig.tablets) rig.#announce(id);
    return rig;
  }

  private constructor(shape: RigShape) {
    const size = Math.ceil(SLOT_COUNT / shape.tablets);
    const ids = Array.from({ length: shape.nodes }, (_, index) => index + 1);
    this.tablets = Array.from({ length: shape.tablets }, (_, index) => ({
      id: index + 1,
      slotFirst: index * size,
      slotLast: Math.min(SLOT_COUNT, (index + 1) * size) - 1,
      leader: (index % shape.nodes) + 1,
      term: 1,
      // The preferred leader first.
      replicas: [...ids.slice(index % shape.nodes), ...ids.slice(0, index % shape.nodes)],
      rebuilding: [],
    }));
    this.nodes = ids.map((id) => ({
      id,
      redisId: id.toString(16).padStart(40, '0'),
      name: `n${id}`,
      host: '127.0.0.1',
      zone: 'a',
      ports: { redis: 0, redisSingle: 0, cql: 9_042, postgres: 0, postgresRead: 0, admin: 0, peer: 0 },
      alive: true,
      connected: true,
      leaving: false,
    }));
  }

  get version(): number {
    return this.#version;
  }

  /** To be raised with every change of what the view is made of. */
  set version(version: number) {
    this.#version = version;
    for (const { watchers } of this.routers) for (const watcher of watchers) watcher.viewChanged();
  }

  router(node: NodeId): RigRouter {
    return this.routers[node - 1] as RigRouter;
  }

  tabletOf(slot: number): TabletView {
    return this.tablets.find(({ slotFirst, slotLast }) => slotFirst <= slot && slot <= slotLast) as TabletView;
  }

  storeOf(slot: number): RigTablet {
    return this.stores[this.tabletOf(slot).id - 1] as RigTablet;
  }

  /** Of all tablets. */
  entries(): Map<string, Buffer> {
    return new Map(this.stores.flatMap((store) => [...store.entries()]));
  }

  setPorts(id: NodeId, redis: number, redisSingle: number): void {
    this.#changeNode(id, ({ ports }) => ({ ports: { ...ports, redis, redisSingle, peer: redis + 10_000 } }));
  }

  setAlive(id: NodeId, alive: boolean): void {
    this.#changeNode(id, () => ({ alive }));
  }

  /** 0: no leader. The view shows it at once; the new leader serves a few turns later (`elected`). */
  setLeader(tablet: number, leader: NodeId): void {
    this.tablets = this.tablets.map((each) => (each.id === tablet ? { ...each, leader } : each));
    (this.stores[tablet - 1] as RigTablet).beginTerm();
    this.#announce(tablet);
  }

  async elected(): Promise<void> {
    while (this.stores.some(({ replica }) => !replica.serving || !replica.isLeading)) await turns(1);
  }

  /** As kill -9: nothing of what it was doing goes on. Another node leads its tablets. */
  stop(id: NodeId): void {
    this.router(id).stop();
    const other = this.routers.find(({ isStopped }) => !isStopped);
    for (const tablet of this.tablets) if (tablet.leader === id) this.setLeader(tablet.id, other?.id ?? 0);
  }

  /** Ends the operations that wait for a leader, as their timeout would. */
  endWaiting(): void {
    for (const router of this.routers) router.endWaiting();
  }

  /** The test decides how operations end. */
  get hasOutcomes(): boolean {
    return this.nextOutcome !== undefined || this.outcomeOf !== alwaysDone;
  }

  /** Evaluates at the tablet, with the outcome that the test has asked for. */
  run(router: RigRouter, replica: Tablet, operation: TabletOperation): void {
    // A background sweep, which comes at any time, must not use up what is meant for a client.
    const outcome = ('slot' in operation ? this.nextOutcome : undefined) ?? this.outcomeOf();
    if (outcome !== Outcome.done && outcome !== Outcome.unknown) {
      this.nextOutcome = undefined;
      operation.complete(outcome);
      return;
    }
    this.#operations += 1;
    if (this.#operations % FLUSH_OPERATIONS === 0) setImmediate(this.host.tick);
    let isUnknown = false;
    const watched: TabletOperation = {
      get usesReserve() {
        return operation.usesReserve === true;
      },
      execute: (transaction) => {
        operation.execute(transaction);
        isUnknown = outcome === Outcome.unknown && (transaction as LeaderTransaction).wrote;
        if (isUnknown) this.nextOutcome = undefined;
      },
      complete: (real) => {
        if (!router.isStopped) operation.complete(isUnknown && real === Outcome.done ? Outcome.unknown : real);
      },
    };
    replica.submit(watched, true, this.isReadOnly);
  }

  #changeNode(id: NodeId, change: (node: NodeView) => Partial<NodeView>): void {
    this.nodes = this.nodes.map((node) => (node.id === id ? { ...node, ...change(node) } : node));
    this.version += 1;
  }

  #announce(tablet: number): void {
    const { term } = (this.stores[tablet - 1] as RigTablet).replica.raft;
    this.tablets = this.tablets.map((each) => (each.id === tablet ? { ...each, term } : each));
    this.version += 1;
    for (const router of this.routers) router.heard(this.tablets[tablet - 1] as TabletView);
  }
}

export class RigRouter implements Router {
  readonly id: NodeId;
  readonly scheduler: Scheduler;
  readonly watchers: TabletWatcher[] = [];
  isStopped = false;
  readonly #rig: RouterRig;
  readonly #leaders: LeaderTable = new LeaderTable(() => undefined);
  readonly #slots: SlotRouter;
  readonly #handlers = new Map<number, Handler>();
  /** Calls to this node that are not answered yet. */
  readonly #open = new Set<(reply: null) => void>();
  #view: ClusterView | undefined;
  #skipped_ms = 0;
  #expire = (): void => undefined;

  constructor(rig: RouterRig, id: NodeId, { clock, timeout_ms = 60_000 }: RigShape) {
    this.#rig = rig;
    this.id = id;
    // Tests stop the intervals of their clocks, to keep the doors' background still.
    this.scheduler = new Scheduler({
      monotonic_ms: () => clock.monotonic_ms(),
      endOfTurn: (callback) => clock.endOfTurn(callback),
      // The scheduler cancels a timer that has fired.
      after: (delay_ms, callback) => clock.every(delay_ms, callback),
    });
    const every = (interval_ms: number, callback: () => void): Timer => {
      let timer: Timer;
      const plan = (): void => {
        timer = clock.after(interval_ms, () => {
          plan();
          callback();
        });
      };
      plan();
      this.#expire = callback;
      return { cancel: () => timer.cancel() };
    };
    this.#slots = new SlotRouter({
      clock: { every, monotonic_ms: () => clock.monotonic_ms() + this.#skipped_ms } as Clock,
      self: () => id,
      leaders: this.#leaders,
      reachable: () => true,
      mayServe: () => !this.isStopped,
      patience_ms: timeout_ms,
    });
    const places = new Array<Place>(SLOT_COUNT);
    for (const { id: tablet, slotFirst, slotLast } of rig.tablets) {
      places.fill({ tablet, replica: this.#asOwn(rig.storeOf(slotFirst).replica) }, slotFirst, slotLast + 1);
    }
    this.#slots.setPlaces(places);
  }

  /** The shared replica as this node has it: a follower, unless the node leads. */
  #asOwn(replica: Tablet): Tablet {
    const leads = (): boolean => this.#rig.tablets[replica.id - 1]?.leader === this.id;
    const own: Pick<Tablet, 'serving' | 'raft' | 'overlay' | 'submit' | 'readNow' | 'readApplied'> = {
      get serving() {
        return leads() && replica.serving;
      },
      raft: replica.raft,
      overlay: replica.overlay,
      submit: (operation) => this.#rig.run(this, replica, operation),
      readNow: (read) => !this.#rig.hasOutcomes && replica.readNow(read, this.#rig.isReadOnly),
      readApplied: (operation) => replica.readApplied(operation),
    };
    return own as Tablet;
  }

  heard({ id, leader, term }: TabletView): void {
    this.#leaders.heard(id, leader, term);
    this.#slots.leaderChanged(id);
  }

  endWaiting(): void {
    this.#skipped_ms += 1e9;
    this.#expire();
  }

  stop(): void {
    this.isStopped = true;
    for (const answer of [...this.#open]) answer(null);
  }

  view(): ClusterView {
    const { version, clusterId, nodes, tablets, upgrade, formedVersion } = this.#rig;
    if (this.#view?.version !== version) {
      this.#view = { version, clusterId, self: this.id, nodes, tablets, formedVersion, ...(upgrade && { upgrade }) };
    }
    return this.#view;
  }

  submit(operation: RoutedOperation): void {
    if (!this.isStopped) this.#slots.submit(operation);
  }

  inBatch(work: () => void): void {
    this.#rig.host.requests.run(work);
  }

  inReadRun(work: () => void): void {
    this.#rig.host.requests.runReads(work);
  }

  overlayLedHere(slot: number): Overlay | undefined {
    return this.#slots.overlayLedHere(slot);
  }

  readNow(slot: number, read: TabletRead): boolean {
    return this.#slots.readNow(slot, read);
  }

  prefetch(operation: RoutedOperation, keys: readonly string[]): void {
    this.#slots.prefetch(operation, keys);
  }

  submitToTablet(tablet: number, operation: TabletOperation): void {
    if (this.isStopped) return;
    if (this.leads(tablet)) this.#rig.run(this, (this.#rig.stores[tablet - 1] as RigTablet).replica, operation);
    else operation.complete(Outcome.notLeader);
  }

  leads(tablet: number): boolean {
    return this.ledTablets().includes(tablet);
  }

  watchTablets(watcher: TabletWatcher): void {
    this.watchers.push(watcher);
  }

  ledTablets(): readonly number[] {
    const { tablets, stores } = this.#rig;
    return tablets
      .filter(({ id, leader }) => leader === this.id && stores[id - 1]?.replica.serving)
      .map(({ id }) => id);
  }

  call(
    node: NodeId,
    service: number,
    request: Uint8Array,
    onReply: (reply: Buffer | null, sent: boolean) => void,
  ): void {
    const rig = this.#rig;
    const other = rig.routers[node - 1];
    const handler = other?.handler(service);
    const tell = (reply: Buffer | null, sent: boolean): void =>
      void setImmediate(() => (rig.isDelayed() ? tell(reply, sent) : this.isStopped || onReply(reply, sent)));
    if (other === undefined || handler === undefined || other.isStopped || rig.unreachable.has(node)) {
      tell(null, false);
      return;
    }
    if (service !== Service.redisClock) rig.calls += 1;
    // Pub/sub and the readings of clocks have calls of their own, at any time.
    const isNext = rig.loseNextReply && service !== Service.redisPubSub && service !== Service.redisClock;
    if (isNext) rig.loseNextReply = false;
    const isLost = isNext || rig.isLost();
    const answer = (reply: Buffer | null): void => {
      if (other.#open.delete(answer)) tell(reply, true);
    };
    other.#open.add(answer);
    const copy = Buffer.from(request);
    setImmediate(() => {
      const refusal = rig.refusalOf(copy);
      if (refusal !== null) answer(refusal);
      else if (!other.isStopped) handler(this.id, copy, (reply) => answer(isLost ? null : Buffer.from(reply)));
    });
  }

  handler(service: number): Handler | undefined {
    return this.#handlers.get(service);
  }

  replyBacklog(): ReplyBacklog | undefined {
    return this.#rig.replyBacklog?.holdsUp ? this.#rig.replyBacklog : undefined;
  }

  serve(service: number, handler: Handler): void {
    this.#handlers.set(service, handler);
  }

  /** Whether a door would keep that node from being removed. */
  isNeeded = (_node: number): boolean => false;

  holdRemovals(isNeeded: (node: number) => boolean): void {
    this.isNeeded = isNeeded;
  }
}

function alwaysDone(): Outcome {
  return Outcome.done;
}
