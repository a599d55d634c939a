/** The arguments of FT.AGGREGATE. Names and expressions stay texts here, since options that follow them decide what they mean. */
import { replyError } from '../../protocol/errors.ts';
import { Arguments, quoted, unsupported } from '../arguments.ts';
import { fold } from '../words.ts';
import { propertyName } from './expression.ts';
import type { Limit } from './steps.ts';

export const STEPS_MAX = 128;
/** Of all arguments but the query and PARAMS. */
export const PIPELINE_BYTES_MAX = 128 * 1_024;
export const IDLE_MS_MAX = 300_000;
const PAGE_ROWS_DEFAULT = 1_000;
/** As in Redis, SORTBY gives ten rows unless MAX or LIMIT says otherwise. */
const SORTED_DEFAULT: Limit = { offset: 0, count: 10 };

const SEARCH_OPTIONS = ['DIALECT', 'TIMEOUT', 'SCORER', 'LANGUAGE'];
const UNSUPPORTED = `WITHSCHEMA WITHCOUNT WITHSCORES EXPLAINSCORE NOCONTENT FORMAT SLOP INORDER INKEYS INFIELDS EXPANDER
  NOSTOPWORDS`.split(/\s+/);

export interface Reduction {
  readonly reducer: string;
  readonly args: readonly string[];
  readonly name: string;
}

export interface Load {
  readonly kind: 'LOAD';
  readonly columns: { readonly source: string; readonly name: string }[];
  /** `LOAD *`. */
  isWhole: boolean;
}

export type Clause =
  | Load
  | { readonly kind: 'APPLY'; readonly expression: string; readonly name: string }
  | { readonly kind: 'FILTER'; readonly expression: string }
  | { readonly kind: 'GROUPBY'; readonly names: readonly string[]; readonly reductions: readonly Reduction[] }
  | { readonly kind: 'SORTBY'; readonly keys: readonly string[]; limit: Limit }
  | { readonly kind: 'LIMIT'; limit: Limit };

export interface CursorOptions {
  readonly pageRows: number;
  readonly idle_ms: number;
}

export class AggregateRequest {
  readonly words: readonly string[];
  /** The query and the options that FT.SEARCH has too. */
  readonly searchArgs: string[];
  readonly clauses: Clause[] = [];
  readonly pipelineBytes: number;
  hasScores = false;
  cursor: CursorOptions | undefined;

  /** `words` begin with the query. Throws `ReplyError`. */
  constructor(words: readonly string[]) {
    const args = new Arguments(words);
    this.words = words;
    this.searchArgs = [args.text('the query')];
    while (!args.isDone) {
      this.#option(args);
      if (this.clauses.length > STEPS_MAX) throw replyError(`ERR an aggregation has at most ${STEPS_MAX} steps`);
    }
    this.pipelineBytes = wordBytes(words) - wordBytes(this.searchArgs);
    if (this.pipelineBytes > PIPELINE_BYTES_MAX)
      throw replyError(`ERR the steps of an aggregation have at most ${PIPELINE_BYTES_MAX} bytes`);
  }

