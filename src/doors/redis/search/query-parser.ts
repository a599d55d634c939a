/**
 * The query language of FT.SEARCH, by recursive descent. From dialect 2 on:
 *
 *   query    any [=>[KNN ...]]
 *   any      every (| every)*
 *   every    unary+
 *   unary    operand [=>{attributes}]
 *   operand  -unary  |  ~unary  |  (any)  |  @field:unary  |  @field:{tags}  |  @field:[numbers]  |  word  |  %word%  |  "phrase"  |  'phrase'  |  *
 *
 * In dialect 1, `|` binds more tightly than a space, except within a run of plain words. A minus takes what follows it up to the
 * next minus or phrase, and a field all alternatives. A single quote is a space there.
 *
 * A stop word is parsed as undefined, and counts as not written.
 */
import { replyError } from '../protocol/errors.ts';
import { quoted, unsupported } from './arguments.ts';
import { boostsOf, withScoredTags } from './boosts.ts';
import { EDITS_MAX, FUZZY_BYTES_MAX, FuzzyWord } from './fuzzy.ts';
import {
  ALL,
  type Condition,
  type Measure,
  type NamedDistance,
  NOTHING,
  type Query,
  type QueryWord,
  type WordForm,
} from './query.ts';
import * as clauses from './query-clauses.ts';
import { QueryText } from './query-text.ts';
import type { Field, FieldType, Schema } from './schema.ts';
import { formOf, STEM_MARK } from './vocabulary.ts';
import { fold, stemOfDocument, stemOfQuery, wordsOf } from './words.ts';

export const QUERY_BYTES_MAX = 1_048_576;
export const CONDITIONS_MAX = 10_000;
export const QUERY_DEPTH_MAX = 256;
/** Each is measured for every match. */
export const DISTANCES_MAX = 64;
/** The first so many words of a phrase find and score its documents. */
const PHRASE_WORDS_MAX = 16;
/** Redis takes it for a prefix or suffix with spaces and punctuation. */
const QUOTED_PATTERN = 'a star beside a quoted text';

export interface QueryOptions {
  readonly dialect: number;
  readonly parameters: ReadonlyMap<string, string>;
  /** Without stems. */
  readonly isVerbatim: boolean;
  readonly filters?: readonly Filter[];
}

/** FILTER or GEOFILTER of FT.SEARCH, the older spellings of `@field:[values]`. */
export interface Filter {
  readonly option: 'FILTER' | 'GEOFILTER';
  readonly name: string;
  readonly values: readonly string[];
}

type Parsed = Condition | undefined;

