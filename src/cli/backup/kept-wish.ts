/**
 * Every node hears `backup --now`, and keeps it in memory until a new full backup is sealed. So the next writer is told, too, if the
 * one that accepted it ends before it has stored any progress.
 */

/** Until a writer accepts, the request itself is repeated, after at most 5 s. A reminder ahead of it would make two backups. */
const QUIET_LOOKS = 7;

/** To the writer's process. With `after` it is a reminder, which may be repeated. */
export interface WishMessage {
  readonly after?: string;
}

interface Wish {
  /** The newest sealed one when the wish was made; undefined until that is known. */
  chain?: string | null;
  looks: number;
}

export class KeptWish {
  readonly #newestChain: () => Promise<string | null>;
  readonly #tell: (message: WishMessage) => boolean;
  #wish: Wish | null = null;

  /** `tell` is false unless this node runs the writer. */
  constructor(newestChain: () => Promise<string | null>, tell: (message: WishMessage) => boolean) {
    this.#newestChain = newestChain;
    this.#tell = tell;
  }

  /** Whether the writer has been told. */
  make(): boolean {
    this.#wish = { looks: 0 };
    void this.look();
    return this.#tell({});
  }

  /** To be called about once a second. Never rejects. */
  async look(): Promise<void> {
    const wish = this.#wish;
    if (wish === null) return;
    const isQuiet = wish.looks++ >= QUIET_LOOKS;
    const chain = await this.#newestChain().catch(() => undefined);
    if (chain === undefined || wish !== this.#wish) return;
    wish.chain ??= chain;
    // Without any chain, every writer begins with a full backup.
    if (chain === null || chain !== wish.chain) this.#wish = null;
    else if (isQuiet) this.#tell({ after: chain });
  }
}
