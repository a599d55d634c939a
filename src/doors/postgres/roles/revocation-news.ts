/** Tells the other gateways of a committed REVOKE: directly, and through the catalog if one of them does not answer. */
import type { AccessControl } from '../../../cluster/access/access-control.ts';
import type { Router } from '../../../cluster/view.ts';
import { Ask, askOthers } from '../gateway-peers.ts';
import type { PoolContext } from '../pool/pool-context.ts';

const RETRY_MS = 200;

interface NewsContext extends Pick<PoolContext, 'clock' | 'limits' | 'logger'> {
  readonly access: AccessControl;
  readonly isDraining: boolean;
}

export class RevocationNews {
  readonly #host: NewsContext;
  readonly #router: Router;
  /** Those for whom no announcement has begun yet, or one has failed. */
  #waiting: ((isKnown: boolean) => void)[] = [];
  #isAnnouncing = false;

  constructor(host: NewsContext, router: Router) {
    this.#host = host;
    this.#router = router;
  }

  /** Calls `done` later, never now. After false the announcement is still tried. */
  spread(done: (isKnown: boolean) => void): void {
    const { clock, limits } = this.#host;
    askOthers(this.#router, Ask.revoked, null, (replies) => {
      const view = this.#router.view();
      const haveAllHeard = replies.filter(({ result }) => result !== undefined).length >= view.nodes.length - 1;
      if (haveAllHeard) {
        clock.after(0, () => done(true));
        return;
      }
      void new Promise<boolean>((resolve) => {
        const timeout = clock.after(limits.wait_ms, () => resolve(false));
        this.#waiting.push((isKnown) => {
          timeout.cancel();
          resolve(isKnown);
        });
      }).then(done);
      if (!this.#isAnnouncing) void this.#announce();
    });
  }

  async #announce(): Promise<void> {
    const { access, clock, logger } = this.#host;
    this.#isAnnouncing = true;
    while (this.#waiting.length > 0) {
      const waiting = this.#waiting.splice(0);
      try {
        await access.sqlRevocations.announce();
        for (const done of waiting) done(true);
      } catch (error) {
        logger.debug({ error }, 'not every node has heard of a REVOKE');
        if (this.#host.isDraining) for (const done of waiting) done(false);
        else {
          this.#waiting = [...waiting, ...this.#waiting];
          await new Promise<void>((resolve) => clock.after(RETRY_MS, resolve));
        }
      }
    }
    this.#isAnnouncing = false;
  }
}
