/** How well a document matches a query. docs/internals/search.md has the formulas. */
import type { Candidate } from './matching.ts';
import type { Condition, Query, QueryWord } from './query.ts';
import type { Schema } from './schema.ts';

/** What the whole index says about the words of a query. */
export interface Corpus {
  readonly documents: number;
  readonly averageWords: number;
  /** How many documents have each `QueryWord`, by its ordinal. */
  readonly frequencies: readonly number[];
}

/** What a score is computed from. */
export type Scorable = Pick<Candidate, 'wordCount' | 'highestCount' | 'weightedCount' | 'matches' | 'isOverworked'>;

export interface Scorer {
  /** Of a word that occurs `count` times, and that `frequency` documents have. */
  ofWord(count: number, frequency: number, corpus: Corpus, candidate: Scorable): number;
  /** What `ofWord` stays below, whatever the count. */
  ceiling?(frequency: number, corpus: Corpus): number;
  /** Of alternatives only the best counts. */
  readonly takesBest?: boolean;
  /** It never falls as the sum rises. */
  finish?(sum: number): number;
}

const K1 = 1.2;
const B = 0.75;
/** Sums are rounded differently in another order. */
const ROUNDING_MARGIN = 1 + 1e-9;

const rarityOf = (frequency: number, documents: number): number =>
  Math.log(1 + (documents - frequency + 0.5) / (frequency + 0.5));

const BM25: Scorer = {
  ceiling: (frequency, { documents }) => rarityOf(frequency, documents) * (K1 + 1),
  ofWord(count, frequency, { documents, averageWords }, { wordCount }) {
    const rarity = rarityOf(frequency, documents);
    return (rarity * count * (K1 + 1)) / (count + K1 * (1 - B + (B * wordCount) / averageWords));
  },
};

const tfIdf = (norm: 'highestCount' | 'wordCount'): Scorer => ({
  ofWord: (count, frequency, { documents }, candidate) =>
    (count * Math.log2(1 + documents / frequency)) / Math.max(1, candidate[norm]),
});

export const DEFAULT_SCORER = BM25;

export const SCORERS: ReadonlyMap<string, Scorer> = new Map([
  ['BM25STD', BM25],
  ['BM25', BM25],
  ['BM25STD.TANH', { ...BM25, finish: (sum) => Math.tanh(sum / 4) }],
  ['TFIDF', tfIdf('highestCount')],
  ['TFIDF.DOCNORM', tfIdf('wordCount')],
  ['DISMAX', { ofWord: (count) => count, takesBest: true }],
  ['DOCSCORE', { ofWord: () => 0, finish: () => 1 }],
]);

interface Scored {
  readonly schema: Schema;
  readonly query: Query;
  readonly scorer: Scorer;
}

/** Of a document that matches. It is finite. */
export function scoreOf({ schema, query, scorer }: Scored, candidate: Scorable, corpus: Corpus): number {
  const ofWord = (word: QueryWord): number => {
    const count = candidate.weightedCount(word) ?? 0;
    const frequency = corpus.frequencies[word.ordinal] as number;
    return count > 0 ? scorer.ofWord(count, frequency, corpus, candidate) : 0;
  };
  const ofPart = (part: Condition): number | undefined => of(part) ?? (candidate.isOverworked ? 0 : undefined);
  /** Undefined when it does not match. */
  const of = (condition: Condition): number | undefined => {
    switch (condition.kind) {
      case 'and':
      case 'or':
        return joined(condition.kind, condition.parts.map(ofPart), scorer);
      case 'optional':
        return of(condition.part) ?? 0;
      case 'weighted': {
        const score = of(condition.part);
        return score && score * condition.weight;
      }
      case 'word':
        return candidate.weightedCount(condition.word) === undefined ? undefined : ofWord(condition.word);
      case 'phrase':
        return candidate.matches(condition) ? joined('and', condition.words.map(ofWord), scorer) : undefined;
      default:
        return candidate.matches(condition) ? 0 : undefined;
    }
  };
  const sum = of(query.condition) ?? 0;
  const score = (scorer.finish?.(sum) ?? sum) * Number(schema.score);
  return Math.max(-Number.MAX_VALUE, Math.min(Number.MAX_VALUE, score)) || 0;
}

/** The most that a word with this `$weight` adds to the sum of a score. It may be infinite. */
export function ceilingOfWord({ scorer }: Scored, { ordinal }: QueryWord, weight: number, corpus: Corpus): number {
  const ceiling = weight * (scorer.ceiling?.(corpus.frequencies[ordinal] ?? 0, corpus) ?? Number.NaN);
  return ceiling > 0 ? ceiling : Number.POSITIVE_INFINITY;
}

/** The most that a document scores whose words have these ceilings together. */
export function ceilingOfSum({ schema, scorer }: Scored, ceilings: number): number {
  const [sum, factor] = [ceilings * ROUNDING_MARGIN, Number(schema.score)];
  return factor > 0 ? (scorer.finish?.(sum) ?? sum) * factor : 0;
}

function joined(
  kind: 'and' | 'or',
  scores: readonly (number | undefined)[],
  { takesBest }: Scorer,
): number | undefined {
  let total: number | undefined;
  for (const score of scores) {
    if (score !== undefined) total = kind === 'or' && takesBest ? Math.max(total ?? 0, score) : (total ?? 0) + score;
    else if (kind === 'and') return undefined;
  }
  return total;
}
