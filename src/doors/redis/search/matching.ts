/** Tests a query on one document. */
import { SCORE_BYTES, scoreOfBytes } from '../collections/element-keys.ts';
import { distance_m } from '../geo/distance.ts';
import { replyError } from '../protocol/errors.ts';
import { quoted } from './arguments.ts';
import type { Document } from './document.ts';
import { FuzzyWord } from './fuzzy.ts';
import type { Condition, Measure, Pattern, QueryWord, WordForm } from './query.ts';
import type { Field, Schema } from './schema.ts';
import { tagsIn } from './terms.ts';
import { mayFollow, wordsOf } from './words.ts';

/** No byte is this character. Two stand between the values of a field, so that no phrase spans them. */
const GAP = '\u0100';
/** Of the work for one document, whose test cannot be interrupted. */
export const WORK_MAX = 64 * 1_048_576;
const CONDITION_WORK = 256;
const FORM_WORK = 64;
const FUZZY_WORK_PER_BYTE = 8;
/** So much work costs as much as to read a byte. */
const WORK_PER_BYTE = 8;

/** A form of a query's word, and the form of a vocabulary or the tag by which a document has it. */
export interface Found {
  readonly form: WordForm;
  readonly text: string;
}

export class Candidate {
  readonly document: Document;
  readonly #schema: Schema;
  readonly #found: readonly Found[] | undefined;
  /** The bytes that conditions have looked through, and some for each condition. */
  #work = 0;
  /** The tags or words of each field that has been looked at. */
  readonly #tokens: string[][] = [];
  /** The words of each field in which a phrase was looked for, as `lineOf` joins them. */
  readonly #lines: string[] = [];
  /** By the ordinal of the word; null when it is not there. */
  readonly #counts: (number | null)[] = [];
  #wordCount: number | undefined;

  /** `found`: it is known to have no other forms of the query's words. To look for one in vain costs most. */
  constructor(schema: Schema, document: Document, found?: readonly Found[]) {
    this.#found = found;
    this.#schema = schema;
    this.document = document;
  }

  /** As `Allowance` counts. */
  get costInBytes(): number {
    return this.#work / WORK_PER_BYTE + this.document.costInBytes;
  }

  get isOverworked(): boolean {
    return this.#work > WORK_MAX;
  }

  get wordCount(): number {
    this.#wordCount ??= this.document.wordCount(this.#schema);
    return this.#wordCount;
  }

  /** Of any word in one field. */
  get highestCount(): number {
    return Math.max(
      ...this.#schema.textFields.map((field) => this.document.vocabulary(this.#schema, field).highestCount),
    );
  }

  /** Throws when that is too much work. */
  passes(condition: Condition): boolean {
    const isMatch = this.matches(condition);
    if (this.isOverworked)
      throw replyError(`ERR the query has too many conditions for the large document ${quoted(this.document.key)}`);
    return isMatch;
  }

