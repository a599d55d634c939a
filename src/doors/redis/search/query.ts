/** A parsed query. Fields are resolved, parameters are put in, and texts are folded as their field's are. */
import type { Position } from '../geo/geohash.ts';
import type { FuzzyWord } from './fuzzy.ts';
import type { Field } from './schema.ts';
import type { Target } from './vectors.ts';

/** A tag or word, which with a star may go on at that end. */
export interface Pattern {
  readonly text: string;
  readonly isOpenBefore: boolean;
  readonly isOpenAfter: boolean;
}

/** One way in which a word of a query can stand in a field. A plain `text` is a form of vocabulary.ts, or a tag. */
export interface WordForm {
  readonly field: Field;
  readonly text: string | Pattern | FuzzyWord;
}

/** What is scored as one word. */
export interface QueryWord {
  /** Its place in `Query.words`. */
  readonly ordinal: number;
  readonly forms: readonly WordForm[];
}

/** The distance of documents from a vector. */
export interface Measure {
  readonly field: Field;
  readonly target: Target;
}

export interface NamedDistance extends Measure {
  readonly name: string;
}

export type Condition =
  | { readonly kind: 'all' }
  /** An `or` of nothing matches no document. */
  | { readonly kind: 'and' | 'or'; readonly parts: readonly Condition[] }
  /** Every document fulfils an optional part, which only adds to the score. */
  | { readonly kind: 'not' | 'optional'; readonly part: Condition }
  | { readonly kind: 'weighted'; readonly part: Condition; readonly weight: number }
  | { readonly kind: 'missing' | 'empty'; readonly field: Field }
  | { readonly kind: 'tags'; readonly field: Field; readonly tags: ReadonlySet<string> }
  | { readonly kind: 'pattern'; readonly field: Field; readonly pattern: Pattern }
  | { readonly kind: 'word'; readonly word: QueryWord }
  | {
      readonly kind: 'phrase';
      readonly fields: readonly Field[];
      readonly texts: readonly string[];
      readonly words: readonly QueryWord[];
    }
  /** lo <= `scoreBytes` of a value < hi */
  | { readonly kind: 'numbers'; readonly field: Field; readonly lo: string; readonly hi: string }
  | { readonly kind: 'circle'; readonly field: Field; readonly centre: Position; readonly radius_m: number }
  | { readonly kind: 'near'; readonly measure: Measure; readonly radius: number };

/** What `~` and `$weight` apply to. */
export interface Boosts {
  /** One of them has a tag. */
  readonly hasTag: boolean;
  /** One of them has nothing that could score. */
  readonly isIdle: boolean;
}

export interface Query {
  readonly condition: Condition;
  /** The number of conditions in it. */
  readonly size: number;
  readonly words: readonly QueryWord[];
  readonly boosts: Boosts;
  /** The distances that results carry, each under its name. That of KNN is the last. */
  readonly distances: readonly NamedDistance[];
  /** KNN: only so many of the matches count, those with the least distance. */
  readonly nearest: number | undefined;
}

export const ALL: Condition = { kind: 'all' };
export const NOTHING: Condition = { kind: 'or', parts: [] };
