/**
 * Finds the tablet of a slot and brings an operation to its leader: evaluates it here, says where else it belongs, or keeps it
 * waiting while there is no leader.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import type { Overlay } from '../../storage/overlay/overlay.ts';
import { Outcome, type TabletRead } from '../../tablet/operation.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { NodeId, RoutedOperation, TabletId } from '../view.ts';
import type { LeaderTable } from './leader-table.ts';
import { SlotLoad } from './slot-load.ts';

export interface Place {
  readonly tablet: TabletId;
  /** This node's replica, if it has one. */
  readonly replica: Tablet | undefined;
}

interface Waiting {
  readonly operation: RoutedOperation;
  readonly until_ms: number;
  /** Rises with each operation that begins to wait. */
  readonly arrival: number;
}

/** Operations that wait for leaders on one node; more are refused, because they hold memory and clients' patience. */
const WAITING_MAX = 100_000;
const EXPIRE_INTERVAL_MS = 20;

export class SlotRouter {
  readonly load = new SlotLoad();
  /** Set while the cluster takes no writes. A replica with a gap is between two states that may be read. */
  standby: { hasGap(replica: Tablet): boolean } | null = null;
  readonly #clock: Clock;
  readonly #self: () => NodeId;
  readonly #leaders: LeaderTable;
  readonly #reachable: (node: NodeId) => boolean;
  readonly #mayServe: () => boolean;
  readonly #patience_ms: number;
  /** Runs only while something waits: an idle node does not wake up for it. */
  #timer: Timer | null = null;
  /** Index: slot. Undefined before the cluster is formed. */
  #places: (Place | undefined)[] = [];
  /** By tablet; key 0 holds what came before the slots were known. */
  readonly #waiting = new Map<TabletId, Waiting[]>();
  #waitingCount = 0;
  #arrivals = 0;
  /** Something waits only because this node could not serve. */
  #wasBarred = false;
  #draining = false;

  constructor(options: {
    clock: Clock;
    self: () => NodeId;
    leaders: LeaderTable;
    reachable: (node: NodeId) => boolean;
    /** False while this node's catalog or clock cannot be trusted: its replicas execute nothing. */
    mayServe: () => boolean;
    patience_ms: number;
  }) {
    this.#clock = options.clock;
    this.#self = options.self;
    this.#leaders = options.leaders;
    this.#reachable = options.reachable;
    this.#mayServe = options.mayServe;
    this.#patience_ms = options.patience_ms;
  }

  get waitingCount(): number {
    return this.#waitingCount;
  }

  place(slot: number): Place | undefined {
    return this.#places[slot];
  }

