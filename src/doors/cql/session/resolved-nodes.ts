/** CQL names nodes by address only, so drivers learn of a node that has a host name by what that resolves to. */
import { isIP } from 'node:net';
import type { Clock, Timer } from '../../../base/clock.ts';
import type { ClusterView, Router } from '../../../cluster/view.ts';

/** Null when the name does not resolve. */
export type Resolve = (name: string) => Promise<string | null>;

/** Also when the view changes: a container comes back under another address. */
const REFRESH_MS = 5_000;

export class ResolvedNodes {
  readonly #router: Pick<Router, 'view'>;
  readonly #clock: Clock;
  readonly #resolve: Resolve;
  readonly #addresses = new Map<string, string>();
  #changes = 0;
  #asked = { version: -1, at_ms: 0 };
  #listener: (() => void) | undefined;
  #refresh: Timer | undefined;

  constructor(router: Pick<Router, 'view'>, clock: Clock, resolve: Resolve) {
    this.#router = router;
    this.#clock = clock;
    this.#resolve = resolve;
  }

  /** The listener is to ask for the view: an address has changed, or names are due to be looked up again. */
  watchAddresses(listener: () => void): () => void {
    this.#listener = listener;
    return () => {
      this.#listener = undefined;
      this.#refresh?.cancel();
    };
  }

  /** The cluster's view, with the last known address in place of each name. */
  view(): ClusterView {
    const view = this.#router.view();
    const names = view.nodes.map(({ host }) => host).filter((host) => isIP(host) === 0);
    const now_ms = this.#clock.monotonic_ms();
    if (view.version !== this.#asked.version || now_ms - this.#asked.at_ms >= REFRESH_MS) {
      this.#asked = { version: view.version, at_ms: now_ms };
      for (const name of this.#addresses.keys()) if (!names.includes(name)) this.#addresses.delete(name);
      for (const name of names) void this.#lookUp(name);
    }
    if (names.length > 0 && this.#listener !== undefined)
      this.#refresh ??= this.#clock.every(REFRESH_MS, this.#listener);
    const nodes = view.nodes.map((node) => ({ ...node, host: this.#addresses.get(node.host) ?? node.host }));
    return { ...view, nodes, version: view.version + this.#changes };
  }

  async #lookUp(name: string): Promise<void> {
    const address = await this.#resolve(name);
    if (address === null || address === this.#addresses.get(name)) return;
    this.#addresses.set(name, address);
    this.#changes += 1;
    this.#listener?.();
  }
}
