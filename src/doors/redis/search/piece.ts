/** One piece of a search, in one transaction on one range of slots. */
import { scoreBytes, scoreOfBytes } from '../collections/element-keys.ts';
import { metaKey } from '../keys/key-layout.ts';
import { Allowance } from './allowance.ts';
import { Candidates, type Cursor, isResumable } from './candidates.ts';
import { contentOf } from './content.ts';
import type { Document } from './document.ts';
import { DocumentReader, type PiecePlace } from './document-reader.ts';
import { walkEntries } from './entry-walk.ts';
import { isBehindKey } from './index-part.ts';
import { Candidate } from './matching.ts';
import { nearnessOf } from './near-candidates.ts';
import { type Hit, type Rank, Ranking } from './ranking.ts';
import { type Corpus, scoreOf } from './scoring.ts';
import type { SearchRequest } from './search-request.ts';
import { dueTerms } from './terms.ts';
import { fold } from './words.ts';

/** Texts that differ only behind this sort as equal. */
const SORT_KEY_BYTES_MAX = 1_024;
/** So many columns cost as much as to read their document. */
const COLUMNS_PER_READ = 8;

/** How far the search of a range has come. */
export interface Progress {
  readonly matches: number;
  /** Undefined at the start and at the end. */
  readonly cursor?: Cursor | undefined;
  /** `matches` has those of the whole range already. */
  readonly isCounted?: boolean | undefined;
}

export interface Order {
  readonly request: SearchRequest;
  readonly progress: Progress;
  /** That of the whole search's ranking. */
  readonly bound?: Rank | undefined;
  /** Without it, all scores are 0. */
  readonly corpus?: Corpus | undefined;
}

export interface Piece extends Progress {
  /** The best of this piece. */
  readonly hits: readonly Hit[];
}

export function searchPiece(place: PiecePlace, { request, progress, bound, corpus }: Order): Piece {
  const { query, hasContent } = request;
  const start = isResumable(progress.cursor) ? progress : firstProgress(place, request);
  if (start.isCounted && request.count === 0) return { matches: start.matches, hits: [] };
  const ranking = new Ranking(request, bound);
  const reads = 1 + request.columns.length / COLUMNS_PER_READ;
  let { matches } = start;
  const candidates: Candidates = new Candidates(place, request, {
    nearness: nearnessOf(query, bound?.distance ? scoreOfBytes(bound.distance) : Number.POSITIVE_INFINITY),
    endsAt: (ref) => start.isCounted === true && ranking.bound !== undefined && isBehindKey(ref, ranking.bound.key),
    visit(document) {
      const candidate = new Candidate(request.schema, document);
      const hit = candidate.passes(query.condition) ? hitOf(request, candidate, corpus) : undefined;
      candidates.allowance.spend(0, candidate.costInBytes);
      if (hit === undefined) return;
      if (!start.isCounted) matches += 1;
      if (!ranking.admits(hit)) return;
      ranking.add(hit);
      if (hasContent) candidates.allowance.spend(reads, reads * document.valueBytes);
    },
  });
  const cursor = candidates.piece(start.cursor);
  const hits = ranking.best();
  if (hasContent) addContent(place, candidates.reader, request, hits);
  return { matches, cursor, isCounted: start.isCounted, hits };
}

/** A part knows the count of `*`, but for the documents whose time has come. */
function firstProgress(place: PiecePlace, { schema, query, keys, sortBy, count }: SearchRequest): Progress {
  const { keyspace, part } = place;
  const isAll = query.condition.kind === 'all' && query.nearest === undefined && keys === undefined;
  if (!isAll || (sortBy !== undefined && count > 0) || part === undefined || part.format === 1) return { matches: 0 };
  const { transaction } = keyspace;
  const reader = new DocumentReader(place, schema, new Allowance());
  let matches = part.counts(transaction).documents;
  const rest = walkEntries(transaction, part, dueTerms(keyspace.now_ms), '', reader.allowance, (ref) => {
    const record = part.record(transaction, ref);
    matches += Number(reader.ofRecord(record) !== undefined) - Number(record?.isUnfit === false);
  });
  return rest === undefined ? { matches, isCounted: true } : { matches: 0 };
}

/** Of a document that fulfils the condition. Undefined when KNN finds no vector in it. */
function hitOf(request: SearchRequest, candidate: Candidate, corpus: Corpus | undefined): Hit | undefined {
  const { query, isByScore } = request;
  const measured = query.distance && candidate.distance(query.distance);
  if (measured === undefined && query.nearest !== undefined) return undefined;
  const distance = measured === undefined ? '' : scoreBytes(measured);
  const score = corpus === undefined ? 0 : scoreOf(request, candidate, corpus);
  const sortKey = corpus && isByScore ? scoreBytes(0 - score) : sortKeyOf(request, candidate.document, distance);
  return { key: candidate.document.key, distance, sortKey, score, content: [] };
}

function addContent({ keyspace }: PiecePlace, reader: DocumentReader, request: SearchRequest, hits: Hit[]): void {
  const { disk } = keyspace.transaction;
  if (disk?.isLikely === true) disk.fetch(hits.map(({ key }) => metaKey(reader.slotOf(key), key)));
  for (const hit of hits) {
    const stored = reader.find(hit.key);
    if (stored !== undefined) hit.content = contentOf(keyspace, request, stored, hit);
  }
}

function sortKeyOf({ sortBy }: SearchRequest, document: Document, distance: string): string {
  if (typeof sortBy !== 'object') return sortBy === undefined ? '' : distance;
  const [value] = document.texts(sortBy);
  if (value === undefined) return '';
  const { type, flags } = sortBy;
  const isFolded = (type === 'TEXT' || type === 'TAG') && flags.has('SORTABLE') && !flags.has('UNF');
  // An empty text is a value too.
  return `v${(isFolded ? fold(value) : value).slice(0, SORT_KEY_BYTES_MAX)}`;
}
