/** The reducers of GROUPBY. All are exact, also those that Redis estimates. */
import TinyQueue from 'tinyqueue';
import { replyError } from '../../protocol/errors.ts';
import { Arguments, quoted, unsupported } from '../arguments.ts';
import { type Expression, propertyName, type Scope } from './expression.ts';
import { parseSortKey, type SortKey } from './sorting.ts';
import type { Run } from './steps.ts';
import { bytesOf, entryBytes, identityOf, isList, numberOf, type Row, sortOrder, type Value } from './values.ts';

/** The state of a reducer for one group. It holds in the budget whatever makes it grow. */
export interface Accumulator {
  add(row: Row): void;
  result(): Value;
  /** This and `merge` are there if `canMerge` says so. */
  state?(): number[];
  /** Takes the state of another one from the front of `states`. */
  merge?(states: number[]): void;
}

export type Reducer = (run: Run) => Accumulator;

type Parser = (read: Expression, rest: Arguments, scope: Scope) => Reducer;

/** Those whose first argument is a property. */
const PARSERS: Readonly<Record<string, Parser>> = {
  SUM: (read) => summing(read, (sum) => sum),
  MIN: (read) => folding(read, Number.POSITIVE_INFINITY, Math.min),
  MAX: (read) => folding(read, Number.NEGATIVE_INFINITY, Math.max),
  AVG: (read) => summing(read, (sum, count) => sum / count),
  STDDEV: deviation,
  QUANTILE: (read, rest) => quantile(read, numberOf(rest.text('QUANTILE'))),
  COUNT_DISTINCT: distinctCount,
  COUNT_DISTINCTISH: distinctCount,
  TOLIST: distinctList,
  RANDOM_SAMPLE: (read, rest) => sample(read, rest.count('RANDOM_SAMPLE')),
  FIRST_VALUE: (read, rest, scope) => first(read, rest.accept('BY') ? parseSortKey(rest, scope) : undefined),
};

/** Their state is a few numbers. */
const MERGED = ['COUNT', 'SUM', 'MIN', 'MAX', 'AVG', 'STDDEV'];

export const canMerge = (name: string): boolean => MERGED.includes(name);

const take = (states: number[]): number => states.shift() as number;

/** `name` is in capitals. Throws `ReplyError`. */
export function parseReducer(name: string, words: readonly string[], scope: Scope): Reducer {
  const args = new Arguments(words);
  const parse = PARSERS[name];
  if (parse === undefined && name !== 'COUNT') throw unsupported(`the reducer ${quoted(name)}`);
  const reducer = parse?.(scope(propertyName(args.text(name))), args, scope) ?? counting;
  if (!args.isDone) throw replyError(`ERR Bad arguments for ${name}: ${quoted(args.text(name))} is one too many`);
  return reducer;
}

const counting: Reducer = () => {
  let count = 0;
  const add = (): void => {
    count += 1;
  };
  const merge = (states: number[]): void => {
    count += take(states);
  };
  return { add, result: () => count, state: () => [count], merge };
};

function folding(read: Expression, start: number, combine: (folded: number, number: number) => number): Reducer {
  return ({ budget }) => {
    let folded = start;
    const add = (row: Row): void => {
      const number = numberOf(read(row, budget));
      if (number !== undefined) folded = combine(folded, number);
    };
    const merge = (states: number[]): void => {
      folded = combine(folded, take(states));
    };
    return { add, result: () => folded, state: () => [folded], merge };
  };
}

/** As in Redis, a group without numbers gives NaN. */
function summing(read: Expression, finish: (sum: number, count: number) => number): Reducer {
  return ({ budget }) => {
    let [count, sum] = [0, 0];
    const add = (row: Row): void => {
      const number = numberOf(read(row, budget));
      if (number === undefined) return;
      count += 1;
      sum += number;
    };
    const merge = (states: number[]): void => {
      count += take(states);
      sum += take(states);
    };
    return { add, result: () => (count === 0 ? Number.NaN : finish(sum, count)), state: () => [count, sum], merge };
  };
}

