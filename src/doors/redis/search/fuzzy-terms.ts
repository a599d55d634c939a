/** The words of a part that fit a fuzzy word, until any of its documents is written. A search needs them for its statistics, and for each piece. */
import type { Transaction } from '../../../tablet/operation.ts';
import { Allowance } from './allowance.ts';
import { walkEntries } from './entry-walk.ts';
import type { FuzzyWord } from './fuzzy.ts';
import type { IndexPart } from './index-part.ts';
import { PartCache } from './part-cache.ts';
import { rangeOfForm } from './plan.ts';
import type { Field } from './schema.ts';
import { FIELD_BYTES, fieldStart, isExactText, type TermRange } from './terms.ts';
import { formOf } from './vocabulary.ts';
import { detached } from './words.ts';

const WORD_BYTES = 32;

interface Fitting {
  readonly words: readonly string[] | undefined;
  readonly bytes: number;
}

export class FuzzyTerms extends PartCache<Fitting> {
  /** Undefined when one piece cannot find them all, or their terms are not their forms in a vocabulary. */
  static wordsOf(
    transaction: Transaction,
    part: IndexPart,
    field: Field,
    fuzzy: FuzzyWord,
    spent: Allowance,
  ): readonly string[] | undefined {
    const cache = PartCache.open(transaction, `fuzzy ${part.documents}`, () => new FuzzyTerms(part.documents));
    const name = fieldStart(field) + fuzzy.edits + fuzzy.text;
    const known = cache?.get(name);
    if (known !== undefined || spent.isSpent) return known?.words;
    const [found, allowance] = [[] as string[], new Allowance()];
    const range = rangeOfForm({ field, text: fuzzy }) as TermRange;
    const visit = (_ref: string, term: string): number => found.push(detached(term.slice(FIELD_BYTES, -1)));
    const next = walkEntries(transaction, part, range, '', allowance, visit, 'first');
    spent.spend(allowance.used);
    const words = next === undefined && found.map(formOf).every(isExactText) ? found : undefined;
    cache?.keep(name, () => ({
      words,
      bytes: found.reduce((sum, word) => sum + WORD_BYTES + word.length, WORD_BYTES),
    }));
    return words;
  }

  override written(): void {
    if (!this.isEmpty) this.end();
  }
}
