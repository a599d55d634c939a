/** Tests a query on one document. */
import { SCORE_BYTES, scoreOfBytes } from '../collections/element-keys.ts';
import { distance_m } from '../geo/distance.ts';
import type { Document } from './document.ts';
import type { Condition, Measure, Pattern } from './query.ts';
import type { Field, Schema } from './schema.ts';
import { tagsIn } from './terms.ts';
import { stemOfDocument, wordsOf } from './words.ts';

/** Stands between the values of a field, so that no phrase spans two. */
const GAP = '';

export class Candidate {
  readonly #schema: Schema;
  readonly #document: Document;
  /** The tags or words of each field that has been looked at. */
  readonly #tokens: string[][] = [];

  constructor(schema: Schema, document: Document) {
    this.#schema = schema;
    this.#document = document;
  }

  matches(condition: Condition): boolean {
    const document = this.#document;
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
        return this.#tokensOf(condition.field).some((word) => isFormOf(condition, word));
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

function isFormOf({ word, stem }: { word: string; stem: string | undefined }, other: string): boolean {
  if (other === word || other === stem) return true;
  // A stem begins as its word does.
  return stem !== undefined && other[0] === stem[0] && stemOfDocument(other) === stem;
}

function hasPhrase(tokens: readonly string[], words: readonly string[]): boolean {
  if (!tokens.includes(words[0] as string)) return false;
  // No byte is this character, and the runtime's search is linear where a loop over words would not be.
  const line = (list: readonly string[]): string => `\u0100${list.join('\u0100')}\u0100`;
  return line(tokens).includes(line(words));
}