  #option(args: Arguments): void {
    const option = args.text('').toUpperCase();
    if (option === 'LOAD') this.#load(args);
    else if (option === 'APPLY') this.clauses.push(parseApply(args));
    else if (option === 'FILTER') this.clauses.push({ kind: option, expression: args.text(option) });
    else if (option === 'GROUPBY') this.clauses.push(parseGroupBy(args));
    else if (option === 'SORTBY') this.#sortBy(args);
    else if (option === 'LIMIT') this.#limit({ offset: args.count(option), count: args.count(option) });
    else if (option === 'ADDSCORES') this.hasScores = true;
    else if (option === 'WITHCURSOR') this.cursor = withDefaults(parseCursorOptions(args));
    else if (option === 'VERBATIM') this.searchArgs.push(option);
    else if (SEARCH_OPTIONS.includes(option)) this.searchArgs.push(option, args.text(option));
    else if (option === 'PARAMS') {
      const pairs = args.list(option);
      for (const word of [option, String(pairs.length), ...pairs]) this.searchArgs.push(word);
    } else if (UNSUPPORTED.includes(option)) throw unsupported(`${option} of FT.AGGREGATE`);
    else if (option !== 'WITHOUTCOUNT') throw replyError(`ERR Unknown argument ${quoted(option)}`);
  }

  #load(args: Arguments): void {
    if (this.clauses.some(({ kind }) => kind === 'GROUPBY'))
      throw replyError('ERR LOAD cannot be applied after projectors or reducers');
    const last = this.clauses.at(-1);
    const load: Load = last?.kind === 'LOAD' ? last : { kind: 'LOAD', columns: [], isWhole: false };
    if (load !== last) this.clauses.push(load);
    if (args.accept('*')) {
      load.isWhole = true;
      return;
    }
    for (const list = new Arguments(args.list('LOAD')); !list.isDone;) {
      const source = propertyName(list.text('LOAD'));
      load.columns.push({ source, name: list.accept('AS') ? list.text('AS') : source });
    }
  }

  #sortBy(args: Arguments): void {
    const keys = args.list('SORTBY');
    // node-redis counts MAX and its number among the keys.
    const rest = keys.at(-2) === 'MAX' ? new Arguments(keys.splice(-2)) : args;
    const most = rest.accept('MAX') ? rest.count('MAX') : 0;
    const before = this.#arrangement();
    if (before?.kind === 'SORTBY')
      throw replyError('ERR Multiple SORTBY steps are not allowed. Sort multiple fields in a single step');
    if (keys.length === 0 && most === 0) return;
    const { offset, count } = before?.limit ?? SORTED_DEFAULT;
    const at = before === undefined ? this.clauses.length : this.clauses.indexOf(before);
    this.clauses[at] = { kind: 'SORTBY', keys, limit: { offset, count: most || count } };
  }

  #limit(limit: Limit): void {
    const before = this.#arrangement();
    if (before === undefined) this.clauses.push({ kind: 'LIMIT', limit });
    else before.limit = limit;
  }

  /** As in Redis, SORTBY and LIMIT form one step in the place of the first of them, unless a GROUPBY stands between them. */
  #arrangement(): Extract<Clause, { limit: Limit }> | undefined {
    const last = this.clauses.findLast(({ kind }) => kind === 'GROUPBY' || kind === 'SORTBY' || kind === 'LIMIT');
    return last !== undefined && 'limit' in last ? last : undefined;
  }
}

const wordBytes = (words: readonly string[]): number => words.reduce((sum, word) => sum + word.length + 1, 0);

function parseApply(args: Arguments): Clause {
  const expression = args.text('APPLY');
  return { kind: 'APPLY', expression, name: args.accept('AS') ? args.text('AS') : expression };
}

function parseGroupBy(args: Arguments): Clause {
  const names = args.list('GROUPBY').map(propertyName);
  const reductions: Reduction[] = [];
  while (args.accept('REDUCE')) {
    const reducer = args.text('REDUCE').toUpperCase();
    const words = args.list('REDUCE');
    const generated = fold(`__generated_alias${reducer}${words.map(propertyName).join(',')}`);
    reductions.push({ reducer, args: words, name: args.accept('AS') ? args.text('AS') : generated });
  }
  return { kind: 'GROUPBY', names, reductions };
}

/** The options of WITHCURSOR and of FT.CURSOR READ. One that is not given is 0. */
export function parseCursorOptions(args: Arguments): CursorOptions {
  let [pageRows, idle_ms] = [0, 0];
  for (;;) {
    if (args.accept('COUNT')) pageRows = args.count('COUNT');
    else if (args.accept('MAXIDLE')) idle_ms = args.count('MAXIDLE');
    else return { pageRows, idle_ms };
  }
}

function withDefaults({ pageRows, idle_ms }: CursorOptions): CursorOptions {
  return { pageRows: pageRows || PAGE_ROWS_DEFAULT, idle_ms: Math.min(idle_ms || IDLE_MS_MAX, IDLE_MS_MAX) };
}
