/** A few failed starts of a standby take less than a second, and have its data replaced. Those that an error of the disk explains count only when it has lasted. */
import { READ_PATIENCE_MS } from '../../../storage/failed-reads.ts';

/** A call that the system has refused, in the words of Node.js and of PostgreSQL. */
const MAY_PASS =
  /\b(EIO|ESTALE|ENOMEM|EMFILE|ENFILE)\b|Input\/output error|Stale file handle|Cannot allocate memory|Too many open files/;

/** The settings ask for more than the machine has. That does not pass, and the next start is to leave them out. */
const TOO_LARGE = /shared memory/;

export class RefusedStarts {
  #since_ms: number | null = null;

  /** True when this failure says nothing about the data yet. */
  mayPass(error: unknown, now_ms: number): boolean {
    if (!MAY_PASS.test(String(error)) || TOO_LARGE.test(String(error))) return false;
    this.#since_ms ??= now_ms;
    return now_ms - this.#since_ms < READ_PATIENCE_MS;
  }

  /** A start has succeeded. */
  forget(): void {
    this.#since_ms = null;
  }
}
