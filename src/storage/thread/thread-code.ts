import { statSync } from 'node:fs';

/** What the threads of a node's stores run: the code that was installed when the node started. */
export class StoreThreadCode {
  readonly file: URL;
  readonly #identity: string;
  #warn: ((error: unknown) => void) | undefined;

  /** `file` is the built program of the thread. `warn` is told of the first thread that cannot start. */
  constructor(file: URL, warn?: (error: unknown) => void) {
    this.file = file;
    this.#identity = this.#identityNow();
    this.#warn = warn;
  }

  get isReplaced(): boolean {
    return this.#identityNow() !== this.#identity;
  }

  failedToStart(error: unknown): void {
    this.#warn?.(error);
    this.#warn = undefined;
  }

  #identityNow(): string {
    const stats = statSync(this.file, { throwIfNoEntry: false });
    return [stats?.ino, stats?.mtimeMs, stats?.size].join();
  }
}
