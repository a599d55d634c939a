/**
 * Followers stand by a leader until it tells them that it has stepped down, or its heartbeats stop. On a bad network that word waits
 * in a TCP stream for seconds, while enough heartbeats get through. So such a node stops its heartbeats, once.
 */
import type { Tablet } from '../../tablet/tablet.ts';

export class Vacancies {
  /** Led here, now or last. */
  readonly #led = new WeakSet<Tablet>();
  readonly #hasBadNetwork: () => boolean;
  readonly #mute: () => void;

  constructor(hasBadNetwork: () => boolean, mute: () => void) {
    this.#hasBadNetwork = hasBadNetwork;
    this.#mute = mute;
  }

  step(tablets: Iterable<Tablet>): void {
    const hasBadNetwork = this.#hasBadNetwork();
    let isVacant = false;
    for (const tablet of tablets) {
      if (tablet.raft.isLeader) this.#led.add(tablet);
      else if (tablet.raft.leader !== 0) this.#led.delete(tablet);
      else if (hasBadNetwork && this.#led.delete(tablet)) isVacant = true;
    }
    if (isVacant) this.#mute();
  }
}
