/**
 * The workers of a subscription write without passing a gateway. By default they tell their publisher that rows are safe
 * which only the primary has, and a failover then loses those. Statements that the gateway sees are rewritten
 * (sql/subscriptions.ts); this corrects the others: those of functions, and those that earlier versions let pass.
 */
import type { NodeId } from '../../cluster/view.ts';
import type { PoolContext } from './pool/pool-context.ts';
import { Probe } from './pool/probe.ts';

/** ALTER SUBSCRIPTION would need a connection to each database. Workers notice this just as well. */
const CORRECT = "UPDATE pg_subscription SET subsynccommit = 'on' WHERE subsynccommit NOT IN ('on', 'remote_apply')";
const EVERY_MS = 500;

export class SubscriptionKeeper {
  readonly #host: PoolContext;
  readonly #self: () => NodeId;
  #probe: Probe | null = null;
  #isAsking = false;
  #due_ms = 0;

  constructor(host: PoolContext, self: () => NodeId) {
    this.#host = host;
    this.#self = self;
  }

  /** Ten times a second, and when roles have moved. */
  sweep(): void {
    const { routes, now_ms } = this.#host;
    const isHere = !routes.isHeld('primary') && routes.primary === this.#self();
    if (!isHere || this.#probe?.epoch !== routes.epoch) this.end();
    if (!isHere || this.#isAsking || now_ms < this.#due_ms) return;
    if (this.#probe === null || this.#probe.isClosed) this.#probe = new Probe(this.#host, routes.primary);
    this.#isAsking = true;
    this.#due_ms = now_ms + EVERY_MS;
    this.#probe.ask(CORRECT, () => {
      this.#isAsking = false;
    });
  }

  end(): void {
    this.#probe?.end();
    this.#probe = null;
    this.#due_ms = 0;
  }
}
