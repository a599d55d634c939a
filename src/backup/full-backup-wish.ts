import { setTimeout as pause } from 'node:timers/promises';

/** Ends the wait for the next full backup. Made while one is taken, it brings another, which has all that was there by then. */
export class FullBackupWish {
  #made = new AbortController();
  /** The chain that a reminder wants a successor of, and the one after which a wait goes on. */
  #outdated: string | undefined;
  #waitingAfter: string | undefined;

  make(): void {
    this.#made.abort();
  }

  /** Of a wish that an earlier writer accepted when `chain` was the newest. Any later backup fulfils it, also one that is under way. */
  remind(chain: string): void {
    this.#outdated = chain;
    if (this.#waitingAfter === chain) this.make();
  }

  async wait(newestChain: string, due_ms: number, signal: AbortSignal): Promise<void> {
    this.#waitingAfter = newestChain;
    if (this.#outdated === newestChain) this.make();
    await pause(due_ms, null, { signal: AbortSignal.any([signal, this.#made.signal]) }).catch(() => undefined);
    this.#waitingAfter = undefined;
    signal.throwIfAborted();
    this.#made = new AbortController();
  }
}
