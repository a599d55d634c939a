/**
 * How a match becomes a row. A row has the texts that the search returns, so that replies show them as they are stored. They become
 * numbers when a step reads them.
 */
import { replyError } from '../../protocol/errors.ts';
import { quoted } from '../arguments.ts';
import { LIST_DIALECT } from '../content.ts';
import type { Hit } from '../ranking.ts';
import type { Field } from '../schema.ts';
import type { SearchRequest } from '../search-request.ts';
import { fold, fromUtf8, toUtf8 } from '../words.ts';
import type { Load } from './aggregate-request.ts';
import type { Budget } from './budget.ts';
import { type Expression, property } from './expression.ts';
import { numberOf, type Row, type Value } from './values.ts';

export const LOADED_MAX = 1_024;
const KEY = '__key';
const SCORE = '__score';
/** Parsed JSON takes up to this many times the memory of its text. */
const JSON_WORK = 16;

interface Column {
  /** A field of the index or of the hash, a path, a distance of the query, or the key. */
  readonly source: string;
  readonly isFolded: boolean;
}

export class Loading {
  readonly #search: SearchRequest;
  readonly #hasScores: boolean;
  /** By the name of the property. */
  readonly #columns = new Map<string, Column>();
  #isWholeHash = false;

  /** `search` has the query and its options, but no RETURN. */
  constructor(search: SearchRequest, hasScores: boolean) {
    this.#search = search;
    this.#hasScores = hasScores;
    for (const { name } of search.query.distances) this.load(name, name);
  }

  load(source: string, name: string, isFolded = false): void {
    if (!this.#columns.has(name)) this.#columns.set(name, { source, isFolded });
    if (this.#columns.size > LOADED_MAX) throw replyError(`ERR an aggregation loads at most ${LOADED_MAX} properties`);
  }

  add({ columns, isWhole }: Load): void {
    if (isWhole && this.#search.schema.isJson) this.load('$', '$');
    else this.#isWholeHash ||= isWhole;
    for (const { source, name } of columns) this.load(source, name);
  }

  /** Whether a step has named a field that a LOAD would give in other letters. */
  get hasFolded(): boolean {
    return [...this.#columns.values()].some(({ isFolded }) => isFolded);
  }

  /** The properties that it gives as they are stored, as far as their names are known. */
  get unfoldedNames(): string[] {
    const names = [...this.#columns].filter(([, { isFolded }]) => !isFolded).map(([name]) => name);
    return this.#hasScores ? [...names, SCORE] : names;
  }

  /** Whether rows may have this property already. */
  has(name: string): boolean {
    return this.#isWholeHash || this.#columns.has(name) || (name === SCORE && this.#hasScores);
  }

  /** The scope of the steps before GROUPBY. To name a field of the index loads it. */
  reader(name: string): Expression {
    const { schema, dialect } = this.#search;
    const read = property(name);
    if (name === SCORE && this.#hasScores) return read;
    const field = schema.field(name);
    if (field !== undefined || name === KEY) this.load(name, name, !this.#isWholeHash && isSortedFolded(field));
    const source = this.#columns.get(name)?.source;
    if (source === undefined && !this.#isWholeHash)
      throw replyError(`ERR Property ${quoted(name)} not loaded nor in schema`);
    if (source === undefined || source === KEY) return read;
    const readNumber: Expression = (row, budget) => numberOf(read(row, budget));
    if (this.#search.distanceNamed(source) !== undefined) return readNumber;
    if (schema.isJson && dialect >= LIST_DIALECT)
      return (row, budget) => valueOfJson(jsonList(read(row, budget), budget)[0]);
    const type = schema.field(source)?.type;
    if (type === 'NUMERIC') return readNumber;
    return schema.isJson && type === undefined ? (row, budget) => guessType(read(row, budget)) : read;
  }

  /** The search that returns all that has been loaded or named so far. With `keys`, it is only among those. */
  search(keys?: readonly string[]): SearchRequest {
    const sources = [...this.#columns.values()].map(({ source }) => source).filter((source) => source !== KEY);
    const returned = sources.flatMap((source) => [source, 'AS', source]);
    const content = this.#isWholeHash ? [] : ['RETURN', String(returned.length), ...returned];
    const listed = keys === undefined ? [] : ['INKEYS', String(keys.length), ...keys];
    return this.#search.with([...content, ...listed, ...(this.#hasScores ? ['WITHSCORES'] : [])]);
  }

  rowOf({ key, score, content, state }: Hit): Row {
    const returned = new Map<string, string | undefined>();
    for (let at = 0; at < content.length; at += 2) returned.set(content[at] as string, content[at + 1]);
    const values = new Map<string, Value>(this.#isWholeHash ? returned : []);
    if (this.#hasScores) values.set(SCORE, score);
    for (const [name, { source, isFolded }] of this.#columns) {
      const label = this.#isWholeHash ? (this.#search.schema.field(source)?.identifier ?? source) : source;
      const text = returned.get(label);
      if (source === KEY) values.set(name, key);
      else if (returned.has(label)) values.set(name, isFolded && text !== undefined ? fold(text) : text);
    }
    return { id: key, values, state };
  }
}

/** Without LOAD, Redis takes such a field from the copy that it sorts by, which is in small letters. */
function isSortedFolded(field: Field | undefined): boolean {
  return field?.flags.has('SORTABLE') === true && !field.flags.has('UNF');
}

/** Below dialect 3 a search does not tell a JSON number from a string. Long rows of digits are taken for ids, which a number would round. */
function guessType(text: Value): Value {
  const number = numberOf(text);
  return number !== undefined && String(number) === text && Math.abs(number) <= Number.MAX_SAFE_INTEGER ? number : text;
}

/** The values that a path has found, from the list that a search returns in dialect 3. The elements of an array count singly. */
export function jsonList(text: Value, budget: Budget): unknown[] {
  if (typeof text !== 'string') return [];
  budget.spend(JSON_WORK * text.length);
  return (JSON.parse(fromUtf8(text)) as unknown[]).flat();
}

function valueOfJson(value: unknown): Value {
  if (value === null || value === undefined) return undefined;
  if (typeof value === 'object') return toUtf8(JSON.stringify(value));
  return typeof value === 'string' ? toUtf8(value) : Number(value);
}
