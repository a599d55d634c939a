/** What one operation has added to its log entry. All of it stays in memory until it commits, and may be far more than its arguments. */
import type { Transaction } from '../../../tablet/operation.ts';
import { commandLimit } from './gathering.ts';

export class LogGrowth {
  /** Of the entry, at the first check. */
  #spareBytes = -1;

  /** An operation begins. */
  clear(): void {
    this.#spareBytes = -1;
  }

  /** Before the operation writes more. Throws if a command may not hold so many copies of what it has written since its first check. */
  check({ spareBytes = 0 }: Transaction, copies: number): void {
    if (this.#spareBytes < 0) this.#spareBytes = spareBytes;
    if (copies * (this.#spareBytes - spareBytes) > commandLimit.bytes_max) throw commandLimit.refusal();
  }
}
