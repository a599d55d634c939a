/**
 * Every node hears `backup --now`. Once a writer has accepted it, they keep it in memory until a new full backup is sealed. So the next
 * writer is told, too, if that one ends before it has stored any progress. A wish that nobody accepts has no effect.
 */

/** To the writer's process. With `after` it is a reminder, which may be repeated. */
export interface WishMessage {
  readonly after?: string;
}

interface Wish {
  /** The newest sealed one when the wish was made; undefined until that is known. */
  chain?: string | null;
}

export class KeptWish {
  readonly #newestChain: () => Promise<string | null>;
  readonly #tell: (message: WishMessage) => boolean;
  /** The last one that was heard, and the one that was accepted. */
  #heard: Wish | null = null;
  #wish: Wish | null = null;

  /** `tell` is false unless this node runs the writer. */
  constructor(newestChain: () => Promise<string | null>, tell: (message: WishMessage) => boolean) {
    this.#newestChain = newestChain;
    this.#tell = tell;
  }

  /** Whether the writer has been told. */
  make(): boolean {
    const wish: Wish = {};
    this.#heard = wish;
    // Now, since the backup may be sealed before this node hears that it was accepted.
    this.#newestChain().then(
      (chain) => {
        wish.chain ??= chain;
      },
      () => undefined,
    );
    const isTold = this.#tell({});
    if (isTold) this.keep();
    return isTold;
  }

  /** A writer has accepted the wish that was heard last. */
  keep(): void {
    this.#wish = this.#heard ?? this.#wish;
    this.#heard = null;
  }

  /** To be called about once a second. Never rejects. */
  async look(): Promise<void> {
    const wish = this.#wish;
    if (wish === null) return;
    const chain = await this.#newestChain().catch(() => undefined);
    if (chain === undefined || wish !== this.#wish) return;
    wish.chain ??= chain;
    // Without any chain, every writer begins with a full backup.
    if (chain === null || chain !== wish.chain) this.#wish = null;
    else this.#tell({ after: chain });
  }
}
