/** What FT.CREATE says. An index is stored as the arguments that made it, and they are parsed wherever it is used. */
import { compilePath, type JsonPath } from '../json/json-path.ts';
import { typeOf, ValueType } from '../keys/value.ts';
import { replyError } from '../protocol/errors.ts';
import { Arguments, quoted, unsupported } from './arguments.ts';
import { ELEMENT_TYPES, METRICS, type VectorShape } from './vectors.ts';
import { fold, fromUtf8, STOP_WORDS } from './words.ts';

export const FIELDS_MAX = 1_024;
export const DIMENSIONS_MAX = 32_768;
export const INDEX_NAME_BYTES_MAX = 256;
export const DEFINITION_BYTES_MAX = 128 * 1_024;

/** As the catalog has it. */
export interface IndexDefinition {
  /** Twelve hexadecimal digits, different for each FT.CREATE. */
  readonly id: string;
  /** The physical one (databases.ts). */
  readonly database: number;
  /** Of FT.CREATE, from the index's name on. */
  readonly args: readonly string[];
}

const FLAGS_OF_ALL = ['SORTABLE', 'UNF', 'NOINDEX', 'INDEXMISSING'] as const;
const FLAGS = {
  TEXT: ['NOSTEM', 'WITHSUFFIXTRIE', 'INDEXEMPTY', ...FLAGS_OF_ALL],
  TAG: ['CASESENSITIVE', 'WITHSUFFIXTRIE', 'INDEXEMPTY', ...FLAGS_OF_ALL],
  NUMERIC: FLAGS_OF_ALL,
  GEO: FLAGS_OF_ALL,
  VECTOR: ['INDEXMISSING'],
} as const;

export type FieldType = keyof typeof FLAGS;
export type FieldFlag = (typeof FLAGS)[FieldType][number];

export interface VectorOptions extends VectorShape {
  readonly algorithm: string;
  /** What tunes a graph, by its name in capitals. It is only reported. */
  readonly tuning: ReadonlyMap<string, string>;
}

export interface Field {
  /** Its place in the schema. */
  readonly ordinal: number;
  /** The field of a hash, or the text of `path`. */
  readonly identifier: string;
  readonly path: JsonPath | undefined;
  /** What queries call it. */
  readonly name: string;
  readonly type: FieldType;
  readonly flags: ReadonlySet<FieldFlag>;
  /** Empty: none. */
  readonly separator: string;
  readonly weight: string;
  readonly vector: VectorOptions | undefined;
}

/** They save memory in Redis, and change no result here. */
const HINTS = ['NOOFFSETS', 'NOHL', 'NOFIELDS', 'NOFREQS', 'MAXTEXTFIELDS'];
const UNSUPPORTED = ['FILTER', 'LANGUAGE_FIELD', 'SCORE_FIELD', 'PAYLOAD_FIELD', 'TEMPORARY', 'SKIPINITIALSCAN'];
const TUNING = ['INITIAL_CAP', 'BLOCK_SIZE', 'M', 'EF_CONSTRUCTION', 'EF_RUNTIME', 'EPSILON'];

export class Schema {
  readonly definition: IndexDefinition;
  readonly name: string;
  readonly fields: Field[] = [];
  /** Those whose words are indexed. */
  readonly textFields: Field[] = [];
  readonly hints: string[] = [];
  isJson = false;
  prefixes: readonly string[] = [''];
  stopWords = STOP_WORDS;
  score = '1';
  readonly #byName = new Map<string, Field>();

  /** Throws `ReplyError`. */
  constructor(definition: IndexDefinition) {
    this.definition = definition;
    const args = new Arguments(definition.args);
    this.name = args.text('the index');
    if (this.name.length > INDEX_NAME_BYTES_MAX)
      throw replyError(`ERR the name of an index has at most ${INDEX_NAME_BYTES_MAX} bytes`);
    if (definition.args.reduce((sum, word) => sum + word.length + 1, 0) > DEFINITION_BYTES_MAX)
      throw replyError(`ERR the definition of an index has at most ${DEFINITION_BYTES_MAX} bytes`);
    while (!args.accept('SCHEMA')) this.#option(args);
    if (args.isDone) throw replyError('ERR Fields arguments are missing');
    while (!args.isDone) this.#field(args);
  }

  field(name: string): Field | undefined {
    return this.#byName.get(name);
  }

  /** Whether a key with this metadata value is one of the index's documents. */
  covers(key: string, value: Buffer): boolean {
    if (typeOf(value) !== (this.isJson ? ValueType.json : ValueType.hash)) return false;
    return this.prefixes.some((prefix) => key.startsWith(prefix));
  }

