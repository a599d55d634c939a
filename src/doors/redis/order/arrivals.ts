/**
 * The leader's side of the lanes of other nodes (lane.ts): a step is evaluated only if the one before it in its flight was, so that
 * the lane can send both again in their order. A lane that is forgotten costs one retry.
 */

import { threshold } from '../../../base/thresholds.ts';
import type { NodeId } from '../../../cluster/view.ts';

const LANES_MAX = threshold('redis.rememberedLanes', 65_536);

export interface ArrivedRun {
  /** Evaluates what it can. False: it has to wait, and so have the runs behind it. */
  proceed(): boolean;
  /** Lets it and the runs behind it proceed. */
  nextTurn(): void;
  /** Its client has gone. */
  dropReads(): void;
}

export class ArrivedLane {
  /** The runs of its newest flight that are not wholly evaluated. */
  runs: ArrivedRun[] = [];
  /** The highest that was evaluated. */
  #position: number | undefined;
  /** A step was refused or dropped since: nothing may follow it. */
  #isBroken = false;

  admits(position: number, isFollowing: boolean): boolean {
    if (this.#position === undefined) return !isFollowing;
    const ahead = (position - this.#position) | 0;
    // One that is behind was given up by its sender, who has gone on.
    return isFollowing ? ahead === 1 && !this.#isBroken : ahead > 0;
  }

  /** Whether a later step has been evaluated. Positions wrap around. */
  hasPassed(position: number): boolean {
    return this.#position !== undefined && ((position - this.#position) | 0) < 0;
  }

  evaluated(position: number): void {
    // A step of a window may be late.
    if (this.hasPassed(position)) return;
    this.#position = position;
    this.#isBroken = false;
  }

  /** A step was refused, or what was evaluated has been dropped. */
  dropped(): void {
    this.#isBroken = true;
  }
}

export class Arrivals {
  /** By node and lane. */
  #recent = new Map<number, ArrivedLane>();
  #older = new Map<number, ArrivedLane>();

  /** `id`: 0 for a command that is alone. */
  laneOf(from: NodeId, id: number): ArrivedLane {
    if (id === 0) return new ArrivedLane();
    const key = from * 2 ** 32 + id;
    let lane = this.#recent.get(key);
    if (lane !== undefined) return lane;
    lane = this.#older.get(key) ?? new ArrivedLane();
    if (this.#recent.size >= LANES_MAX.value) {
      this.#older = this.#recent;
      this.#recent = new Map();
    }
    this.#recent.set(key, lane);
    return lane;
  }
}
