/**
 * The time of day by which data expires: the machine's own while that agrees with the cluster, else that of a majority of the
 * machines. Expiry cannot be undone, so no single clock is trusted with it (docs/operations/machines.md).
 *
 *   1. When the machine's wall clock is stepped, time goes on by the monotonic clock. The step counts once it has lasted
 *      `STEP_PATIENCE_MS`, or at once when the machine is known to have slept for that long.
 *   2. Time is corrected only as far as a majority of the members' clocks is certainly ahead of it, or certainly behind.
 *   3. Nodes vote with their machine's clock, never the corrected time: an error does not outlive the clock that made it.
 *   4. A process has no time of its own until a majority agrees on one, or a peer that has one tells it. Until then
 *      the time is the earliest that the clocks allow, and `doubt_ms` says how much later it may be.
 *
 * Leases do not use this clock. Liveness has to see the steps that are hidden here.
 */

import { type Clock, planFlush, type Timer } from '../base/clock.ts';
import type { Logger } from '../base/log.ts';
import { metadataVoters } from './placement/spread.ts';
import type { PeerCalls } from './transport/calls.ts';
import { type NodeId, Service } from './view.ts';

const COMPARE_INTERVAL_MS = 1_000;
/** A smaller change of the wall clock against the monotonic one is followed as it comes. */
const STEP_MS_MIN = 100;
export const STEP_PATIENCE_MS = 5_000;
/** A machine that is further from the majority is corrected, until it is within half of this again. */
const SKEW_MS_MAX = 250;
/** Some systems count their uptime in whole seconds. */
const UPTIME_ERROR_MS = 2_000;
/** Clocks that agree within this, round trips included, confirm a time. */
const CONFIRMED_WITHIN_MS = 1_000;
/** A process waits so long for the clocks of a majority before it serves by fewer. */
const MAJORITY_TIMEOUT_MS = 5_000;
/** Asks for the confirmed time after the machine's. */
const WITH_CLUSTER_TIME = Uint8Array.of(1);

export interface ClusterClockOptions {
  readonly machine: Clock;
  readonly calls: Pick<PeerCalls, 'call' | 'serve'>;
  /** One member of each other machine, dead or alive: a machine has one clock, however many processes read it. */
  readonly peers: () => readonly NodeId[];
  /** The number of machines as stored, which a process may know before it has its peers. */
  readonly members?: () => number;
  /** The number of metadata voters as stored. Zones can make it three where five would vote otherwise. */
  readonly voters?: () => number;
  readonly logger: Logger;
}

/** How far a member's clock is ahead of this machine's. It was read at some moment between request and reply. */
interface Reading {
  readonly least_ms: number;
  readonly most_ms: number;
}

export class ClusterClock implements Clock {
  /** Enough clocks have been heard to serve by this one. */
  isKnown = false;
  doubt_ms = 0;
  #isConfirmed = false;
  /** How many clocks the doubt rests on. */
  #doubtedBy = 0;
  #firstAskedAt_ms: number | undefined;
  readonly #options: ClusterClockOptions;
  readonly #machine: Clock;
  #lastWall_ms: number;
  /** Wall clock minus monotonic clock at the last look. */
  #offset_ms: number;
  #slept_ms: number;
  /** The sum of the steps that do not count yet. */
  #step_ms = 0;
  #steppedAt_ms = 0;
  #correction_ms = 0;
  /** The readings of the comparison under way. Replaced to discard the replies that are still to come. */
  #readings: Reading[] = [];
  readonly #jumpWatchers: (() => void)[] = [];
  /** The time in use minus the monotonic clock, when they were last called. */
  #toldOffset_ms = 0;

