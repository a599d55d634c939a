/**
 * A few lists that only grow, and transactions over them: several appends and reads that happen at one moment.
 *
 *   [['append', list, value], ['read', list], ...]   output: for each the length after it, or the whole list
 *
 * A history of it is linearizable exactly if it is strictly serializable over all the lists together.
 */
import { type Candidate, isRequired, type Model, type Prepared, returnOfSeen } from '../../linearizability/model.ts';

export type ListsStep = readonly ['append', list: string, value: string] | readonly ['read', list: string];
export type ListsInput = readonly ListsStep[];
export type ListsOutput = readonly (number | readonly string[])[];

/** A node of a tree of all sequences met so far: appending costs the same for any length, and equal sequences are one node. */
interface Sequence {
  readonly id: number;
  readonly length: number;
  readonly before: Sequence | undefined;
  readonly value: string;
  readonly longer: Map<string, Sequence>;
}

interface State {
  /** By name; a list that is not there is empty. */
  readonly lists: Readonly<Record<string, Sequence>>;
  readonly empty: Sequence;
  readonly ids: { next: number };
}

export const lists: Model<State, ListsInput, ListsOutput> = {
  name: 'lists',

  init: () => ({
    lists: {},
    empty: { id: 0, length: 0, before: undefined, value: '', longer: new Map() },
    ids: { next: 1 },
  }),

  step(state, input, output) {
    let next = state;
    for (const [index, step] of input.entries()) {
      const list = listOf(next, step[1]);
      const told = output?.[index];
      if (step[0] === 'read') {
        if (told !== undefined && !isExactly(list, told)) return undefined;
      } else {
        if (told !== undefined && told !== list.length + 1) return undefined;
        next = { ...next, lists: { ...next.lists, [step[1]]: longer(list, step[2], state.ids) } };
      }
    }
    return next;
  },

  key: (state) =>
    Object.keys(state.lists)
      .sort()
      .map((name) => `${name}${listOf(state, name).id}`)
      .join(' '),

  isRead: (input) => input.every(([kind]) => kind === 'read'),

  prepare,

  describe(input, output) {
    const text = (step: ListsStep, told: number | readonly string[] | undefined): string => {
      const what = step[0] === 'read' ? `read ${step[1]}` : `append ${step[2]} to ${step[1]}`;
      if (told === undefined) return what;
      return `${what} → ${typeof told === 'number' ? told : `${told.length}: ... ${told.slice(-3).join(' ')}`}`;
    };
    return input.map((step, index) => text(step, output?.[index])).join('; ');
  },

  describeState: (state) =>
    Object.keys(state.lists)
      .sort()
      .map((name) => `${name}: ${listOf(state, name).length}, ... ${listOf(state, name).value}`)
      .join('; '),
};

function listOf(state: State, name: string): Sequence {
  return state.lists[name] ?? state.empty;
}

function longer(list: Sequence, value: string, ids: { next: number }): Sequence {
  let next = list.longer.get(value);
  if (next === undefined) {
    next = { id: ids.next++, length: list.length + 1, before: list, value, longer: new Map() };
    list.longer.set(value, next);
  }
  return next;
}

function isExactly(list: Sequence, told: number | readonly string[]): boolean {
  if (typeof told === 'number' || told.length !== list.length) return false;
  let at = told.length;
  for (let node = list; node.before !== undefined; node = node.before) {
    if (told[--at] !== node.value) return false;
  }
  return true;
}

type Transaction = Candidate<ListsInput, ListsOutput>;

/** What all outputs together say about one list. */
interface Evidence {
  /** By value: the earliest return of a read that showed it, and its place there, from 1. */
  readonly seen: Map<string, { readonly by_ms: number; readonly place: number }>;
  longestRead: number;
  longestTold: number;
}

/**
 * Values are written once, so reads settle most transactions of unknown outcome:
 *
 *  A. One of its values was read: it happened before that read returned, and appended at the place where the value stands.
 *  B. None was, and no append to its lists was told a length beyond the longest read: if it happened, its values come after
 *     all that any output depends on. It is dropped.
 *
 * The others stay optional. Hopeless is what asks for a shorter list than there is.
 */
function prepare(candidates: readonly Transaction[]): Prepared<State, ListsInput, ListsOutput> {
  const evidence = evidenceOf(candidates);
  const isReadWhole = (list: Evidence | undefined) => list === undefined || list.longestTold <= list.longestRead;
  const prepared = candidates.flatMap((candidate): Transaction[] => {
    if (isRequired(candidate)) return [candidate];
    const { input } = candidate;
    const seen = input.map((step) => (step[0] === 'read' ? undefined : evidence.get(step[1])?.seen.get(step[2])));
    const seen_ms = Math.min(...seen.map((value) => value?.by_ms ?? Number.POSITIVE_INFINITY));
    if (seen_ms === Number.POSITIVE_INFINITY) {
      return input.every(([kind, list]) => kind === 'read' || isReadWhole(evidence.get(list))) ? [] : [candidate];
    }
    // With gaps, which `step` takes as outputs that are not known.
    const output = seen.map((value) => value?.place) as ListsOutput;
    return [{ ...candidate, output, return: returnOfSeen(candidate, seen_ms) }];
  });
  return { candidates: prepared, hopeless };
}

function evidenceOf(candidates: readonly Transaction[]): Map<string, Evidence> {
  const evidence = new Map<string, Evidence>();
  for (const { input, output, return: by_ms } of candidates) {
    for (const [index, [, name]] of input.entries()) {
      const told = output?.[index];
      if (told === undefined) continue;
      const list: Evidence = evidence.get(name) ?? { seen: new Map(), longestRead: 0, longestTold: 0 };
      evidence.set(name, list);
      if (typeof told === 'number') {
        list.longestTold = Math.max(list.longestTold, told);
        continue;
      }
      list.longestRead = Math.max(list.longestRead, told.length);
      for (const [at, value] of told.entries()) {
        const first = list.seen.get(value);
        if (first === undefined || by_ms < first.by_ms) list.seen.set(value, { by_ms, place: at + 1 });
      }
    }
  }
  return evidence;
}

function hopeless(state: State, input: ListsInput, output: ListsOutput | undefined): boolean {
  const appended = new Map<string, number>();
  for (const [index, [kind, list]] of input.entries()) {
    const told = output?.[index];
    const before = listOf(state, list).length + (appended.get(list) ?? 0);
    if (kind === 'append') appended.set(list, (appended.get(list) ?? 0) + 1);
    if (told === undefined) continue;
    const length = typeof told === 'number' ? told - 1 : told.length;
    if (length < before) return true;
  }
  return false;
}
