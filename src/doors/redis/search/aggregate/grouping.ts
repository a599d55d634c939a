/** GROUPBY. A row with a list in a grouping property counts in the group of each element. */
import type { Hit } from '../ranking.ts';
import { type Budget, ROW_WORK } from './budget.ts';
import type { Expression } from './expression.ts';
import type { Accumulator, Reducer } from './reducers.ts';
import { isSignal, type Run, type Step } from './steps.ts';
import { bytesOf, entryBytes, identityOf, isList, type Row, type Value } from './values.ts';

const GROUP_BYTES = 200;
const ACCUMULATOR_BYTES = 400;
const ACCUMULATOR_WORK = 16;

interface Group {
  readonly keys: readonly Value[];
  readonly accumulators: readonly Accumulator[];
  rowCount: number;
}

/** Both maps are keyed by the names of the properties that the new rows have. */
export interface Grouping {
  readonly keys: ReadonlyMap<string, Expression>;
  readonly reducers: ReadonlyMap<string, Reducer>;
}

export function grouping({ keys, reducers }: Grouping): Step {
  const names = [...keys.keys(), ...reducers.keys()];
  const [readers, starters] = [[...keys.values()], [...reducers.values()]];
  return function* (rows, run) {
    const { budget } = run;
    const groups = new Map<string, Group>();
    let held = 0;
    for (const row of rows) {
      if (isSignal(row)) {
        yield row;
        continue;
      }
      const values = readers.map((read) => read(row, budget));
      const before = budget.bytes;
      for (const each of combinations(values, budget)) addTo(groupOf(groups, each, starters, run), row, budget);
      held += budget.bytes - before;
      if (budget.endRow()) yield 'pause';
    }
    run.total = groups.size;
    for (const [id, group] of groups) {
      const values = [...group.keys];
      for (const accumulator of group.accumulators) {
        values.push(accumulator.result());
        if (budget.endRow(ACCUMULATOR_WORK * group.rowCount)) yield 'pause';
      }
      if (budget.endRow()) yield 'pause';
      yield { id, values: new Map(names.map((name, at) => [name, values[at]])) };
    }
    budget.release(held);
  };
}

/** The first match of each group, with the state of its reducers. These can all be merged, and no key is a list. */
export function reduceMatches(
  { keys, reducers }: Grouping,
  hits: readonly Hit[],
  rowOf: (hit: Hit) => Row,
  run: Run,
): Hit[] {
  const [readers, starters] = [[...keys.values()], [...reducers.values()]];
  const groups = new Map<string, Group>();
  const firstHits: Hit[] = [];
  for (const hit of hits) {
    const row = rowOf(hit);
    const values = readers.map((read) => read(row, run.budget));
    addTo(groupOf(groups, values, starters, run), row, run.budget);
    if (groups.size > firstHits.length) firstHits.push(hit);
    run.budget.endRow();
  }
  return [...groups.values()].map(({ accumulators }, at) => ({
    ...(firstHits[at] as Hit),
    state: accumulators.flatMap((accumulator) => accumulator.state?.() ?? []),
  }));
}

/** An empty list counts as null. */
function* combinations(values: readonly Value[], budget: Budget): Generator<readonly Value[]> {
  const choices = values.map((value) => (isList(value) ? value : [value]));
  const count = choices.reduce((product, { length }) => product * (length || 1), 1);
  budget.spend(count * ROW_WORK);
  for (let number = 0; number < count; number += 1) {
    let rest = number;
    const combination = choices.map((list) => {
      const size = list.length || 1;
      const chosen = list[rest % size];
      rest = Math.floor(rest / size);
      return chosen;
    });
    budget.spend(bytesOf(combination));
    yield combination;
  }
}

function groupOf(groups: Map<string, Group>, keys: readonly Value[], reducers: readonly Reducer[], run: Run): Group {
  const id = identityOf(keys);
  const known = groups.get(id);
  if (known !== undefined) return known;
  run.budget.hold(GROUP_BYTES + entryBytes(id, keys) + ACCUMULATOR_BYTES * reducers.length);
  const group = { keys, accumulators: reducers.map((start) => start(run)), rowCount: 0 };
  groups.set(id, group);
  return group;
}

function addTo(group: Group, row: Row, budget: Budget): void {
  budget.spend(ACCUMULATOR_WORK * group.accumulators.length);
  group.rowCount += 1;
  if (row.state === undefined) {
    for (const accumulator of group.accumulators) accumulator.add(row);
    return;
  }
  const state = [...row.state];
  for (const accumulator of group.accumulators) accumulator.merge?.(state);
}