  constructor(options: ClusterClockOptions) {
    const { machine, calls } = options;
    this.#options = options;
    this.#machine = machine;
    this.#lastWall_ms = machine.wall_ms();
    this.#offset_ms = this.#lastWall_ms - machine.monotonic_ms();
    this.#slept_ms = machine.slept_ms?.() ?? 0;
    calls.serve(Service.clock, (_from, request, respond) => {
      const tellsClusterTime = request.length > 0 && this.#isConfirmed;
      const reply = Buffer.allocUnsafe(tellsClusterTime ? 16 : 8);
      reply.writeDoubleLE(this.#steady_ms());
      if (tellsClusterTime) reply.writeDoubleLE(this.wall_ms(), 8);
      respond(reply);
    });
  }

  start(): Timer {
    this.compare();
    return this.every(COMPARE_INTERVAL_MS, () => this.compare());
  }

  wall_ms(): number {
    return this.#steady_ms() + this.#correction_ms;
  }

  watchJumps(callback: () => void): void {
    this.#jumpWatchers.push(callback);
  }

  #tellOfJump(): void {
    const offset_ms = this.wall_ms() - this.monotonic_ms();
    if (Math.abs(offset_ms - this.#toldOffset_ms) < STEP_MS_MIN) return;
    this.#toldOffset_ms = offset_ms;
    for (const callback of this.#jumpWatchers) callback();
  }

  /** How far the machine's clock is ahead of the time in use; 0 while they agree. */
  get machineAhead_ms(): number {
    return this.#step_ms - this.#correction_ms;
  }

  monotonic_ms(): number {
    return this.#machine.monotonic_ms();
  }

  after(delay_ms: number, callback: () => void): Timer {
    return this.#machine.after(delay_ms, callback);
  }

  every(interval_ms: number, callback: () => void): Timer {
    return this.#machine.every(interval_ms, callback);
  }

  endOfThisTurn(callback: () => void): void {
    planFlush(this.#machine, callback);
  }

  endOfTurn(callback: () => void): void {
    this.#machine.endOfTurn(callback);
  }

  /** Asks all members for their clocks. Also called when one connects, so that a node knows the time before it leads. */
  compare(): void {
    this.#acceptLastingStep();
    const asked_ms = this.#steady_ms();
    const peers = this.#options.peers();
    const members = Math.max(peers.length + 1, this.#options.members?.() ?? 0);
    const readings: Reading[] = [{ least_ms: 0, most_ms: 0 }];
    this.#readings = readings;
    this.#judge(members);
    for (const peer of peers) {
      this.#options.calls.call(peer, Service.clock, WITH_CLUSTER_TIME, (reply) => {
        const answered_ms = this.#steady_ms();
        const readingAt = (at: number): Reading | null => {
          const told_ms = reply !== null && reply.length >= at + 8 ? reply.readDoubleLE(at) : Number.NaN;
          return Number.isFinite(told_ms) ? { least_ms: told_ms - answered_ms, most_ms: told_ms - asked_ms } : null;
        };
        const [machine, confirmed] = [readingAt(0), readingAt(8)];
        if (readings !== this.#readings || machine === null) return;
        readings.push(machine);
        if (confirmed !== null && !this.#isConfirmed) this.#confirm(confirmed);
        this.#judge(members);
      });
    }
  }

  /** The machine's wall clock without the steps that do not count yet. */
  #steady_ms(): number {
    const wall_ms = this.#machine.wall_ms();
    // Every operation asks; the second clock is read once a millisecond.
    if (wall_ms !== this.#lastWall_ms) {
      this.#lastWall_ms = wall_ms;
      const offset_ms = wall_ms - this.#machine.monotonic_ms();
      if (Math.abs(offset_ms - this.#offset_ms) < STEP_MS_MIN) this.#offset_ms = offset_ms;
      else this.#noteStep();
    }
    return this.#lastWall_ms - this.#step_ms;
  }

  #noteStep(): void {
    // Read again: the thread may just not have been scheduled between the two clocks.
    this.#lastWall_ms = this.#machine.wall_ms();
    const now_ms = this.#machine.monotonic_ms();
    const by_ms = Math.round(this.#lastWall_ms - now_ms - this.#offset_ms);
    this.#offset_ms = this.#lastWall_ms - now_ms;
    if (Math.abs(by_ms) < STEP_MS_MIN) return;
    this.#readings = [];
    const sleep_ms = (this.#machine.slept_ms?.() ?? 0) - this.#slept_ms;
    this.#slept_ms += sleep_ms;
    if (Math.abs(by_ms - sleep_ms) < Math.min(UPTIME_ERROR_MS, by_ms / 2)) return;
    this.#options.logger.warn({ by_ms }, 'the clock of this machine has jumped; expiry does not follow it yet');
    this.#steppedAt_ms = now_ms;
    this.#step_ms += by_ms;
    if (Math.abs(this.#step_ms) < STEP_MS_MIN) this.#step_ms = 0;
  }

  /** The step becomes this machine's vote. Time stays as it is until a majority votes alike. */
  #acceptLastingStep(): void {
    this.#steady_ms();
    if (this.monotonic_ms() - this.#steppedAt_ms < STEP_PATIENCE_MS) return;
    this.#correction_ms -= this.#step_ms;
    this.#step_ms = 0;
  }

  #judge(members: number): void {
    this.#firstAskedAt_ms ??= this.monotonic_ms();
    const hasWaited = this.monotonic_ms() - this.#firstAskedAt_ms >= MAJORITY_TIMEOUT_MS;
    const majority = majorityOf(members);
    const voters = this.#options.voters?.() === 3 ? 3 : metadataVoters(members);
    const heard = this.#readings.length;
    if (heard >= majority) {
      const range = this.#rangeOf(majority);
      if (this.#isConfirmed) this.#follow(range);
      else if (range.most_ms - range.least_ms <= CONFIRMED_WITHIN_MS) this.#confirm(range);
      else this.#doubt(range);
    } else if (!this.#isConfirmed && hasWaited && heard >= Math.max(majorityOf(voters), this.#doubtedBy)) {
      // So few can elect a metadata leader, and serve. But the first to answer do not overrule what more have said.
      this.#doubt(this.#rangeOf(heard));
    }
    this.#tellOfJump();
  }

  /** So many of the clocks are at least at its one end, and so many at most at the other. */
  #rangeOf(clocks: number): Reading {
    return {
      least_ms: this.#readings.map(({ least_ms }) => least_ms).sort((a, b) => b - a)[clocks - 1] as number,
      most_ms: this.#readings.map(({ most_ms }) => most_ms).sort((a, b) => a - b)[clocks - 1] as number,
    };
  }

  #confirm(range: Reading): void {
    this.isKnown = true;
    this.#isConfirmed = true;
    this.doubt_ms = 0;
    this.#correction_ms = 0;
    this.#follow(range);
  }

  #doubt({ least_ms, most_ms }: Reading): void {
    if (!this.isKnown) {
      this.#options.logger.warn(
        { apart_ms: Math.round(most_ms - least_ms) },
        'no majority of the clocks agrees yet; until then keys expire by the earliest one',
      );
    }
    this.isKnown = true;
    this.#doubtedBy = this.#readings.length;
    this.#correction_ms = Math.floor(least_ms);
    this.doubt_ms = Math.ceil(most_ms - least_ms);
  }

  #follow({ least_ms, most_ms }: Reading): void {
    const before_ms = this.#correction_ms;
    const wanted_ms = Math.round(Math.min(Math.max(before_ms, least_ms), most_ms));
    const tolerance_ms = before_ms === 0 ? SKEW_MS_MAX : SKEW_MS_MAX / 2;
    this.#correction_ms = Math.abs(wanted_ms) > tolerance_ms ? wanted_ms : 0;
    const by_ms = this.#correction_ms - before_ms;
    if (Math.abs(by_ms) <= SKEW_MS_MAX) return;
    this.#options.logger.warn(
      { by_ms, machineAhead_ms: this.machineAhead_ms },
      'the time for expiry was set to that of most machines; check their time service',
    );
  }
}

function majorityOf(members: number): number {
  return Math.floor(members / 2) + 1;
}