const ENDS = /$|[)|]|=>/y;
/** A minus before a digit is the sign of a number, and so a part of its word. */
const SIGN = /-(?=\d)/y;
const ENDS_OF_EXCLUSION = /$|[)|"~]|=>|-(?!\d)/y;
const NUMBER = /-?\d+(?![\w\x80-\xff\\])/y;
const WORD_START = /\*?[\w\x80-\xff\\$]|-\d/y;
const MISSING = /ismissing\s*\(\s*@/iy;
const COMPARISON = /[=!<>]=|[<>]/y;
const VECTOR_RANGE = /\s*VECTOR_RANGE\s/iy;
const FUZZY = /%+/y;
const KNN = /\s*KNN\s/iy;

/** Throws `ReplyError`. */
export function parseQuery(schema: Schema, text: string, options: QueryOptions): Query {
  if (text.length > QUERY_BYTES_MAX) throw replyError(`ERR a query has at most ${QUERY_BYTES_MAX} bytes`);
  return new QueryParser(schema, new QueryText(text, options.parameters, options.dialect > 1), options).query();
}

function joined(kind: 'and' | 'or', parsed: readonly Parsed[]): Parsed {
  const parts = parsed.filter((part) => part !== undefined);
  return parts.length <= 1 ? parts[0] : { kind, parts };
}

class QueryParser {
  readonly #schema: Schema;
  readonly #text: QueryText;
  readonly #options: QueryOptions;
  /** Where words are looked for. */
  #scope: readonly Field[];
  #size = 0;
  #depth = 0;
  #weighsVector = false;
  readonly #distances: NamedDistance[] = [];
  readonly #queryWords: QueryWord[] = [];

  constructor(schema: Schema, text: QueryText, options: QueryOptions) {
    this.#schema = schema;
    this.#text = text;
    this.#options = options;
    this.#scope = schema.textFields;
  }

  query(): Query {
    const text = this.#text;
    const written = (text.skipSpaces().next === '' ? undefined : this.#expression()) ?? NOTHING;
    const filters = (this.#options.filters ?? []).map((filter) => this.#filter(filter));
    const condition = joined('and', [written === ALL ? undefined : written, ...filters]) ?? ALL;
    const nearest = text.accept('=>') ? this.#nearest() : undefined;
    if (text.skipSpaces().next !== '') text.fail();
    const boosts = boostsOf(condition);
    return {
      condition: boosts.hasTag ? withScoredTags(condition, (form) => this.#scoredTag(form)) : condition,
      boosts: this.#weighsVector ? { ...boosts, isIdle: true } : boosts,
      nearest,
      size: this.#size,
      distances: this.#distances,
      words: this.#queryWords,
    };
  }

  #expression(ends = ENDS): Parsed {
    return this.#options.dialect === 1
      ? this.#every(() => this.#any(() => this.#unary()), ends)
      : this.#any(() => this.#every(() => this.#unary()));
  }

  #any(part: () => Parsed): Parsed {
    const parts = [part()];
    while (this.#text.skipSpaces().accept('|')) parts.push(part());
    return joined('or', parts);
  }

  #every(part: () => Parsed, ends = ENDS): Parsed {
    const parts = [part()];
    while (!this.#text.skipSpaces().sees(ends)) parts.push(part());
    return joined('and', parts);
  }

  #unary(): Parsed {
    this.#depth += 1;
    if (this.#depth > QUERY_DEPTH_MAX) throw replyError(`ERR a query is nested at most ${QUERY_DEPTH_MAX} levels deep`);
    const parsed = this.#operand(this.#text.skipSpaces());
    // Those of VECTOR_RANGE are taken already.
    const { distanceName, weight } = clauses.attributes(this.#text);
    if (distanceName !== undefined) throw unsupported('YIELD_DISTANCE_AS without VECTOR_RANGE');
    this.#depth -= 1;
    if (weight === undefined) return parsed;
    // As in Redis, a condition has one weight, the last that it is given.
    return parsed && { kind: 'weighted', part: parsed.kind === 'weighted' ? parsed.part : parsed, weight };
  }

  #operand(text: QueryText): Parsed {
    if (!text.sees(SIGN) && text.accept('-')) {
      const part = this.#options.dialect === 1 ? this.#expression(ENDS_OF_EXCLUSION) : this.#unary();
      return part && { kind: 'not', part };
    }
    if (text.accept('(')) {
      const inner = this.#expression();
      text.expect(')');
      return inner;
    }
    if (text.accept('@')) return this.#ofField(text);
    if (text.match(MISSING) !== undefined) return this.#missing(text);
    if (text.seesQuote()) return this.#phrase(text);
    if (text.next === '%') return this.#fuzzy(text);
    if (text.accept('~')) return this.#optional();
    if (text.sees(WORD_START)) return this.#words(text);
    this.#count();
    if (!text.accept('*')) text.fail();
    if (text.seesQuote()) throw unsupported(QUOTED_PATTERN);
    return ALL;
  }

  #optional(): Parsed {
    const part = this.#unary();
    return part && { kind: 'optional', part };
  }

  #fuzzy(text: QueryText): Condition {
    const signs = text.match(FUZZY) as string;
    const word = fold(text.name());
    if (signs.length > EDITS_MAX) text.fail();
    text.expect(signs);
    if (word.length > FUZZY_BYTES_MAX) throw replyError(`ERR a fuzzy word has at most ${FUZZY_BYTES_MAX} bytes`);
    const fuzzy = new FuzzyWord(word, signs.length);
    return this.#wordOf(() => [fuzzy]);
  }

  #count(more = 1): void {
    this.#size += more;
    if (this.#size > CONDITIONS_MAX) throw replyError(`ERR a query has at most ${CONDITIONS_MAX} conditions`);
  }

  /** Undefined for one that matches nothing. As in Redis, dialect 1 is silent about mistakes. */
  #field(name: string, type: FieldType): Field | undefined {
    const field = this.#schema.field(name);
    if (field?.type === type) return field.flags.has('NOINDEX') ? undefined : field;
    if (this.#options.dialect === 1 && type !== 'VECTOR') return undefined;
    throw replyError(field ? `ERR Expected a ${type} field at ${quoted(name)}` : `ERR Unknown field ${quoted(name)}`);
  }

  #ofField(text: QueryText): Parsed {
    const names = [text.word() ?? text.fail()];
    while (text.accept('|')) names.push(text.word() ?? text.fail());
    const of = (type: FieldType, condition: (field: Field) => Condition): Condition => {
      if (names.length > 1) throw replyError(`ERR only TEXT fields can be listed with |, not ${type} fields`);
      const field = this.#field(names[0] as string, type);
      this.#count();
      return field === undefined ? NOTHING : condition(field);
    };
    const sign = text.skipBlanks().match(COMPARISON);
    if (sign !== undefined) {
      const value = text.number();
      return of('NUMERIC', (field) => clauses.comparison(field, sign, value));
    }
    text.expect(':');
    if (text.skipBlanks().accept('{')) {
      const patterns = clauses.tagPatterns(text, () => this.#count());
      return of('TAG', (field) => clauses.tagCondition(field, patterns));
    }
    if (!text.accept('[')) return this.#inFields(names);
    if (text.match(VECTOR_RANGE) !== undefined) return of('VECTOR', (field) => this.#vectorRange(text, field));
    const bracket = clauses.bracket(text);
    return of(bracket.unit_m === undefined ? 'NUMERIC' : 'GEO', (field) => clauses.bracketCondition(field, bracket));
  }

  #filter({ option, name, values }: Filter): Condition {
    this.#count();
    const text = new QueryText(`${values.join(' ')}]`, this.#options.parameters, false);
    const bracket = clauses.bracket(text);
    const isGeo = option === 'GEOFILTER';
    if (text.next !== '' || bracket.bounds.length !== (isGeo ? 3 : 2))
      throw replyError(`ERR Bad arguments for ${option}`);
    const field = this.#field(name, isGeo ? 'GEO' : 'NUMERIC');
    return field === undefined ? NOTHING : clauses.bracketCondition(field, bracket);
  }

  #inFields(names: readonly string[]): Parsed {
    const outer = this.#scope;
    this.#scope = [...new Set(names)].flatMap((name) => this.#field(name, 'TEXT') ?? []);
    const parsed = this.#options.dialect === 1 ? this.#any(() => this.#unary()) : this.#unary();
    this.#scope = outer;
    return parsed;
  }

  #wordOf(textsIn: (field: Field) => readonly WordForm['text'][]): Condition {
    this.#count(Math.max(1, this.#scope.length));
    return { kind: 'word', word: this.#scored(textsIn) };
  }

  #scored(textsIn: (field: Field) => readonly WordForm['text'][]): QueryWord {
    return this.#added(this.#scope.flatMap((field) => textsIn(field).map((text) => ({ field, text }))));
  }

  #scoredTag(form: WordForm): QueryWord {
    this.#count();
    return this.#added([form]);
  }

  #added(forms: readonly WordForm[]): QueryWord {
    const word = { ordinal: this.#queryWords.length, forms };
    this.#queryWords.push(word);
    return word;
  }

  /** As in Redis, a stop word or a pattern ends a run of dialect 1, and so does a number after its second word. */
  #words(text: QueryText): Parsed {
    const isRun = this.#options.dialect === 1 && this.#seesPlainWord(text);
    const words = [this.#word(text)];
    while (isRun && this.#seesPlainWord(text.skipSpaces()) && (words.length === 1 || !text.sees(NUMBER)))
      words.push(this.#word(text));
    return joined('and', words);
  }

  #seesPlainWord(text: QueryText): boolean {
    if (!text.sees(WORD_START) || text.sees(MISSING)) return false;
    return text.lookAhead(() => {
      const word = (text.match(SIGN) ?? '') + (text.accept('$') ? '$' : '') + (text.word() ?? '');
      return text.next !== '*' && !this.#schema.stopWords.has(fold(word));
    });
  }

  #word(text: QueryText): Parsed {
    if (text.sees(clauses.WILDCARD)) throw unsupported("the wildcard query w'...'");
    const isOpenBefore = text.accept('*');
    const sign = text.match(SIGN) ?? '';
    const word = sign + fold(text.parameter() ?? text.word() ?? text.fail());
    const pattern = { text: word, isOpenBefore, isOpenAfter: text.accept('*') };
    if (isOpenBefore || pattern.isOpenAfter) return this.#wordOf(() => [pattern]);
    if (word === '') return this.#empty();
    if (this.#schema.stopWords.has(word)) return undefined;
    const stem = stemOfQuery(word);
    // A short word has no stem in a document.
    const stemmed = [formOf(stem), STEM_MARK + formOf(stem), ...(stemOfDocument(word) === stem ? [] : [formOf(word)])];
    return this.#wordOf(({ flags }) => (this.#options.isVerbatim || flags.has('NOSTEM') ? [formOf(word)] : stemmed));
  }

  #phrase(text: QueryText): Condition {
    const phrase = text.inQuotes();
    if (text.next === '*') throw unsupported(QUOTED_PATTERN);
    if (phrase === '') return this.#empty();
    const texts = wordsOf(phrase, this.#schema.stopWords);
    if (texts.length === 0) return NOTHING;
    this.#count(texts.length + Math.max(1, this.#scope.length));
    const words = texts.slice(0, PHRASE_WORDS_MAX).map((word) => this.#scored(() => [formOf(word)]));
    return { kind: 'phrase', fields: this.#scope, texts, words };
  }

  #empty(): Condition {
    const [first] = this.#scope;
    if (first !== undefined && !this.#scope.some(({ flags }) => flags.has('INDEXEMPTY'))) clauses.requireEmpty(first);
    this.#count(Math.max(1, this.#scope.length));
    const fields = this.#scope.filter(({ flags }) => flags.has('INDEXEMPTY'));
    return { kind: 'or', parts: fields.map((field) => ({ kind: 'empty', field })) };
  }

  #missing(text: QueryText): Condition {
    const name = text.word() ?? text.fail();
    text.expect(')');
    const field = this.#schema.field(name);
    if (field === undefined) throw replyError(`ERR Unknown field ${quoted(name)}`);
    if (!field.flags.has('INDEXMISSING'))
      throw replyError(`ERR 'ismissing' requires field ${quoted(name)} to be defined with 'INDEXMISSING'`);
    this.#count();
    return { kind: 'missing', field };
  }

  #vectorRange(text: QueryText, field: Field): Condition {
    const radius = text.number();
    if (radius < 0) throw replyError('ERR Error parsing vector similarity query: negative radius');
    const measure = clauses.measure(text, field);
    text.expect(']');
    const name = this.#distanceName(text);
    if (name !== undefined) this.#yield(measure, name);
    return { kind: 'near', measure, radius };
  }

  /** After the arrow. */
  #nearest(): number {
    const text = this.#text;
    text.expect('[');
    if (text.match(KNN) === undefined) text.fail();
    const count = text.number();
    if (!Number.isSafeInteger(count) || count < 0) throw replyError('ERR the K of KNN is a whole number, not negative');
    text.expect('@');
    const field = this.#field(text.word() ?? text.fail(), 'VECTOR') as Field;
    const measure = clauses.measure(text, field);
    let name = `__${field.name}_score`;
    while (!text.skipBlanks().accept(']')) name = clauses.vectorAttribute(text, text.word() ?? text.fail()) ?? name;
    this.#yield(measure, this.#distanceName(text) ?? name);
    return count;
  }

  /** From the attributes behind KNN or VECTOR_RANGE. */
  #distanceName(text: QueryText): string | undefined {
    const { distanceName, weight } = clauses.attributes(text);
    this.#weighsVector ||= weight !== undefined;
    return distanceName;
  }

  #yield(measure: Measure, name: string): void {
    if (this.#distances.some((other) => other.name === name))
      throw replyError(`ERR Property ${quoted(name)} specified more than once`);
    if (this.#distances.length >= DISTANCES_MAX)
      throw replyError(`ERR a query names at most ${DISTANCES_MAX} distances`);
    if (this.#schema.field(name) !== undefined)
      throw replyError(`ERR Property ${quoted(name)} already exists in schema`);
    this.#distances.push({ ...measure, name });
  }
}
