/** A parsed query. Fields are resolved, parameters are put in, and texts are folded as their field's are. */
import type { Position } from '../geo/geohash.ts';
import type { Field } from './schema.ts';
import type { Target } from './vectors.ts';

/** A tag or word, which with a star may go on at that end. */
export interface Pattern {
  readonly text: string;
  readonly isOpenBefore: boolean;
  readonly isOpenAfter: boolean;
}

/** The distance of documents from a vector. */
export interface Measure {
  readonly field: Field;
  readonly target: Target;
}

export type Condition =
  | { readonly kind: 'all' }
  /** An `or` of nothing matches no document. */
  | { readonly kind: 'and' | 'or'; readonly parts: readonly Condition[] }
  | { readonly kind: 'not'; readonly part: Condition }
  | { readonly kind: 'missing' | 'empty'; readonly field: Field }
  | { readonly kind: 'tags'; readonly field: Field; readonly tags: ReadonlySet<string> }
  | { readonly kind: 'pattern'; readonly field: Field; readonly pattern: Pattern }
  /** With a stem, also other forms of the word. */
  | { readonly kind: 'word'; readonly field: Field; readonly word: string; readonly stem: string | undefined }
  | { readonly kind: 'phrase'; readonly field: Field; readonly words: readonly string[] }
  /** lo <= `scoreBytes` of a value < hi */
  | { readonly kind: 'numbers'; readonly field: Field; readonly lo: string; readonly hi: string }
  | { readonly kind: 'circle'; readonly field: Field; readonly centre: Position; readonly radius_m: number }
  | { readonly kind: 'near'; readonly measure: Measure; readonly radius: number };

export interface Query {
  readonly condition: Condition;
  /** The number of conditions in it. */
  readonly size: number;
  /** The distance that results carry, under this name. */
  readonly distance: (Measure & { readonly name: string }) | undefined;
  /** KNN: only so many of the matches count, those with the least distance. */
  readonly nearest: number | undefined;
}

export const ALL: Condition = { kind: 'all' };
export const NOTHING: Condition = { kind: 'or', parts: [] };
