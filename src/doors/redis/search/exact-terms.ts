/**
 * Conditions that the entries answer by themselves: a document fulfils one exactly if it has an entry among its terms. That holds for
 * each document that is not due (due-refs.ts).
 */
import { rangeOfForm } from './plan.ts';
import type { Condition, QueryWord } from './query.ts';
import type { Schema } from './schema.ts';
import { fieldStart, isExactText, type TermRange, textTerm } from './terms.ts';

/** A word, or a list of tags. */
export interface Alternative {
  readonly terms: readonly string[];
  /** Undefined: it adds nothing to a score. */
  readonly word: QueryWord | undefined;
  readonly weight: number;
}

/** Undefined unless the condition is nothing but words and tags that "or" joins. */
export function alternativesOf(condition: Condition, weight = 1): Alternative[] | undefined {
  switch (condition.kind) {
    case 'or': {
      const parts = condition.parts.map((part) => alternativesOf(part, weight));
      return parts.every((part) => part !== undefined) ? parts.flat() : undefined;
    }
    case 'weighted':
      return alternativesOf(condition.part, weight * condition.weight);
    case 'tags': {
      const tags = [...condition.tags];
      if (!tags.every(isExactText)) return undefined;
      return [{ terms: tags.map((tag) => textTerm(condition.field, tag)), word: undefined, weight }];
    }
    case 'word': {
      const { word } = condition;
      if (!word.forms.every(({ text }) => typeof text === 'string' && isExactText(text))) return undefined;
      return [{ terms: word.forms.map((form) => (rangeOfForm(form) as TermRange).lo), word, weight }];
    }
    default:
      return undefined;
  }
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
