/** The arguments of FT.SEARCH. */
import { compilePath, type JsonPath } from '../json/json-path.ts';
import { replyError } from '../protocol/errors.ts';
import { Arguments, quoted, unsupported } from './arguments.ts';
import { type Plan, plansOf } from './plan.ts';
import type { Query } from './query.ts';
import { type Filter, parseQuery } from './query-parser.ts';
import type { Field, Schema } from './schema.ts';
import { DEFAULT_SCORER, SCORERS, type Scorer } from './scoring.ts';
import { fromUtf8 } from './words.ts';

/** The offset and the number of LIMIT together, and the K of KNN. */
export const RESULTS_MAX = 1_000_000;
const RETURNED_MAX = 4_096;
const DIALECT_MAX = 4;

const UNSUPPORTED = `EXPLAINSCORE WITHPAYLOADS PAYLOAD WITHSORTKEYS INFIELDS SUMMARIZE HIGHLIGHT
  SLOP INORDER EXPANDER NOSTOPWORDS FORMAT`.split(/\s+/);

/** A value that results carry. */
export interface Column {
  /** What the reply calls it. */
  readonly label: string;
  /** A field of the hash, or a path; undefined for the distance, and for a name that documents cannot have. */
  readonly source: string | JsonPath | undefined;
  /** Its place in `Query.distances`. */
  readonly distance?: number;
}

/** One that the record of a document has just as the key does. */
export interface RecordedColumn {
  readonly label: string;
  readonly field: Field;
}

export class SearchRequest {
  readonly schema: Schema;
  /** From the query on. */
  readonly args: readonly string[];
  readonly query: Query;
  /** With `isWhole`, what precedes the document. */
  readonly columns: readonly Column[];
  /** The same, if the content is nothing but such columns. */
  readonly recordedColumns: readonly RecordedColumn[] | undefined;
  /** One match for each tag of this field is enough, and the count does not matter. */
  readonly sampledField: Field | undefined;
  /** There is no RETURN. */
  readonly isWhole: boolean;
  /** A number is a place in `Query.distances`. Undefined: by the distance of KNN, or else by score. */
  readonly sortBy: Field | number | undefined;
  readonly isByScore: boolean;
  /** Scores are needed, for the order or the reply. */
  readonly isScored: boolean;
  scorer = DEFAULT_SCORER;
  hasScores = false;
  hasContent = true;
  isDescending = false;
  offset = 0;
  count = 10;
  dialect = 1;
  /** 0: none. */
  timeout_ms = 0;
  /** INKEYS. */
  keys: readonly string[] | undefined;
  #plans: readonly Plan[] | undefined;
  #isVerbatim = false;
  #returned: string[] | undefined;
  #sortName: string | undefined;
  readonly #filters: Filter[] = [];
  readonly #parameters = new Map<string, string>();

  /** Throws `ReplyError`. */
  constructor(schema: Schema, args: readonly string[], sampledField?: Field) {
    this.schema = schema;
    this.sampledField = sampledField;
    this.args = args;
    const reader = new Arguments(args);
    const text = reader.text('the query');
    while (!reader.isDone) this.#option(reader);
    const options = {
      dialect: this.dialect,
      parameters: this.#parameters,
      isVerbatim: this.#isVerbatim,
      filters: this.#filters,
    };
    this.query = parseQuery(schema, text, options);
    if (Math.max(this.offset + this.count, this.query.nearest ?? 0) > RESULTS_MAX)
      throw replyError(`ERR LIMIT exceeds maximum of ${RESULTS_MAX}`);
    this.sortBy = this.#sortName === undefined ? undefined : this.#sortable(this.#sortName);
    this.isWhole = this.#returned === undefined;
    this.hasContent &&= this.#returned?.length !== 0 && this.count > 0;
    this.columns = this.#returned === undefined ? this.#usualColumns() : this.#columnsOf(this.#returned);
    this.recordedColumns = this.isWhole || schema.isJson ? undefined : recordedColumnsOf(schema, this.columns);
    const { nearest, words, boosts } = this.query;
    this.isByScore = this.sortBy === undefined && nearest === undefined && (words.length > 0 || boosts.isIdle);
    this.isScored = this.count > 0 && (this.isByScore || this.hasScores);
  }

  /** For those who use the scores, which an aggregation does only with ADDSCORES. Throws `ReplyError`. */
  checkBoosts(): void {
    if (this.isScored && this.query.boosts.isIdle)
      throw unsupported('~ or $weight on a condition without words or tags');
  }

  /** Later options win. */
  with(options: readonly string[]): SearchRequest {
    return new SearchRequest(this.schema, this.args.concat(options), this.sampledField);
  }

  /** Each of its pieces gives all its matches. */
  unlimited(): SearchRequest {
    return this.with(['LIMIT', '0', String(RESULTS_MAX), 'TIMEOUT', '0']);
  }

