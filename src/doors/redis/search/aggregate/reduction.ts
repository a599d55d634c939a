/**
 * GROUPBY in the tablet. If it is the first step and all its reducers can be merged, the leader sends one match for each group of a piece,
 * with the state of the reducers. The client's node finds that match's group as it does for any other, and merges the state into it.
 */
import { Prng } from '../../../../base/prng.ts';
import type { Hit } from '../ranking.ts';
import type { Schema } from '../schema.ts';
import { AggregateRequest } from './aggregate-request.ts';
import { Budget } from './budget.ts';
import { reduceMatches } from './grouping.ts';
import { planAggregation } from './plan.ts';

/** Reducers that can be merged draw nothing. */
const NO_DRAWS = new Prng(1);

/** `words`: those of `Plan.reduction`. Throws `ReplyError`. */
export function reduceHits(schema: Schema, words: readonly string[], hits: readonly Hit[]): readonly Hit[] {
  if (hits.length < 2) return hits;
  const { reduction, loading } = planAggregation(schema, new AggregateRequest(words));
  if (reduction === undefined) return hits;
  const budget = new Budget();
  try {
    const run = { budget, prng: NO_DRAWS, total: 0, matches: undefined };
    return reduceMatches(reduction, hits, (hit) => loading.rowOf(hit), run);
  } finally {
    budget.close();
  }
}
