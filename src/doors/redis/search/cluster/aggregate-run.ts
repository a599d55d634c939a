/** Drives the pipeline of an aggregation on the node of its client: it waits for matches, and gives other clients their turns. */
import type { Clock } from '../../../../base/clock.ts';
import type { Prng } from '../../../../base/prng.ts';
import type { Router } from '../../../../cluster/view.ts';
import { replyError } from '../../protocol/errors.ts';
import { Budget } from '../aggregate/budget.ts';
import { OpenSearches, type Page, type PageOptions, Pipeline } from '../aggregate/pipeline.ts';
import type { Plan } from '../aggregate/plan.ts';
import type { Hit } from '../ranking.ts';
import type { Schema } from '../schema.ts';
import type { SearchRequest } from '../search-request.ts';

type Matches = AsyncGenerator<readonly Hit[]>;

const NOBODY_WAITS = (): boolean => false;

interface Services {
  readonly router: Pick<Router, 'scheduler'>;
  readonly clock: Clock;
  readonly prng: Prng;
}

export class AggregateRun {
  readonly schema: Schema;
  readonly #services: Services;
  readonly #searches: OpenSearches<Matches>;
  readonly #budget = new Budget();
  readonly #pipeline: Pipeline;
  readonly #timeout_ms: number;
  /** Of the page that is being made: each may be for another client. */
  #isAwaited = NOBODY_WAITS;

  constructor(services: Services, plan: Plan, find: (search: SearchRequest, isAwaited: () => boolean) => Matches) {
    this.schema = plan.search.schema;
    this.#services = services;
    this.#searches = new OpenSearches((search) => find(search, () => this.#isAwaited()));
    this.#pipeline = new Pipeline(plan, this.#budget, services.prng);
    this.#timeout_ms = plan.search.timeout_ms || Number.POSITIVE_INFINITY;
  }

  /** TIMEOUT counts for each page. Rejects with `ReplyError`. The run closes itself after an error and after its last page. */
  async page(options: PageOptions, isAwaited: () => boolean): Promise<Page> {
    const { router, clock } = this.#services;
    const end_ms = clock.monotonic_ms() + this.#timeout_ms;
    this.#isAwaited = isAwaited;
    try {
      for (const page = this.#pipeline.page(options); ;) {
        const { done, value } = page.next();
        if (done && value.isLast) this.close();
        if (done) return value;
        if (value === 'pause') await new Promise((run) => router.scheduler.plan({ name: 'redis_search', run }));
        else {
          const next = await this.#searches.of(value).next();
          if (next.done) this.#searches.ended(value);
          this.#pipeline.feed(next);
        }
        if (this.#budget.isClosed || !isAwaited()) throw replyError('ERR the aggregation was given up');
        if (clock.monotonic_ms() > end_ms) throw replyError('ERR Timeout limit was reached');
      }
    } catch (error) {
      this.close();
      throw error;
    } finally {
      // An idle cursor must not keep a connection in memory.
      this.#isAwaited = NOBODY_WAITS;
    }
  }

  /** It may be repeated. A page that is being made fails. */
  close(): void {
    this.#budget.close();
    this.#searches.close();
  }
}
