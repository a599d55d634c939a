/** Tests a query on one document. */
import { SCORE_BYTES, scoreOfBytes } from '../collections/element-keys.ts';
import { distance_m } from '../geo/distance.ts';
import { replyError } from '../protocol/errors.ts';
import { quoted } from './arguments.ts';
import type { Document } from './document.ts';
import type { Condition, Measure, Pattern } from './query.ts';
import type { Field, Schema } from './schema.ts';
import { tagsIn } from './terms.ts';
import { stemOfDocument, wordsOf } from './words.ts';

/** Stands between the values of a field, so that no phrase spans two. */
const GAP = '';
/** Of `Candidate.work`: the test of one document cannot be interrupted. */
export const WORK_MAX = 64 * 1_048_576;
const CONDITION_WORK = 512;

export class Candidate {
  /** The bytes that conditions have looked through, and some for each condition. */
  work = 0;
  readonly #schema: Schema;
  readonly #document: Document;
  /** The tags or words of each field that has been looked at. */
  readonly #tokens: string[][] = [];
  readonly #vocabularies: Vocabulary[] = [];

  constructor(schema: Schema, document: Document) {
    this.#schema = schema;
    this.#document = document;
  }

  matches(condition: Condition): boolean {
    const document = this.#document;
    this.#spend(condition);
    switch (condition.kind) {
      case 'all':
        return true;
      case 'and':
        return condition.parts.every((part) => this.matches(part));
      case 'or':
        return condition.parts.some((part) => this.matches(part));
      case 'not':
        return !this.matches(condition.part);
      case 'missing':
        return !document.has(condition.field);
      case 'empty':
        return document.texts(condition.field).includes('');
      case 'tags':
        return this.#tokensOf(condition.field).some((tag) => condition.tags.has(tag));
      case 'pattern':
        return this.#tokensOf(condition.field).some((token) => fits(condition.pattern, token));
      case 'word':
        return this.#vocabularyOf(condition.field).has(condition.word, condition.stem);
      case 'phrase':
        return hasPhrase(this.#tokensOf(condition.field), condition.words);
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
    for (const vector of this.#document.vectors(field)) {
      const distance = target.distanceTo(vector);
      if (least === undefined ? !Number.isNaN(distance) : distance < least) least = distance;
    }
    return least;
  }

  #spend(condition: Condition): void {
    this.work += CONDITION_WORK;
    if (condition.kind === 'near') this.work += this.#document.bytesOf(condition.measure.field);
    else if ('field' in condition && condition.kind !== 'word') this.work += this.#document.bytesOf(condition.field);
    if (this.work > WORK_MAX)
      throw replyError(`ERR the query has too many conditions for the large document ${quoted(this.#document.key)}`);
  }

  #vocabularyOf(field: Field): Vocabulary {
    this.#vocabularies[field.ordinal] ??= new Vocabulary(this.#tokensOf(field));
    return this.#vocabularies[field.ordinal] as Vocabulary;
  }

  #tokensOf(field: Field): readonly string[] {
    const document = this.#document;
    this.#tokens[field.ordinal] ??=
      field.type === 'TAG'
        ? tagsIn(document, field)
        : document.texts(field).flatMap((text) => wordsOf(text, this.#schema.stopWords).concat(GAP));
    return this.#tokens[field.ordinal] as string[];
  }
}

function fits({ text, isOpenBefore, isOpenAfter }: Pattern, token: string): boolean {
  if (token === '') return false;
  if (!isOpenBefore) return token.startsWith(text);
  return isOpenAfter ? token.includes(text) : token.endsWith(text);
}

/** The words of a field. */
class Vocabulary {
  readonly #words: ReadonlySet<string>;
  /** By their first letter, which is that of their words, as far as they have been asked for. */
  readonly #stems = new Map<string, ReadonlySet<string>>();

  constructor(words: readonly string[]) {
    this.#words = new Set(words);
  }

  /** With a stem, also other forms of the word. */
  has(word: string, stem: string | undefined): boolean {
    if (this.#words.has(word)) return true;
    if (stem === undefined) return false;
    return this.#words.has(stem) || this.#stemsOf(stem.charAt(0)).has(stem);
  }

  #stemsOf(letter: string): ReadonlySet<string> {
    const stems =
      this.#stems.get(letter) ?? new Set([...this.#words].filter((word) => word[0] === letter).map(stemOfDocument));
    this.#stems.set(letter, stems);
    return stems;
  }
}

function hasPhrase(tokens: readonly string[], words: readonly string[]): boolean {
  if (!tokens.includes(words[0] as string)) return false;
  // No byte is this character, and the runtime's search is linear where a loop over words would not be.
  const line = (list: readonly string[]): string => `\u0100${list.join('\u0100')}\u0100`;
  return line(tokens).includes(line(words));
}
