/**
 * Conditions that the entries answer by themselves: a document fulfils one exactly if it has an entry among its terms. That holds for
 * each document that is not due (due-refs.ts).
 */
import { FuzzyWord } from './fuzzy.ts';
import type { Found } from './matching.ts';
import { rangeOfForm } from './plan.ts';
import type { Condition, QueryWord, WordForm } from './query.ts';
import type { Field, Schema } from './schema.ts';
import { fieldStart, isExactText, type TermRange, textTerm } from './terms.ts';

export interface ExactTerm {
  readonly term: string;
  /** What its documents have. Empty for a tag that adds nothing to a score. */
  readonly found: readonly Found[];
}

/** A word, or a list of tags. */
export interface Alternative {
  readonly terms: readonly ExactTerm[];
  /** Undefined: it adds nothing to a score. */
  readonly word: QueryWord | undefined;
  readonly weight: number;
}

/** A match has an alternative of each clause. */
export interface Clauses {
  readonly clauses: readonly (readonly Alternative[])[];
  /** And that makes it a match. Not so with a phrase, whose words may stand apart. */
  readonly isExact: boolean;
}

/** The words of the part that fit; undefined when they are not known. */
type Expand = (field: Field, fuzzy: FuzzyWord) => readonly string[] | undefined;

/** Undefined unless the condition is an "and" of nothing but phrases, and of words and tags that "or" joins. */
export function clausesOf(condition: Condition, expand: Expand): Clauses | undefined {
  if (condition.kind === 'or' && condition.parts.length === 1)
    return clausesOf(condition.parts[0] as Condition, expand);
  if (condition.kind !== 'and' && condition.kind !== 'phrase') {
    const alternatives = alternativesOf(condition, expand, 1);
    return alternatives && { clauses: [alternatives], isExact: true };
  }
  const isAnd = condition.kind === 'and';
  const parts =
    condition.kind === 'phrase' ? condition.words.map((word): Condition => ({ kind: 'word', word })) : condition.parts;
  const all = parts.map((part) => clausesOf(part, expand));
  if (all.length === 0 || !all.every((each) => each !== undefined)) return undefined;
  return { clauses: all.flatMap(({ clauses }) => clauses), isExact: isAnd && all.every(({ isExact }) => isExact) };
}

function alternativesOf(condition: Condition, expand: Expand, weight: number): Alternative[] | undefined {
  switch (condition.kind) {
    case 'or': {
      const parts = condition.parts.map((part) => alternativesOf(part, expand, weight));
      return parts.every((part) => part !== undefined) ? parts.flat() : undefined;
    }
    case 'weighted':
      return alternativesOf(condition.part, expand, weight * condition.weight);
    case 'tags': {
      const tags = [...condition.tags];
      if (!tags.every(isExactText)) return undefined;
      const terms = tags.map((tag) => ({ term: textTerm(condition.field, tag), found: [] }));
      return [{ terms, word: undefined, weight }];
    }
    case 'word': {
      const { word } = condition;
      const terms = word.forms.map((form) => termsOfForm(form, expand));
      return terms.every((each) => each !== undefined) ? [{ terms: terms.flat(), word, weight }] : undefined;
    }
    default:
      return undefined;
  }
}

function termsOfForm(form: WordForm, expand: Expand): ExactTerm[] | undefined {
  const { field, text: given } = form;
  const plain = typeof given === 'string' && isExactText(given) ? [given] : undefined;
  const texts = given instanceof FuzzyWord ? expand(field, given) : plain;
  return texts?.map((text) => ({ term: textTerm(field, text), found: [{ form, text }] }));
}

/** The terms among which each match has just one entry, so that to count the entries is to count the matches. */
export function countedRangeOf(schema: Schema, condition: Condition): TermRange | undefined {
  switch (condition.kind) {
    case 'or':
      return condition.parts.length === 1 ? countedRangeOf(schema, condition.parts[0] as Condition) : undefined;
    case 'tags': {
      const [text = ''] = condition.tags;
      return condition.tags.size === 1 && isExactText(text) ? rangeOfForm({ field: condition.field, text }) : undefined;
    }
    case 'numbers': {
      const start = fieldStart(condition.field);
      // A path may find several numbers.
      return schema.isJson ? undefined : { lo: start + condition.lo, hi: start + condition.hi };
    }
    default:
      return undefined;
  }
}