  plans(): readonly Plan[] {
    this.#plans ??= plansOf(this.query.condition);
    return this.#plans;
  }

  /** Its place in `Query.distances`. */
  distanceNamed(name: string): number | undefined {
    const at = this.query.distances.findIndex((distance) => distance.name === name);
    return at < 0 ? undefined : at;
  }

  #option(args: Arguments): void {
    const option = args.text('').toUpperCase();
    if (option === 'NOCONTENT') this.hasContent = false;
    else if (option === 'WITHSCORES') this.hasScores = true;
    else if (option === 'SCORER') this.scorer = scorerOf(args);
    else if (option === 'VERBATIM') this.#isVerbatim = true;
    else if (option === 'RETURN') this.#returned = args.list(option);
    else if (option === 'INKEYS') this.keys = [...new Set(args.list(option))];
    else if (option === 'LIMIT') [this.offset, this.count] = [args.count(option), args.count(option)];
    else if (option === 'TIMEOUT') this.timeout_ms = args.count(option);
    else if (option === 'LANGUAGE') args.english();
    else if (option === 'DIALECT') this.dialect = dialectOf(args);
    else if (option === 'PARAMS') this.#takeParameters(new Arguments(args.list(option)));
    else if (option === 'FILTER' || option === 'GEOFILTER') this.#filters.push(filterOf(option, args));
    else if (option === 'SORTBY') {
      this.#sortName = args.text(option).replace(/^@/, '');
      this.isDescending = !args.accept('ASC') && args.accept('DESC');
    } else if (UNSUPPORTED.includes(option)) throw unsupported(`${option} of FT.SEARCH`);
    // The count is always exact.
    else if (option !== 'WITHCOUNT' && option !== 'WITHOUTCOUNT')
      throw replyError(`ERR Unknown argument ${quoted(option)}`);
  }

  #takeParameters(pairs: Arguments): void {
    while (!pairs.isDone) this.#parameters.set(pairs.text('PARAMS'), pairs.text('PARAMS'));
  }

  #sortable(name: string): Field | number {
    const distance = this.distanceNamed(name);
    if (distance !== undefined) return distance;
    const field = this.schema.field(name);
    if (field === undefined) throw replyError(`ERR Property ${quoted(name)} not loaded nor in schema`);
    if (field.type === 'VECTOR') throw replyError(`ERR results cannot be sorted by the vector ${quoted(name)}`);
    return field;
  }

  #usualColumns(): Column[] {
    const { sortBy, query, schema } = this;
    const named = [...query.distances, ...(schema.isJson && typeof sortBy === 'object' ? [sortBy] : [])];
    return named.map(({ name }) => this.#column(name, name));
  }

  #columnsOf(words: readonly string[]): Column[] {
    if (words.length > RETURNED_MAX) throw replyError(`ERR RETURN takes at most ${RETURNED_MAX} arguments`);
    const args = new Arguments(words);
    const columns = new Map<string, Column>();
    while (!args.isDone) {
      const name = args.text('RETURN');
      const label = args.accept('AS') ? args.text('AS') : name;
      if (!columns.has(label)) columns.set(label, this.#column(name, label));
    }
    return [...columns.values()];
  }

  #column(name: string, label: string): Column {
    const distance = this.distanceNamed(name);
    if (distance !== undefined) return { label, source: undefined, distance };
    const field = this.schema.field(name);
    if (!this.schema.isJson) return { label, source: field?.identifier ?? name };
    const source = field?.path ?? (name.startsWith('$') ? compilePath(fromUtf8(name)) : undefined);
    return { label, source };
  }
}

function recordedColumnsOf({ fields }: Schema, columns: readonly Column[]): RecordedColumn[] | undefined {
  const texts = new Map(
    fields.flatMap((field) => (field.type === 'TAG' || field.type === 'TEXT' ? [[field.identifier, field]] : [])),
  );
  const recorded = columns.flatMap(({ label, source }) => {
    const field = typeof source === 'string' && source !== '' ? texts.get(source) : undefined;
    return field === undefined ? [] : [{ label, field }];
  });
  return recorded.length === columns.length ? recorded : undefined;
}

function filterOf(option: Filter['option'], args: Arguments): Filter {
  const name = args.text(option);
  return { option, name, values: Array.from({ length: option === 'FILTER' ? 2 : 4 }, () => args.text(option)) };
}

function dialectOf(args: Arguments): number {
  const dialect = args.count('DIALECT');
  if (dialect < 1 || dialect > DIALECT_MAX) throw replyError(`ERR DIALECT is a number from 1 to ${DIALECT_MAX}`);
  return dialect;
}

function scorerOf(args: Arguments): Scorer {
  const name = args.text('SCORER');
  const scorer = SCORERS.get(name.toUpperCase());
  if (scorer === undefined) throw unsupported(`the scorer ${quoted(name)}`);
  return scorer;
}