  #option(args: Arguments): void {
    const option = args.text('SCHEMA').toUpperCase();
    if (option === 'ON') {
      const kind = args.text(option).toUpperCase();
      if (kind !== 'HASH' && kind !== 'JSON') throw replyError('ERR Invalid rule type: ON takes HASH or JSON');
      this.isJson = kind === 'JSON';
    } else if (option === 'PREFIX') {
      const prefixes = args.list(option);
      this.prefixes = prefixes.length === 0 ? [''] : prefixes;
    } else if (option === 'STOPWORDS') this.stopWords = new Set(args.list(option).map(fold));
    else if (option === 'SCORE') this.score = numberText(args, option);
    else if (option === 'LANGUAGE') args.english();
    else if (HINTS.includes(option)) this.hints.push(option);
    else if (UNSUPPORTED.includes(option)) throw unsupported(`${option} of FT.CREATE`);
    else throw replyError(`ERR Unknown argument ${quoted(option)}`);
  }

  #field(args: Arguments): void {
    if (this.fields.length === FIELDS_MAX) throw replyError(`ERR an index has at most ${FIELDS_MAX} fields`);
    const identifier = args.text('SCHEMA');
    const name = args.accept('AS') ? args.text('AS') : identifier;
    if (this.#byName.has(name)) throw replyError(`ERR Duplicate field in schema - ${quoted(name)}`);
    const type = args.peek() as FieldType;
    if (args.accept('GEOSHAPE')) throw unsupported('the field type GEOSHAPE');
    if (!Object.hasOwn(FLAGS, type)) throw replyError(`ERR Invalid field type for field ${quoted(name)}`);
    args.accept(type);
    const vector = type === 'VECTOR' ? vectorOptions(args) : undefined;
    const flags = new Set<FieldFlag>();
    let separator = this.isJson ? '' : ',';
    let weight = '1';
    for (;;) {
      const flag = FLAGS[type].find((each) => args.accept(each));
      if (flag !== undefined) flags.add(flag);
      else if (type === 'TAG' && args.accept('SEPARATOR')) separator = args.text('SEPARATOR');
      else if (type === 'TEXT' && args.accept('WEIGHT')) weight = numberText(args, 'WEIGHT');
      else if (type === 'TEXT' && args.accept('PHONETIC')) throw unsupported('PHONETIC');
      else break;
    }
    if (flags.has('SORTABLE') && (this.isJson || type === 'NUMERIC' || flags.has('CASESENSITIVE'))) flags.add('UNF');
    if (separator.length > 1) throw replyError('ERR Tag separator must be a single character');
    const path = this.isJson ? compilePath(fromUtf8(identifier)) : undefined;
    const field = { ordinal: this.fields.length, identifier, path, name, type, flags, separator, weight, vector };
    this.fields.push(field);
    if (type === 'TEXT' && !flags.has('NOINDEX')) this.textFields.push(field);
    this.#byName.set(name, field);
  }
}

function numberText(args: Arguments, option: string): string {
  const value = Number(args.text(option));
  if (!Number.isFinite(value)) throw replyError(`ERR Bad arguments for ${option}: not a number`);
  return String(value);
}

function vectorOptions(args: Arguments): VectorOptions {
  const algorithm = args.text('VECTOR').toUpperCase();
  if (algorithm !== 'FLAT' && algorithm !== 'HNSW') throw unsupported(`the vector algorithm ${quoted(algorithm)}`);
  const given = new Arguments(args.list(algorithm));
  const tuning = new Map<string, string>();
  let [type, metric, dimensions] = ['', '', 0];
  let approximate: string | undefined;
  while (!given.isDone) {
    const option = given.text(algorithm).toUpperCase();
    if (option === 'TYPE') type = given.text(option).toUpperCase();
    else if (option === 'DISTANCE_METRIC') metric = given.text(option).toUpperCase();
    else if (option === 'APPROXIMATE') approximate = given.text(option).toUpperCase();
    else if (option === 'DIM') dimensions = given.count(option);
    else if (TUNING.includes(option)) tuning.set(option, numberText(given, option));
    else throw replyError(`ERR Bad arguments for algorithm ${algorithm}: ${quoted(option)}`);
  }
  const needs = (what: string): Error => replyError(`ERR Bad arguments for algorithm ${algorithm}: it needs ${what}`);
  if (!Object.hasOwn(ELEMENT_TYPES, type)) throw needs(`a TYPE of ${Object.keys(ELEMENT_TYPES).join(', ')}`);
  if (!METRICS.some((each) => each === metric)) throw needs(`a DISTANCE_METRIC of ${METRICS.join(', ')}`);
  if (dimensions < 1 || dimensions > DIMENSIONS_MAX) throw needs(`a DIM from 1 to ${DIMENSIONS_MAX}`);
  if (approximate !== undefined && approximate !== 'TRUE') throw needs('APPROXIMATE TRUE, or no such option');
  return { algorithm, tuning, dimensions, type, metric, isApproximate: approximate !== undefined } as VectorOptions;
}
