/**
 * The leader's side of the lanes of other nodes (lane.ts): a step is evaluated only if the one before it in its flight was, so that
 * the lane can send both again in their order. A lane that is forgotten costs one retry.
 */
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

const LANES_MAX = 65_536;

export class Arrivals {
  /** The position that was evaluated last, by node and lane. */
  #recent = new Map<number, number>();
  #older = new Map<number, number>();

  admits(from: NodeId, place: Place, term: number): boolean {
    if (term > place.term) return false;
    const key = keyOf(from, place);
    const last = this.#recent.get(key) ?? this.#older.get(key);
    if (last === undefined || place.lane === 0) return !place.isFollowing;
    // Positions wrap around. One that is behind was given up by its sender, who has gone on.
    const ahead = (place.position - last) | 0;
    return place.isFollowing ? ahead === 1 : ahead > 0;
  }

  evaluated(from: NodeId, place: Place): void {
    if (this.#recent.size >= LANES_MAX) {
      this.#older = this.#recent;
      this.#recent = new Map();
    }
    this.#recent.set(keyOf(from, place), place.position);
  }

  /** What was evaluated has been dropped. */
  dropped(from: NodeId, place: Place): void {
    this.#recent.delete(keyOf(from, place));
    this.#older.delete(keyOf(from, place));
  }
}

function keyOf(from: NodeId, { lane }: Place): number {
  return from * 2 ** 32 + lane;
}
