/** Counts what scores need, a piece at a time, before a search begins. The sums do not depend on how the keys are spread. */
import { threshold } from '../../../base/thresholds.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { Allowance } from './allowance.ts';
import { Candidates, type Cursor } from './candidates.ts';
import type { PiecePlace } from './document-reader.ts';
import { SEEK_COST, walkEntries } from './entry-walk.ts';
import { FuzzyTerms } from './fuzzy-terms.ts';
import type { IndexPart } from './index-part.ts';
import { Candidate } from './matching.ts';
import { rangeOfForm } from './plan.ts';
import type { Query, WordForm } from './query.ts';
import type { Corpus } from './scoring.ts';
import { SearchRequest } from './search-request.ts';
import { beginningWith, FIELD_BYTES, type TermRange, textTerm } from './terms.ts';

/** Entries are counted so many at a time, which costs as much as to read so many documents. */
const COUNTED_MAX = threshold('redis.countedEntries', 16_384);
const COUNT_COST = 256;
/** Fewer are counted with one seek. */
const SCANNED_MAX = threshold('redis.scannedEntries', 16);
/** A count from this on is used again, until there has been one write for so many of its entries. */
const REMEMBERED_MIN = 1_024;
const ENTRIES_PER_WRITE = 64;
const REMEMBERED_MAX = 1_024;
/** A smaller part, with more forms than this for each document, is cheaper to read than to ask. */
const SMALL_PART = { documents: 200, formsPerDocument: 4 };

/** Of one range of slots, so far. */
export interface Tally {
  documents: number;
  words: number;
  /** How many entries each of `formsOf` has. */
  readonly entries: number[];
  /** Where it goes on: among the documents, or among the entries of a form. Undefined at the end. */
  next?: { readonly cursor: Cursor } | { readonly form: number; readonly position: string } | undefined;
}

const formsOf = ({ words }: Query): WordForm[] => words.flatMap(({ forms }) => forms);

export function tallyPiece(place: PiecePlace, request: SearchRequest, before: Tally | undefined): Tally {
  const { keyspace, part } = place;
  const forms = formsOf(request.query);
  const empty = { documents: 0, words: 0, entries: forms.map(() => 0) };
  if (before?.next !== undefined && 'cursor' in before.next)
    return ofDocuments(place, request, before, before.next.cursor);
  if (part === undefined) {
    const first = ofDocuments(place, request, empty, undefined);
    // A search of listed keys must not cost as much as all keys.
    return request.keys === undefined ? first : { ...first, next: undefined };
  }
  if (before !== undefined) return ofEntries(keyspace.transaction, part, forms, before);
  const { documents, words } = part.counts(keyspace.transaction);
  if (documents < Math.min(SMALL_PART.documents, forms.length / SMALL_PART.formsPerDocument))
    return ofDocuments(place, request, empty, undefined);
  return ofEntries(keyspace.transaction, part, forms, { ...empty, documents, words });
}

function ofDocuments(
  place: PiecePlace,
  { schema, query }: SearchRequest,
  tally: Tally,
  from: Cursor | undefined,
): Tally {
  const forms = formsOf(query);
  const candidates: Candidates = new Candidates(place, new SearchRequest(schema, ['*']), {
    visit(document) {
      const candidate = new Candidate(schema, document);
      tally.documents += 1;
      tally.words += candidate.wordCount;
      for (const [at, form] of forms.entries())
        tally.entries[at] = (tally.entries[at] as number) + candidate.entriesOf(form);
      candidates.allowance.spend(0, candidate.costInBytes);
    },
  });
  const cursor = candidates.piece(from);
  return { ...tally, next: cursor && { cursor } };
}

