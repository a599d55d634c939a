/**
 * Gives the tablets their ticks, and lets those sleep that have nothing to do, so that an idle tablet costs next to nothing.
 *
 * A follower sleeps whenever it is quiet (raft/quiet.ts); a leader after one more heartbeat, which tells its followers what is
 * committed and what all have. A sleeper gets the next tick when it becomes dirty, or when the support of any node changes. Sleeping
 * leaders still send a rare heartbeat, so that whatever a lost message has left undone is done in the end.
 */
import type { Clock } from '../base/clock.ts';
import type { SupportSource } from './peers/peer-link.ts';
import type { Tablet } from './tablet.ts';

const SLEEPING_HEARTBEAT_TICKS = 200;
/** With more leaders than this they take turns. */
const SLEEPING_HEARTBEATS_MAX = 128;

export interface TickerOptions {
  readonly clock: Clock;
  readonly support: SupportSource;
  readonly heartbeatTicks: number;
  readonly tablets: ReadonlyMap<number, Tablet>;
  readonly markDirty: (tablet: Tablet) => void;
}

interface Generations {
  readonly given: number;
  readonly taken: number;
}

/**
 * It is the replicas' source of support. During a tick, in which no read is served, all get the answers of its beginning: so those
 * are what a sleeper has last seen, and the clock is read once for each node.
 */
export class Ticker implements SupportSource {
  readonly #options: TickerOptions;
  readonly #awake = new Set<Tablet>();
  /** For how many ticks each tablet has been quiet, and with which last entry. */
  readonly #quiet = new WeakMap<Tablet, { ticks: number; lastIndex: number }>();
  readonly #support = new Map<number, Generations>();
  #isTicking = false;
  #ticks = 0;
  #lastAwakeTick = 0;

  constructor(options: TickerOptions) {
    this.#options = options;
  }

  get awakeCount(): number {
    return this.#awake.size;
  }

  /** The tick since which all tablets sleep; null while one is awake. What was seen of them holds while it stays the same. */
  get asleepSince(): number | null {
    return this.#awake.size > 0 ? null : this.#lastAwakeTick;
  }

  supportFor(node: number): number {
    return this.#isTicking ? this.#generations(node).given : this.#options.support.supportFor(node);
  }

  supportFrom(node: number): number {
    return this.#isTicking ? this.#generations(node).taken : this.#options.support.supportFrom(node);
  }

  /** It gets the next tick, and sleeps on if nothing has changed. */
  stir(tablet: Tablet): void {
    tablet.schedule.isAsleep = false;
    this.#awake.add(tablet);
  }

  tick(): void {
    const { clock, tablets } = this.#options;
    if (this.#hasSupportChanged()) {
      this.#support.clear();
      for (const tablet of tablets.values()) this.stir(tablet);
    }
    if (++this.#ticks % SLEEPING_HEARTBEAT_TICKS === 0) this.#beatInSleep(this.#ticks / SLEEPING_HEARTBEAT_TICKS);
    if (this.#awake.size === 0) return;
    this.#lastAwakeTick = this.#ticks;
    const now_ms = clock.monotonic_ms();
    this.#isTicking = true;
    for (const tablet of this.#awake) {
      if (tablets.get(tablet.id) === tablet && this.#tick(tablet, now_ms)) continue;
      tablet.schedule.isAsleep = true;
      this.#awake.delete(tablet);
    }
    this.#isTicking = false;
  }

  /** Many at once, so that they share a frame. */
  #beatInSleep(round: number): void {
    const { tablets, markDirty } = this.#options;
    const leaders = [...tablets.values()].filter(({ raft }) => raft.isLeader);
    const turns = Math.ceil(leaders.length / SLEEPING_HEARTBEATS_MAX);
    for (let at = round % turns; at < leaders.length; at += turns) {
      const tablet = leaders[at] as Tablet;
      if (tablet.schedule.isAsleep && tablet.raft.sendHeartbeats()) markDirty(tablet);
    }
  }

  /** False when it needs no more. */
  #tick(tablet: Tablet, now_ms: number): boolean {
    const { raft } = tablet;
    tablet.expire(now_ms);
    if (raft.needsAllVotes && raft.leader !== 0) raft.needsAllVotes = tablet.appliedTerm !== raft.term;
    if (tablet.installing) {
      raft.tickWhileInstalling();
      return true;
    }
    raft.tick();
    if (raft.hasReady()) this.#options.markDirty(tablet);
    const isWaiting = raft.votesWithheld || raft.needsAllVotes || !tablet.isIdle;
    let quiet = this.#quiet.get(tablet);
    if (quiet === undefined) {
      quiet = { ticks: 0, lastIndex: 0 };
      this.#quiet.set(tablet, quiet);
    }
    const isQuiet = quiet.lastIndex === raft.lastIndex && !isWaiting && raft.isQuiet;
    quiet.lastIndex = raft.lastIndex;
    quiet.ticks = isQuiet ? quiet.ticks + 1 : 0;
    return raft.isLeader ? quiet.ticks <= this.#options.heartbeatTicks : !isQuiet;
  }

  #generations(node: number): Generations {
    let generations = this.#support.get(node);
    if (generations === undefined) {
      const { support } = this.#options;
      generations = { given: support.supportFor(node), taken: support.supportFrom(node) };
      this.#support.set(node, generations);
    }
    return generations;
  }

  #hasSupportChanged(): boolean {
    const { support } = this.#options;
    for (const [node, { given, taken }] of this.#support) {
      if (support.supportFor(node) !== given || support.supportFrom(node) !== taken) return true;
    }
    return false;
  }
}
