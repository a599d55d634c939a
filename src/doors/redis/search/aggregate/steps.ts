/**
 * The steps of a pipeline. Each is a generator that pulls rows from the step before it, so only groups and sorted rows pile up, and a
 * cursor is a pipeline that nobody pulls from. Steps never wait: they pass a signal on to whoever drives the pipeline.
 */
import type { Prng } from '../../../../base/prng.ts';
import type { Hit } from '../ranking.ts';
import { SearchRequest } from '../search-request.ts';
import type { Budget } from './budget.ts';
import type { Expression } from './expression.ts';
import { bytesOf, isTrue, type Row } from './values.ts';

/** `pause`: other clients are to have their turn. A search: the pipeline needs its next matches. */
export type Signal = 'pause' | SearchRequest;

export type Rows = Generator<Row | Signal, void>;

/** What the steps of one aggregation share. */
export interface Run {
  readonly budget: Budget;
  readonly prng: Prng;
  /** The count in the reply: the matches that were read, or the groups, less the rows that a filter has dropped. */
  total: number;
  /** The answer to a signal, until the step that asked takes it. */
  matches: readonly Hit[] | undefined;
}

export type Step = (rows: Rows, run: Run) => Rows;

/** What LIMIT or MAX asks for. */
export interface Limit {
  readonly offset: number;
  readonly count: number;
}

export const isSignal = (item: Row | Signal): item is Signal => item === 'pause' || item instanceof SearchRequest;

/** Returns undefined at the end of the search. */
export function* nextMatches(search: SearchRequest, run: Run): Generator<Signal, readonly Hit[] | undefined> {
  yield search;
  const { matches } = run;
  run.matches = undefined;
  return matches;
}

export function applying(expression: Expression, name: string): Step {
  return function* (rows, { budget }) {
    for (const row of rows) {
      if (isSignal(row)) {
        yield row;
        continue;
      }
      const value = expression(row, budget);
      const bytes = bytesOf(value);
      budget.hold(bytes);
      row.values.set(name, value);
      if (budget.endRow()) yield 'pause';
      yield row;
      budget.release(bytes);
    }
  };
}

export function filtering(expression: Expression): Step {
  return function* (rows, run) {
    for (const row of rows) {
      if (isSignal(row)) {
        yield row;
        continue;
      }
      const passes = isTrue(expression(row, run.budget));
      if (run.budget.endRow()) yield 'pause';
      if (passes) yield row;
      else run.total -= 1;
    }
  };
}

/** It stops the search at the last row that it needs. With a count of 0 it reads all rows, so that the total is exact. */
export function limiting({ offset, count }: Limit): Step {
  return function* (rows) {
    let seen = 0;
    for (const row of rows) {
      if (isSignal(row)) yield row;
      else if (count > 0) {
        seen += 1;
        if (seen > offset) yield row;
        if (seen === offset + count) return;
      }
    }
  };
}
