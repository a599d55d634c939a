/**
 * Followers stand by a leader until it tells them that it has stepped down, or its heartbeats stop. On a bad network that word waits
 * in a TCP stream for seconds, while enough heartbeats get through. So such a node stops its heartbeats, once.
 */
import type { Tablet } from '../../tablet/tablet.ts';

/** A silent node is cut off, and in a pair so is its peer: without this pause each silence would cause the next. */
const MUTE_INTERVAL_MS = 10_000;

export class Vacancies {
  /** Led here, now or last. */
  readonly #led = new WeakSet<Tablet>();
  readonly #mayMute: () => boolean;
  readonly #mute: () => void;
  #sinceMute_ms = MUTE_INTERVAL_MS;

  constructor(mayMute: () => boolean, mute: () => void) {
    this.#mayMute = mayMute;
    this.#mute = mute;
  }

  /** The leader of the tablet, as this node knows it, has changed. */
  changed(tablet: Tablet): void {
    if (tablet.raft.isLeader) this.#led.add(tablet);
    else if (tablet.raft.leader !== 0) this.#led.delete(tablet);
  }

  step(tablets: Iterable<Tablet>, interval_ms: number): void {
    this.#sinceMute_ms += interval_ms;
    if (!this.#mayMute()) return;
    let isVacant = false;
    for (const tablet of tablets) {
      if (tablet.raft.leader === 0 && this.#led.delete(tablet)) isVacant ||= othersAreMajority(tablet);
    }
    if (!isVacant || this.#sinceMute_ms < MUTE_INTERVAL_MS) return;
    this.#sinceMute_ms = 0;
    this.#mute();
  }
}

function othersAreMajority({ confState }: Tablet): boolean {
  return confState.voters.length > 2;
}
