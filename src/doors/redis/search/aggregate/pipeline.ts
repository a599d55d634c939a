/**
 * A plan at work: matches go in, and pages of the reply come out. It does no I/O. Its driver answers the signals of `page`, and closes
 * the budget at the end and after any error.
 */
import { assert } from '../../../../base/assert.ts';
import type { Prng } from '../../../../base/prng.ts';
import { replyError } from '../../protocol/errors.ts';
import { ReplyWriter } from '../../protocol/reply-writer.ts';
import type { Hit } from '../ranking.ts';
import type { SearchRequest } from '../search-request.ts';
import { Budget } from './budget.ts';
import type { Plan } from './plan.ts';
import { isSignal, nextMatches, type Rows, type Run, type Signal } from './steps.ts';
import { entryBytes, rowBytes } from './values.ts';

/** The work of an aggregation in a transaction or script, where it cannot pause. */
export const UNBROKEN_WORK_MAX = 512 * 1_048_576;

export interface PageOptions {
  readonly resp3: boolean;
  /** The page ends with the row that reaches one of these. */
  readonly rows_max?: number;
  readonly bytes_max?: number;
}

export interface Page {
  readonly reply: Buffer;
  readonly isLast: boolean;
}

export class Pipeline {
  readonly #plan: Plan;
  readonly #run: Run;
  readonly #rows: Rows;

  constructor(plan: Plan, budget: Budget, prng: Prng) {
    this.#plan = plan;
    this.#run = { budget, prng, total: 0, matches: undefined };
    this.#rows = plan.steps.reduce((rows, step) => step(rows, this.#run), this.#source());
  }

  /** Answers a signal that is a search. */
  feed(next: IteratorResult<readonly Hit[]>): void {
    assert(this.#run.matches === undefined, 'matches come only when the pipeline has asked for them');
    this.#run.matches = next.done ? undefined : next.value;
  }

  /** Throws `ReplyError`. */
  *page({ resp3, rows_max = Infinity, bytes_max = Infinity }: PageOptions): Generator<Signal, Page> {
    const { budget } = this.#run;
    const { layout } = this.#plan;
    const writer = new ReplyWriter();
    writer.begin(resp3);
    writer.beginNested();
    let [count, isLast] = [0, false];
    while (!isLast && count < rows_max && writer.mark() < bytes_max) {
      const { done, value: row } = this.#rows.next();
      if (done) isLast = true;
      else if (isSignal(row)) yield row;
      else {
        // A row's memory is more than its RESP, so a row that is too large is refused before it is written.
        const [estimate, start] = [rowBytes(row), writer.mark()];
        budget.hold(estimate);
        layout.row(writer, row);
        budget.release(estimate);
        budget.hold(writer.mark() - start);
        count += 1;
        if (budget.endRow(estimate)) yield 'pause';
      }
    }
    budget.release(writer.mark());
    const [before, after] = layout.frame(resp3, count, Math.max(count, this.#run.total));
    this.#run.total = 0;
    if (count > 0) writer.takeInto(writer, Infinity);
    return { reply: Buffer.concat([Buffer.from(before), writer.replyBuffer, Buffer.from(after)]), isLast };
  }

  *#source(): Rows {
    const { budget } = this.#run;
    budget.hold(this.#plan.bytes);
    for (;;) {
      const matches = yield* nextMatches(this.#plan.search, this.#run);
      if (matches === undefined) return;
      const bytes = matches.reduce((sum, { key, content }) => sum + entryBytes(key, content), 0);
      budget.hold(bytes);
      for (const hit of matches) {
        const row = this.#plan.loading.rowOf(hit);
        if (budget.endRow(rowBytes(row))) yield 'pause';
        this.#run.total += 1;
        yield row;
      }
      budget.release(bytes);
    }
  }
}

/** The searches that a pipeline has asked for and not read to their end. */
export class OpenSearches<Matches extends { return?(value: undefined): unknown }> {
  readonly #start: (search: SearchRequest) => Matches;
  readonly #open = new Map<SearchRequest, Matches>();

  constructor(start: (search: SearchRequest) => Matches) {
    this.#start = start;
  }

  of(search: SearchRequest): Matches {
    const matches = this.#open.get(search) ?? this.#start(search);
    this.#open.set(search, matches);
    return matches;
  }

  ended(search: SearchRequest): void {
    this.#open.delete(search);
  }

  close(): void {
    for (const matches of this.#open.values()) void matches.return?.(undefined);
    this.#open.clear();
  }
}

/** The whole reply, without a pause. Throws `ReplyError`. */
export function aggregateAtOnce(
  plan: Plan,
  find: (search: SearchRequest) => Iterator<readonly Hit[]>,
  prng: Prng,
  resp3: boolean,
): Buffer {
  const searches = new OpenSearches(find);
  const budget = new Budget();
  try {
    const pipeline = new Pipeline(plan, budget, prng);
    for (const page = pipeline.page({ resp3 }); budget.work <= UNBROKEN_WORK_MAX;) {
      const { done, value } = page.next();
      if (done) return value.reply;
      if (value === 'pause') continue;
      const next = searches.of(value).next();
      if (next.done) searches.ended(value);
      pipeline.feed(next);
    }
    throw replyError('ERR the aggregation takes too long for a transaction or script: send it by itself');
  } finally {
    budget.close();
    searches.close();
  }
}
