/** The best results of one piece: it tests the documents that it is given, ranks them, and adds their content. */
import { scoreBytes, scoreOfBytes } from '../collections/element-keys.ts';
import { metaKey } from '../keys/key-layout.ts';
import { Allowance } from './allowance.ts';
import { contentOf, recordedContentOf } from './content.ts';
import type { Document } from './document.ts';
import { DocumentReader, type PiecePlace } from './document-reader.ts';
import { Candidate, type Found } from './matching.ts';
import { type Hit, type Rank, Ranking } from './ranking.ts';
import { type Corpus, scoreOf } from './scoring.ts';
import type { SearchRequest } from './search-request.ts';
import { detached, fold } from './words.ts';

/** Texts that differ only behind this sort as equal. */
const SORT_KEY_BYTES_MAX = 1_024;
/** So many columns cost as much as to read their document. */
const COLUMNS_PER_READ = 8;

export interface Wanted {
  readonly request: SearchRequest;
  /** That of the whole search's ranking. */
  readonly bound?: Rank | undefined;
  /** Without it, all scores are 0. */
  readonly corpus?: Corpus | undefined;
}

/** An empty text is a value too. */
export const sortKeyOfValue = (value: string): string =>
  `v${value.length > SORT_KEY_BYTES_MAX ? detached(value.slice(0, SORT_KEY_BYTES_MAX)) : value}`;

export const sortKeyOfScore = (score: number): string => scoreBytes(0 - score);

export const scoreOfSortKey = (sortKey: string): number => 0 - scoreOfBytes(sortKey);

export class Findings {
  readonly request: SearchRequest;
  readonly corpus: Corpus | undefined;
  readonly ranking: Ranking;
  readonly #place: PiecePlace;

  constructor(place: PiecePlace, { request, bound, corpus }: Wanted) {
    this.request = request;
    this.corpus = corpus;
    this.ranking = new Ranking(request, bound);
    this.#place = place;
  }

  /** It has the allowance of so many pieces. */
  newReader(pieces = 1): DocumentReader {
    return new DocumentReader(this.#place, this.request.schema, new Allowance(pieces));
  }

  /** Whether it matches. `found`: as `Candidate` takes them. */
  offer(document: Document | undefined, allowance: Allowance, found?: readonly Found[]): boolean {
    if (document === undefined) return false;
    const { schema, query, hasContent, columns, recordedColumns } = this.request;
    const candidate = new Candidate(schema, document, found);
    const hit = candidate.passes(query.condition) ? this.#hitOf(candidate) : undefined;
    allowance.spend(0, candidate.costInBytes);
    if (hit === undefined || !this.ranking.admits(hit)) return hit !== undefined;
    const reads = 1 + columns.length / COLUMNS_PER_READ;
    if (hasContent) allowance.spend(reads, reads * document.valueBytes);
    if (hasContent && recordedColumns !== undefined) hit.content = recordedContentOf(recordedColumns, document);
    this.ranking.add(hit);
    return true;
  }

  hits(): Hit[] {
    const { request } = this;
    const hits = this.ranking.best();
    if (!request.hasContent || request.recordedColumns !== undefined) return hits;
    const [{ keyspace }, reader] = [this.#place, this.newReader()];
    const { disk } = keyspace.transaction;
    if (disk?.isLikely === true) disk.fetch(hits.map(({ key }) => metaKey(reader.slotOf(key), key)));
    for (const hit of hits) {
      const stored = reader.find(hit.key);
      if (stored !== undefined) hit.content = contentOf(keyspace, request, stored, hit);
    }
    return hits;
  }

  /** Of a document that fulfils the condition. Undefined when KNN finds no vector in it. */
  #hitOf(candidate: Candidate): Hit | undefined {
    const { request, corpus } = this;
    const { query, isByScore } = request;
    const { document } = candidate;
    const distances = query.distances.map((measure) => {
      const measured = candidate.distance(measure);
      return measured === undefined ? '' : scoreBytes(measured);
    });
    const distance = query.nearest === undefined ? '' : (distances.at(-1) as string);
    if (distance === '' && query.nearest !== undefined) return undefined;
    const score = corpus === undefined ? 0 : scoreOf(request, candidate, corpus);
    const sortKey = corpus && isByScore ? sortKeyOfScore(score) : sortKeyOf(request, document, distances);
    return { key: document.key, distance, sortKey, score, distances, content: [] };
  }
}

function sortKeyOf({ sortBy }: SearchRequest, document: Document, distances: readonly string[]): string {
  if (typeof sortBy !== 'object') return sortBy === undefined ? '' : (distances[sortBy] as string);
  const [value] = document.texts(sortBy);
  if (value === undefined) return '';
  const { type, flags } = sortBy;
  const isFolded = (type === 'TEXT' || type === 'TAG') && flags.has('SORTABLE') && !flags.has('UNF');
  return sortKeyOfValue(isFolded ? fold(value) : value);
}
