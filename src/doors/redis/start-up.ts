/**
 * What a node has to learn before its ports answer. Until it knows its users nobody can be let in, and nobody kept out. A client of the
 * cluster port asks at once who leads what, and takes the answer of a node that does not know for that of an empty cluster.
 */
import type { Clock } from '../../base/clock.ts';
import type { Topology } from './execution/topology.ts';
import type { PortKind } from './server/connection-view.ts';

const LOOK_MS = 20;

export interface StartUpOptions {
  readonly clock: Clock;
  readonly topology: Topology;
  /** Resolves with true when this node knows the users as they are now; with false when it has to be asked again. */
  readonly catchUp: () => Promise<boolean>;
  /** After this long the cluster port opens although some tablet has no leader: it may not get one. */
  readonly patience_ms: number;
  readonly opened: (kind: PortKind) => void;
}

export class StartUp {
  readonly #options: StartUpOptions;
  #isOver = false;
  #tellDone: () => void = () => undefined;
  readonly #done = new Promise<void>((resolve) => {
    this.#tellDone = resolve;
  });

  constructor(options: StartUpOptions) {
    this.#options = options;
  }

  /** Resolves when both ports answer, or when the door has ended. */
  get whenDone(): Promise<void> {
    return this.#done;
  }

  async run(): Promise<void> {
    const { clock, topology, catchUp, patience_ms, opened } = this.#options;
    // Tablets are made after the first users: before that there may be none yet who will have to log in.
    await this.#until(() => topology.view().tablets.length > 0);
    while (!this.#isOver && !(await catchUp())) await this.#pause();
    if (this.#isOver) return;
    opened('single');
    const end_ms = clock.monotonic_ms() + patience_ms;
    await this.#until(() => !topology.hasHoles || clock.monotonic_ms() >= end_ms);
    if (this.#isOver) return;
    opened('cluster');
    this.#tellDone();
  }

  /** The door ends. */
  stop(): void {
    this.#isOver = true;
    this.#tellDone();
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!this.#isOver && !condition()) await this.#pause();
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      this.#options.clock.after(LOOK_MS, resolve);
    });
  }
}
