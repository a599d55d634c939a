/** Turns a request into a search and the steps that its matches go through. Every name is resolved before anything is read. */
import { replyError } from '../../protocol/errors.ts';
import { Arguments, quoted } from '../arguments.ts';
import { LIST_DIALECT } from '../content.ts';
import type { Schema } from '../schema.ts';
import { SearchRequest } from '../search-request.ts';
import { detached, tagsOf, toUtf8 } from '../words.ts';
import type { AggregateRequest, Clause, Load } from './aggregate-request.ts';
import { compileExpression, type Expression, property, type Scope } from './expression.ts';
import { type Grouping, grouping } from './grouping.ts';
import { loadingLate } from './late-load.ts';
import { jsonList, Loading } from './loading.ts';
import { canMerge, parseReducer } from './reducers.ts';
import { type Layout, ROWS, VALUES } from './replies.ts';
import { parseSortKey, type SortKey, sorting } from './sorting.ts';
import { applying, filtering, limiting, type Step } from './steps.ts';
import { bytesOf, textOf } from './values.ts';

/** Estimates of the memory for a byte of an expression once it is compiled, and for a condition of the query. */
const COMPILED_BYTES = 160;
const CONDITION_BYTES = 400;
/** A leader plans the aggregation for each piece, and cannot pause within one. */
const REDUCED_BYTES_MAX = 4_096;

export interface Plan {
  readonly search: SearchRequest;
  readonly loading: Loading;
  readonly steps: readonly Step[];
  readonly layout: Layout;
  /** The first step, if leaders can begin it (reduction.ts), and the words from which they plan it. */
  readonly reduction?: (Grouping & { readonly words: readonly string[] }) | undefined;
  /** The memory of the plan itself, which a cursor keeps. */
  readonly bytes: number;
}

/** Throws `ReplyError`. */
export function planAggregation(schema: Schema, request: AggregateRequest): Plan {
  const query = new SearchRequest(schema, request.searchArgs);
  const loading = new Loading(query, request.hasScores);
  const steps: Step[] = [];
  let scope = firstScope(schema, loading, request.clauses);
  /** What APPLY and the late LOADs have given. As in Redis, no LOAD replaces it. */
  const given: string[] = [];
  let isSorted = false;
  let reduction: Plan['reduction'];
  for (const clause of request.clauses) {
    if (clause.kind !== 'LOAD') {
      if (steps.length === 0 && clause.kind === 'GROUPBY' && isReducible(request, clause))
        reduction = { ...groupingOf(clause, scope), words: request.words };
      steps.push(stepOf(clause, scope));
      scope = scopeAfter(clause, scope);
      if (clause.kind === 'APPLY') given.push(clause.name);
      isSorted ||= clause.kind === 'SORTBY';
    } else if (isSorted || loading.hasFolded) {
      const [late, kept, before] = [new Loading(query, false), new Set([...given, ...loading.unfoldedNames]), scope];
      late.add(clause);
      steps.push(loadingLate(late, kept));
      scope = (name) => (late.has(name) && !kept.has(name) ? late.reader(name) : before(name));
      given.push(...late.unfoldedNames);
    } else {
      // No step before it can tell that its values come with the matches. Behind a FILTER that passes most rows, a second search
      // would cost 70 % more; behind one that passes few, it would save 20 %.
      loading.add(clause);
    }
  }
  const search = loading.search();
  const bytes = COMPILED_BYTES * request.pipelineBytes + CONDITION_BYTES * search.query.size + 4 * bytesOf(search.args);
  return { search, loading, steps, layout: ROWS, reduction, bytes };
}

type GroupBy = Extract<Clause, { kind: 'GROUPBY' }>;

function isReducible({ words }: AggregateRequest, { reductions }: GroupBy): boolean {
  return bytesOf(words) <= REDUCED_BYTES_MAX && reductions.every(({ reducer }) => canMerge(reducer));
}

function groupingOf({ names, reductions }: GroupBy, scope: Scope): Grouping {
  return {
    keys: new Map(names.map((name) => [name, scope(name)])),
    reducers: new Map(reductions.map(({ name, reducer, args }) => [name, parseReducer(reducer, args, scope)])),
  };
}

/** A step may name what is no field of the index and is only loaded behind it. That then comes with the matches. */
function firstScope(schema: Schema, loading: Loading, clauses: readonly Clause[]): Scope {
  const loads = clauses.filter((clause) => clause.kind === 'LOAD');
  const sources = new Map(loads.flatMap(({ columns }) => columns.map(({ name, source }) => [name, source])));
  const isWhole = loads.some((load) => load.isWhole);
  return (name) => {
    const isUnknown = !loading.has(name) && schema.field(name) === undefined;
    if (isUnknown && (sources.has(name) || (isWhole && (!schema.isJson || name === '$'))))
      loading.load(sources.get(name) ?? name, name);
    return loading.reader(name);
  };
}

function stepOf(clause: Exclude<Clause, Load>, scope: Scope): Step {
  switch (clause.kind) {
    case 'APPLY':
      return applying(compileExpression(clause.expression, scope), clause.name);
    case 'FILTER':
      return filtering(compileExpression(clause.expression, scope));
    case 'LIMIT':
      return limiting(clause.limit);
    case 'SORTBY': {
      const keys: SortKey[] = [];
      for (const args = new Arguments(clause.keys); !args.isDone;) keys.push(parseSortKey(args, scope));
      return sorting(keys, clause.limit);
    }
    case 'GROUPBY':
      return grouping(groupingOf(clause, scope));
  }
}

function scopeAfter(clause: Clause, before: Scope): Scope {
  if (clause.kind === 'APPLY') return (name) => (name === clause.name ? property(name) : before(name));
  if (clause.kind !== 'GROUPBY') return before;
  const names = new Set<string>();
  for (const name of [...clause.names, ...clause.reductions.map((reduction) => reduction.name)]) {
    if (names.has(name)) throw replyError(`ERR Property ${quoted(name)} specified more than once`);
    names.add(name);
  }
  return (name) => {
    if (!names.has(name)) throw replyError(`ERR Property ${quoted(name)} not loaded nor in pipeline`);
    return property(name);
  };
}

/** FT.TAGVALS groups documents by their tags, and needs only one for each. Throws `ReplyError`. */
export function planTagValues(schema: Schema, name: string): Plan {
  const field = schema.field(name);
  if (field?.type !== 'TAG') throw replyError(field === undefined ? 'ERR No such field' : 'ERR Not a tag field');
  const sampled = field.flags.has('NOINDEX') ? undefined : field;
  const loading = new Loading(new SearchRequest(schema, ['*', 'DIALECT', String(LIST_DIALECT)], sampled), false);
  loading.load(name, name);
  const read = property(name);
  const tags: Expression = (row, budget) => {
    const text = textOf(read(row, budget));
    const values = schema.isJson
      ? jsonList(text, budget).map((value) => (value === null ? undefined : toUtf8(String(value))))
      : [text];
    return values
      .flatMap((each) => (each === undefined ? [] : tagsOf(each, field.separator, field.flags.has('CASESENSITIVE'))))
      .filter((tag) => tag !== '' || field.flags.has('INDEXEMPTY'))
      .map(detached);
  };
  const steps = [
    grouping({ keys: new Map([[name, tags]]), reducers: new Map() }),
    filtering((row, budget) => Number(read(row, budget) !== undefined)),
    sorting([{ read, isDescending: false }], { offset: 0, count: Number.POSITIVE_INFINITY }),
  ];
  return { search: loading.search(), loading, steps, layout: VALUES, bytes: 0 };
}
