/**
 * A plan at work: matches go in, and pages of the reply come out. It does no I/O. Its driver answers the signals of `page`, and closes
 * the budget at the end and after any error.
 */
import { assert } from '../../../../base/assert.ts';
import type { Prng } from '../../../../base/prng.ts';
import { replyError } from '../../protocol/errors.ts';
import { ReplyWriter } from '../../protocol/reply-writer.ts';
import type { Hit } from '../ranking.ts';
import { Budget } from './budget.ts';
import type { Plan } from './plan.ts';
import { isSignal, type Rows, type Run, type Signal } from './steps.ts';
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
  #matches: readonly Hit[] | undefined;

  constructor(plan: Plan, budget: Budget, prng: Prng) {
    this.#plan = plan;
    this.#run = { budget, prng, total: 0 };
    this.#rows = plan.steps.reduce((rows, step) => step(rows, this.#run), this.#source());
  }

  /** Answers the signal `matches`. */
  feed(next: IteratorResult<readonly Hit[]>): void {
    assert(this.#matches === undefined, 'matches come only when the pipeline has asked for them');
    this.#matches = next.done ? undefined : next.value;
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
      yield 'matches';
      if (this.#matches === undefined) return;
      const bytes = this.#matches.reduce((sum, { key, content }) => sum + entryBytes(key, content), 0);
      budget.hold(bytes);
      for (const hit of this.#matches) {
        const row = this.#plan.loading.rowOf(hit);
        if (budget.endRow(rowBytes(row))) yield 'pause';
        this.#run.total += 1;
        yield row;
      }
      this.#matches = undefined;
      budget.release(bytes);
    }
  }
}

/** The whole reply, without a pause. Throws `ReplyError`. */
export function aggregateAtOnce(plan: Plan, matches: Iterator<readonly Hit[]>, prng: Prng, resp3: boolean): Buffer {
  const budget = new Budget();
  try {
    const pipeline = new Pipeline(plan, budget, prng);
    for (const page = pipeline.page({ resp3 }); budget.work <= UNBROKEN_WORK_MAX; ) {
      const { done, value } = page.next();
      if (done) return value.reply;
      if (value === 'matches') pipeline.feed(matches.next());
    }
    throw replyError('ERR the aggregation takes too long for a transaction or script: send it by itself');
  } finally {
    budget.close();
    matches.return?.();
  }
}