/** The standard deviation of a sample, by Welford's method. Two are merged by Chan's formula. */
function deviation(read: Expression): Reducer {
  return ({ budget }) => {
    let [count, mean, squares] = [0, 0, 0];
    const add = (row: Row): void => {
      const number = numberOf(read(row, budget));
      if (number === undefined) return;
      const difference = number - mean;
      count += 1;
      mean += difference / count;
      squares += difference * (number - mean);
    };
    const merge = (states: number[]): void => {
      const [added, difference, addedSquares] = [take(states), take(states) - mean, take(states)];
      if (added === 0) return;
      const share = added / (count + added);
      squares += addedSquares + difference * count * share * difference;
      mean += difference * share;
      count += added;
    };
    const result = (): number => (count < 2 ? 0 : Math.sqrt(squares / (count - 1)));
    return { add, result, state: () => [count, mean, squares], merge };
  };
}

const ascending = (a: number, b: number): number => (a < b ? -1 : 0);
const descending = (a: number, b: number): number => (a > b ? -1 : 0);

/** By the nearest rank, so the result is one of the numbers. Two heaps meet at that rank, because a sort at the end could not pause. */
function quantile(read: Expression, share: number | undefined): Reducer {
  if (share === undefined || share < 0 || share > 1) throw replyError('ERR Percentage must be between 0.0 and 1.0');
  return ({ budget }) => {
    const [lower, upper] = [new TinyQueue([], descending), new TinyQueue([], ascending)];
    const add = (row: Row): void => {
      const number = numberOf(read(row, budget));
      if (number === undefined || Number.isNaN(number)) return;
      budget.hold(bytesOf(number));
      (number <= (lower.peek() ?? number) ? lower : upper).push(number);
      const rank = Math.max(1, Math.ceil(share * (lower.length + upper.length)));
      if (lower.length > rank) upper.push(lower.pop() as number);
      if (lower.length < rank) lower.push(upper.pop() as number);
    };
    return { add, result: () => lower.peek() ?? Number.NaN };
  };
}

function distinctCount(read: Expression): Reducer {
  return ({ budget }) => {
    const seen = new Set<string>();
    const add = (row: Row): void => {
      const value = read(row, budget);
      const identity = identityOf(value);
      if (value === undefined || seen.has(identity)) return;
      budget.hold(entryBytes(identity, undefined));
      seen.add(identity);
    };
    return { add, result: () => seen.size };
  };
}

function distinctList(read: Expression): Reducer {
  return ({ budget }) => {
    const seen = new Map<string, Value>();
    const add = (row: Row): void => {
      const whole = read(row, budget);
      for (const value of isList(whole) ? whole : [whole]) {
        const identity = identityOf(value);
        if (value === undefined || seen.has(identity)) continue;
        budget.hold(entryBytes(identity, value));
        seen.set(identity, value);
      }
    };
    return { add, result: () => [...seen.values()] };
  };
}

/** Reservoir sampling. */
function sample(read: Expression, size: number): Reducer {
  return ({ budget, prng }) => {
    const kept: Value[] = [];
    let count = 0;
    const add = (row: Row): void => {
      const value = read(row, budget);
      if (value === undefined) return;
      count += 1;
      const at = count <= size ? kept.length : prng.below(count);
      if (at >= size) return;
      if (at < kept.length) budget.release(bytesOf(kept[at]));
      budget.hold(bytesOf(value));
      kept[at] = value;
    };
    return { add, result: () => kept };
  };
}

function first(read: Expression, by: SortKey | undefined): Reducer {
  return ({ budget }) => {
    let best: readonly [value: Value, rank: Value] | undefined;
    const add = (row: Row): void => {
      const rank = by?.read(row, budget);
      if (best !== undefined) {
        if (by === undefined || sortOrder(rank, best[1], by.isDescending) >= 0) return;
        budget.release(bytesOf(best));
      }
      best = [read(row, budget), rank];
      budget.hold(bytesOf(best));
    };
    return { add, result: () => best?.[0] };
  };
}