  /** Beyond `WORK_MAX` nothing matches, and so nothing more adds to a score. */
  matches(condition: Condition): boolean {
    const { document } = this;
    if (!this.#spend(CONDITION_WORK + ('field' in condition ? document.bytesOf(condition.field) : 0))) return false;
    switch (condition.kind) {
      case 'all':
      case 'optional':
        return true;
      case 'and':
        return condition.parts.every((part) => this.matches(part));
      case 'or':
        return condition.parts.some((part) => this.matches(part));
      case 'not':
        return !this.matches(condition.part);
      case 'weighted':
        return this.matches(condition.part);
      case 'missing':
        return !document.has(condition.field);
      case 'empty':
        return document.texts(condition.field).includes('');
      case 'tags':
        return this.#tokensOf(condition.field).some((tag) => condition.tags.has(tag));
      case 'pattern':
        return this.#tokensOf(condition.field).some((token) => fits(condition.pattern, token));
      case 'word':
        return this.weightedCount(condition.word) !== undefined;
      case 'phrase':
        // The entries have told already that it has all the words.
        if (this.#found === undefined && condition.words.some((word) => this.weightedCount(word) === undefined))
          return false;
        return condition.fields.some((field) => this.#hasPhrase(field, condition.texts));
      case 'numbers':
        return document.texts(condition.field).some((value) => condition.lo <= value && value < condition.hi);
      case 'circle':
        return document.texts(condition.field).some((value) => {
          const position = { latitude: scoreOfBytes(value), longitude: scoreOfBytes(value.slice(SCORE_BYTES)) };
          return distance_m(condition.centre, position) <= condition.radius_m;
        });
      case 'near':
        return (this.distance(condition.measure) ?? Number.NaN) <= condition.radius;
    }
  }

  /** That of the nearest of its vectors; undefined when it has none. */
  distance({ field, target }: Measure): number | undefined {
    let least: number | undefined;
    for (const vector of this.document.vectors(field)) {
      this.#spend(vector.length);
      const distance = target.distanceTo(vector);
      if (least === undefined ? !Number.isNaN(distance) : distance < least) least = distance;
    }
    return least;
  }

  /** Each occurrence counts with the weight of its field. Undefined when there is none. */
  weightedCount({ ordinal, forms }: QueryWord): number | undefined {
    let total = this.#counts[ordinal];
    if (total !== undefined) return total ?? undefined;
    for (const form of forms) {
      const count = this.#countOf(form);
      if (count > 0) total = (total ?? 0) + count * Number(form.field.weight);
    }
    // As in Redis, a pattern scores one of the tags that fit it.
    if (total !== undefined && forms[0]?.field.type === 'TAG') total = 1;
    this.#counts[ordinal] = total ?? null;
    return total;
  }

  /** How many entries an index has for it. */
  entriesOf(form: WordForm): number {
    return this.#countsOf(form).length;
  }

  #countOf(form: WordForm): number {
    let sum = 0;
    if (this.#found === undefined) for (const count of this.#countsOf(form)) sum += count;
    else
      for (const { form: its, text } of this.#found)
        if (its === form) sum += this.#countsOf({ field: form.field, text })[0] ?? 0;
    return sum;
  }

  /** Of each different word that is of this form. */
  #countsOf({ field, text }: WordForm): readonly number[] {
    if (field.type === 'TAG') return this.#tagsOf(field, text as string | Pattern).map(() => 1);
    const vocabulary = this.document.vocabulary(this.#schema, field);
    if (typeof text === 'string') {
      this.#spend(FORM_WORK);
      const count = vocabulary.countOf(text);
      return count === 0 ? [] : [count];
    }
    const isFuzzy = text instanceof FuzzyWord;
    if (!this.#spend(FORM_WORK + this.document.bytesOf(field) * (isFuzzy ? FUZZY_WORK_PER_BYTE : 1))) return [];
    if (!isFuzzy && !text.isOpenBefore && text.text !== '') return vocabulary.countsFrom(text.text);
    return vocabulary.countsOf((word) => (isFuzzy ? text.fits(word) : fits(text, word)));
  }

  #tagsOf(field: Field, text: string | Pattern): string[] {
    if (!this.#spend(FORM_WORK + this.document.bytesOf(field))) return [];
    return [
      ...new Set(this.#tokensOf(field).filter((tag) => (typeof text === 'string' ? tag === text : fits(text, tag)))),
    ];
  }

  #hasPhrase(field: Field, words: readonly string[]): boolean {
    this.#spend(this.document.bytesOf(field));
    if (this.#lines[field.ordinal] === undefined) {
      const [texts, { stopWords }, [first = '', second]] = [this.document.texts(field), this.#schema, words];
      if (second !== undefined && !texts.some((text) => mayFollow(text, first, second, stopWords))) return false;
      this.#lines[field.ordinal] = texts.map((text) => lineOf(wordsOf(text, stopWords))).join('');
    }
    // The runtime's search is linear, where a loop over words would not be.
    return (this.#lines[field.ordinal] as string).includes(lineOf(words));
  }

  /** Whether it may be done. */
  #spend(work: number): boolean {
    this.#work += work;
    return !this.isOverworked;
  }

  #tokensOf(field: Field): readonly string[] {
    const { document } = this;
    this.#tokens[field.ordinal] ??=
      field.type === 'TAG'
        ? tagsIn(document, field)
        : document.texts(field).flatMap((text) => wordsOf(text, this.#schema.stopWords));
    return this.#tokens[field.ordinal] as string[];
  }
}

const lineOf = (words: readonly string[]): string => GAP + words.join(GAP) + GAP;

function fits({ text, isOpenBefore, isOpenAfter }: Pattern, token: string): boolean {
  if (token === '') return false;
  if (!isOpenBefore) return token.startsWith(text);
  return isOpenAfter ? token.includes(text) : token.endsWith(text);
}
