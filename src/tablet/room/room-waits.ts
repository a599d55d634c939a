/**
 * Where work waits that has found no room on the disk. It waits here and holds nothing, above all not its turn at the store: whatever
 * makes room has to get past it.
 */
import { isNoRoom } from '../../storage/errors.ts';

export class RoomWaits {
  /** What each piece of work has failed with, until it has succeeded. */
  readonly #errors = new Map<object, Error>();
  #sleepers: (() => void)[] = [];
  #isOver = false;

  /** Null while nothing lacks room. */
  get error(): Error | null {
    return this.#errors.values().next().value ?? null;
  }

  /** Repeats `attempt` at each `wake` for as long as it finds no room. Rejects for that reason only after `giveUp`. */
  async retry<T>(attempt: () => Promise<T>): Promise<T> {
    try {
      for (;;) {
        try {
          return await attempt();
        } catch (error) {
          if (!isNoRoom(error) || this.#isOver) throw error;
          this.#errors.set(attempt, error);
          await new Promise<void>((resolve) => this.#sleepers.push(resolve));
          if (this.#isOver) throw error;
        }
      }
    } finally {
      this.#errors.delete(attempt);
    }
  }

  wake(): void {
    for (const wake of this.#sleepers.splice(0)) wake();
  }

  /** The node stops. Its next start does what was left undone. */
  giveUp(): void {
    this.#isOver = true;
    this.wake();
  }
}