  /** The slots' tablets have changed. */
  setPlaces(places: (Place | undefined)[]): void {
    this.#places = places;
    for (const tablet of [...this.#waiting.keys()]) this.leaderChanged(tablet);
  }

  /** Once the node serves again, in order of arrival: a connection's commands may wait for several tablets. */
  #releaseBarred(): void {
    if (!this.#wasBarred || !this.#mayServe()) return;
    this.#wasBarred = false;
    const now_ms = this.#clock.monotonic_ms();
    for (const waiting of this.#takeAll().sort((a, b) => a.arrival - b.arrival)) this.#againOrRefuse(waiting, now_ms);
  }

  #takeAll(): Waiting[] {
    const all = [...this.#waiting.values()].flat();
    this.#waiting.clear();
    this.#waitingCount = 0;
    return all;
  }

  submit(operation: RoutedOperation): void {
    const place = this.#places[operation.slot];
    if (place === undefined) {
      this.#wait(0, operation);
      return;
    }
    const replica = place.replica;
    if (this.#servesHere(place) && replica !== undefined) {
      // A node, or a leader whose transfer has failed, serves again without an event: what has waited for it comes first.
      if (this.#waitingCount > 0) this.leaderChanged(place.tablet);
      this.load.count(operation.slot);
      replica.submit(operation, true, this.standby !== null);
      return;
    }
    if (operation.staleRead && replica !== undefined && this.#mayReadStale(replica) && replica.readApplied(operation))
      return;
    const leader = this.#leaderElsewhere(place);
    if (leader !== 0) operation.elsewhere(leader);
    else this.#wait(place.tablet, operation);
  }

  /** As `Router.prefetch`. */
  prefetch({ slot, staleRead }: RoutedOperation, keys: readonly string[]): void {
    const replica = this.#places[slot]?.replica;
    if (replica !== undefined && (replica.serving || staleRead) && !this.#draining)
      for (const key of keys) replica.overlay.prefetch(key);
  }

  /** As `Router.overlayLedHere`. */
  overlayLedHere(slot: number): Overlay | undefined {
    const replica = this.#places[slot]?.replica;
    return replica?.serving ? replica.overlay : undefined;
  }

  /** As `Router.readNow`. */
  readNow(slot: number, read: TabletRead): boolean {
    const place = this.#places[slot];
    if (place === undefined || this.#waitingCount > 0 || !this.#servesHere(place)) return false;
    const isFinal = (place.replica as Tablet).readNow(read, this.standby !== null);
    if (isFinal) this.load.count(slot);
    return isFinal;
  }

  /**
   * 0 while another node is not known to lead. A leader of an older term than this node's replica has come to know is none any more: it
   * would send the client back, maybe to this node, which has won the election and does not serve yet.
   */
  #leaderElsewhere({ tablet, replica }: Place): NodeId {
    const known = this.#leaders.get(tablet);
    if (known === undefined || known.node === 0 || known.node === this.#self()) return 0;
    if (replica !== undefined && known.term < replica.raft.term) return 0;
    return this.#reachable(known.node) ? known.node : 0;
  }

  /** Tries again what waits for this tablet, because its leader may be known now. */
  leaderChanged(tablet: TabletId): void {
    this.#releaseBarred();
    const waiting = this.#waiting.get(tablet);
    if (waiting === undefined) return;
    this.#waiting.delete(tablet);
    this.#waitingCount -= waiting.length;
    for (const each of waiting) this.#again(each);
  }

  /** The node stops. Refuses what waits and whatever would have to wait from now on, and serves no more stale reads. */
  drain(): void {
    this.#draining = true;
    this.#timer?.cancel();
    this.#timer = null;
    for (const { operation } of this.#takeAll()) refuseForStop(operation);
  }

  #servesHere({ replica }: Place): boolean {
    if (replica?.serving !== true) return false;
    if (this.#mayServe()) return this.standby === null || !this.standby.hasGap(replica);
    this.#wasBarred = true;
    return false;
  }

  /**
   * The replicas of a node that stops are fed no more, and their store is closed without waiting for a read that has paused. A leader
   * needs no such check, as it steps down. Nor does a node that an operator has drained: its replicas follow as before.
   */
  #mayReadStale(replica: Tablet): boolean {
    return !this.#draining && this.#mayServe() && !this.standby?.hasGap(replica);
  }

  #againOrRefuse(waiting: Waiting, now_ms: number): void {
    if (waiting.until_ms <= now_ms) waiting.operation.complete(Outcome.unavailable);
    else this.#again(waiting);
  }

  #again(waiting: Waiting): void {
    const { operation } = waiting;
    const place = this.#places[operation.slot];
    if (place === undefined || (!this.#servesHere(place) && this.#leaderElsewhere(place) === 0)) {
      this.#push(place?.tablet ?? 0, waiting);
    } else {
      this.submit(operation);
    }
  }

  #wait(tablet: TabletId, operation: RoutedOperation): void {
    if (this.#draining) refuseForStop(operation);
    else if (this.#waitingCount >= WAITING_MAX) operation.complete(Outcome.overloaded);
    else {
      const until_ms = this.#clock.monotonic_ms() + this.#patience_ms;
      this.#push(tablet, { operation, until_ms, arrival: this.#arrivals++ });
    }
  }

  #push(tablet: TabletId, waiting: Waiting): void {
    const list = this.#waiting.get(tablet);
    if (list === undefined) this.#waiting.set(tablet, [waiting]);
    else list.push(waiting);
    this.#waitingCount += 1;
    this.#timer ??= this.#clock.every(EXPIRE_INTERVAL_MS, () => this.#expire());
  }

  #expire(): void {
    if (this.#waitingCount === 0) {
      this.#timer?.cancel();
      this.#timer = null;
      return;
    }
    this.#releaseBarred();
    const now_ms = this.#clock.monotonic_ms();
    for (const tablet of [...this.#waiting.keys()]) {
      // What has run for an earlier tablet may have set this one's list going.
      const list = this.#waiting.get(tablet) ?? [];
      // A node that was thought dead may be back without a new leader: that is no event, so it is looked at here.
      this.#waiting.delete(tablet);
      this.#waitingCount -= list.length;
      for (const waiting of list) this.#againOrRefuse(waiting, now_ms);
    }
  }
}

/** Only the clients of this node lose anything by its stop. */
function refuseForStop(operation: RoutedOperation): void {
  operation.complete(operation.isForwarded === true ? Outcome.notLeader : Outcome.unavailable);
}
