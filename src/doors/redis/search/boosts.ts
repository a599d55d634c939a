/**
 * What `~` and `$weight` do to conditions that are not words. Redis scores every tag like a word that occurs once. That takes a round of
 * statistics, which a plain filter should not pay for, so here tags score only in a query that boosts one.
 */
import type { Boosts, Condition, QueryWord, WordForm } from './query.ts';

/** What a score could come from. */
interface Survey extends Boosts {
  readonly tags: boolean;
  readonly words: boolean;
}

const NONE: Survey = { tags: false, words: false, hasTag: false, isIdle: false };

export const boostsOf = (condition: Condition): Boosts => survey(condition);

function survey(condition: Condition): Survey {
  switch (condition.kind) {
    case 'and':
    case 'or': {
      // A phrase of stop words becomes an `or` of nothing, and a program cannot know that its user has typed one.
      if (condition.parts.length === 0) return { ...NONE, words: true };
      const parts = condition.parts.map(survey);
      const some = (name: keyof Survey): boolean => parts.some((part) => part[name]);
      return { tags: some('tags'), words: some('words'), hasTag: some('hasTag'), isIdle: some('isIdle') };
    }
    case 'optional':
    case 'weighted': {
      // An optional range has a use without a score: it gives its matches their distance.
      if (condition.kind === 'optional' && condition.part.kind === 'near') return NONE;
      const part = survey(condition.part);
      return { ...part, hasTag: part.tags, isIdle: part.isIdle || !(part.tags || part.words) };
    }
    case 'tags':
    case 'pattern':
      return { ...NONE, tags: true };
    case 'word':
    case 'phrase':
      return { ...NONE, words: true };
    default:
      return NONE;
  }
}

/** The same condition, with each tag that is not negated as a word. */
export function withScoredTags(condition: Condition, wordOf: (form: WordForm) => QueryWord): Condition {
  switch (condition.kind) {
    case 'and':
    case 'or':
      return { ...condition, parts: condition.parts.map((part) => withScoredTags(part, wordOf)) };
    case 'optional':
    case 'weighted':
      return { ...condition, part: withScoredTags(condition.part, wordOf) };
    case 'tags': {
      const { field, tags } = condition;
      return { kind: 'or', parts: [...tags].map((text) => ({ kind: 'word', word: wordOf({ field, text }) })) };
    }
    case 'pattern':
      return { kind: 'word', word: wordOf({ field: condition.field, text: condition.pattern }) };
    default:
      return condition;
  }
}
