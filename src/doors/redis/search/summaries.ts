/**
 * What scores need of the documents that searches have read, each until it is written. The entries tell which words a document has, and
 * nearly all occur once. So its length and the counts of the others give its exact score for any words, without its record.
 */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Document } from './document.ts';
import type { IndexPart } from './index-part.ts';
import type { Found } from './matching.ts';
import { PartCache } from './part-cache.ts';
import type { QueryWord } from './query.ts';
import type { Schema } from './schema.ts';
import type { Scorable } from './scoring.ts';
import { countIn } from './vocabulary.ts';
import { detached } from './words.ts';

/** The object, and the place and head of each text. */
const [SUMMARY_BYTES, FIELD_BYTES] = [112, 24];

export interface Summary {
  readonly wordCount: number;
  readonly highestCount: number;
  /** By the ordinal of a text field: its `Vocabulary.repeated`. */
  readonly repeated: readonly string[];
  readonly bytes: number;
}

export class Summaries extends PartCache<Summary> {
  static of(transaction: Transaction, part: IndexPart): Summaries | undefined {
    return PartCache.open(transaction, `summaries ${part.documents}`, () => new Summaries(part.documents));
  }

  /** `document` is the record as it is stored. */
  add(ref: string, schema: Schema, document: Document): void {
    this.keep(ref, () => summaryOf(schema, document));
  }

  override written(key: ByteKey): void {
    this.forget(key.slice(this.prefix.length));
  }
}

function summaryOf(schema: Schema, document: Document): Summary {
  const repeated = new Array<string>((schema.textFields.at(-1)?.ordinal ?? -1) + 1);
  let [wordCount, highestCount, bytes] = [0, 0, SUMMARY_BYTES + FIELD_BYTES * repeated.length];
  for (const field of schema.textFields) {
    const vocabulary = document.vocabulary(schema, field);
    const text = detached(vocabulary.repeated());
    repeated[field.ordinal] = text;
    wordCount += vocabulary.wordCount;
    highestCount = Math.max(highestCount, vocabulary.highestCount);
    bytes += text.length;
  }
  return { wordCount, highestCount, repeated, bytes };
}

/** A document that is known to match a query of words and tags, and to have just the `found` forms of its words. */
export class Summarized implements Scorable {
  readonly isOverworked = false;
  readonly wordCount: number;
  readonly highestCount: number;
  readonly #repeated: readonly string[];
  readonly #found: readonly Found[];

  constructor({ wordCount, highestCount, repeated }: Summary, found: readonly Found[]) {
    this.wordCount = wordCount;
    this.highestCount = highestCount;
    this.#repeated = repeated;
    this.#found = found;
  }

  /** Only tags that add nothing to a score are asked. */
  matches(): boolean {
    return true;
  }

  /** It adds in the order of `Candidate.weightedCount`, so that equal scores stay equal. */
  weightedCount({ forms }: QueryWord): number | undefined {
    let total: number | undefined;
    for (const form of forms) {
      let count = 0;
      for (const each of this.#found) {
        if (each.form !== form) continue;
        if (form.field.type === 'TAG') return 1;
        count += countIn(this.#repeated[form.field.ordinal] as string, each.text) || 1;
      }
      if (count > 0) total = (total ?? 0) + count * Number(form.field.weight);
    }
    return total;
  }
}