function ofEntries(transaction: Transaction, part: IndexPart, forms: readonly WordForm[], tally: Tally): Tally {
  const allowance = new Allowance();
  let { form, position } = tally.next !== undefined && 'form' in tally.next ? tally.next : { form: 0, position: '' };
  while (form < forms.length && !allowance.isSpent) {
    const { count, next } = countForm(transaction, part, forms[form] as WordForm, position, allowance);
    tally.entries[form] = (tally.entries[form] as number) + count;
    position = next ?? '';
    if (next === undefined) form += 1;
  }
  return { ...tally, next: form < forms.length ? { form, position } : undefined };
}

interface Counted {
  readonly count: number;
  readonly next: string | undefined;
}

function countForm(
  transaction: Transaction,
  part: IndexPart,
  form: WordForm,
  from: string,
  allowance: Allowance,
): Counted {
  const range = rangeOfForm(form);
  if (range === undefined) return { count: 0, next: undefined };
  if (range.fuzzy === undefined) return countEntries(transaction, part, range, from, allowance);
  const words = from === '' ? FuzzyTerms.wordsOf(transaction, part, form.field, range.fuzzy, allowance) : undefined;
  let count = 0;
  if (words === undefined) {
    const next = walkEntries(transaction, part, range, from, allowance, () => (count += 1));
    return { count, next };
  }
  for (const word of words) {
    const ofWord = beginningWith(textTerm(form.field, word));
    if (allowance.isSpent) return { count, next: ofWord.lo };
    const counted = countEntries(transaction, part, ofWord, '', allowance);
    count += counted.count;
    if (counted.next !== undefined) return { count, next: counted.next };
  }
  return { count, next: undefined };
}

/** A common word must not make a selective search cost as much as its entries. `until`: of `IndexPart.writes`. */
const remembered = new WeakMap<IndexPart, Map<string, Counted & { readonly until: number }>>();

function countEntries(
  transaction: Transaction,
  part: IndexPart,
  range: TermRange,
  from: string,
  allowance: Allowance,
): Counted {
  const [lo, hi] = [part.entries + (from || range.lo), part.entries + range.hi];
  const counts = remembered.get(part);
  const known = counts?.get(lo + hi);
  if (known !== undefined && part.writes < known.until) return known;
  let few = 0;
  transaction.scan(lo, hi, false, () => ++few < SCANNED_MAX.value);
  allowance.spend(SEEK_COST);
  if (few < SCANNED_MAX.value) return { count: few, next: undefined };
  // A document has one entry at most for a whole term, which ends with 00.
  const isShort = range.lo.includes('\0', FIELD_BYTES) && part.counts(transaction).documents <= COUNTED_MAX.value;
  const next = isShort ? undefined : transaction.keyAt(lo, hi, COUNTED_MAX.value)?.slice(part.entries.length);
  const count = next === undefined ? transaction.count(lo, hi) : COUNTED_MAX.value;
  allowance.spend(2 * SEEK_COST + (COUNT_COST * count) / COUNTED_MAX.value);
  if (count >= REMEMBERED_MIN) {
    const kept = counts !== undefined && counts.size < REMEMBERED_MAX ? counts : new Map();
    remembered.set(part, kept.set(lo + hi, { count, next, until: part.writes + count / ENTRIES_PER_WRITE }));
  }
  return { count, next };
}

/** A word is as frequent as the most frequent of its forms. A pattern that no term tells of counts as being in half the documents. */
export function corpusOf({ words }: Query, tallies: readonly Tally[]): Corpus {
  const sum = (of: (tally: Tally) => number): number => tallies.reduce((total, tally) => total + of(tally), 0);
  const documents = sum((tally) => tally.documents) || 1;
  let at = -1;
  const frequencyOf = (form: WordForm): number => {
    at += 1;
    return rangeOfForm(form) === undefined ? documents / 2 : sum(({ entries }) => entries[at] as number);
  };
  const frequencies = words.map(({ forms }) => Math.min(documents, Math.max(1, ...forms.map(frequencyOf))));
  return { documents, averageWords: (sum((tally) => tally.words) || 1) / documents, frequencies };
}
