/**
 * The leader's side of the lanes of other nodes (lane.ts): a step is evaluated only if the one before it in its flight was, so that
 * the lane can send both again in their order. A lane that is forgotten costs one retry.
 */

import { threshold } from '../../../base/thresholds.ts';
import type { NodeId } from '../../../cluster/view.ts';

/** Where a forwarded command stands. */
export interface Place {
  /** 0 for a command that is alone. */
  readonly lane: number;
  readonly position: number;
  readonly isFollowing: boolean;
  /** The leader's term as the sender knew it. In a later one, the sender may have given the command up and gone on. */
  readonly term: number;
  /** Of a step of a window, whose claim stands for all of the above; otherwise 0. */
  readonly ticket: number;
  readonly endsClaim: boolean;
}

const LANES_MAX = threshold('redis.rememberedLanes', 65_536);

interface LaneState {
  /** The highest that was evaluated. */
  position: number;
  /** A step was refused or dropped since: nothing may follow it. */
  isBroken: boolean;
}

export class Arrivals {
  /** By node and lane. */
  #recent = new Map<number, LaneState>();
  #older = new Map<number, LaneState>();

  admits(from: NodeId, place: Place, term: number): boolean {
    if (term > place.term) return false;
    const lane = this.#laneOf(from, place);
    if (lane === undefined || place.lane === 0) return !place.isFollowing;
    const ahead = aheadOf(lane, place);
    // One that is behind was given up by its sender, who has gone on.
    return place.isFollowing ? ahead === 1 && !lane.isBroken : ahead > 0;
  }

  evaluated(from: NodeId, place: Place): void {
    if (this.#recent.size >= LANES_MAX.value) {
      this.#older = this.#recent;
      this.#recent = new Map();
    }
    const lane = this.#laneOf(from, place) ?? { position: place.position, isBroken: false };
    // A step of a window may be late.
    if (aheadOf(lane, place) < 0) return;
    lane.position = place.position;
    lane.isBroken = false;
    this.#recent.set(keyOf(from, place), lane);
  }

  /** The step was refused, or what was evaluated has been dropped. */
  dropped(from: NodeId, place: Place): void {
    const lane = this.#laneOf(from, place);
    if (lane !== undefined) lane.isBroken = true;
  }

  #laneOf(from: NodeId, place: Place): LaneState | undefined {
    const key = keyOf(from, place);
    return this.#recent.get(key) ?? this.#older.get(key);
  }
}

/** Positions wrap around. */
function aheadOf(lane: LaneState, { position }: Place): number {
  return (position - lane.position) | 0;
}

function keyOf(from: NodeId, { lane }: Place): number {
  return from * 2 ** 32 + lane;
}
