/** One piece of a search, in one transaction on one range of slots. A leader remembers nothing between two pieces. */
import { scoreBytes } from '../collections/element-keys.ts';
import type { SlotRange } from '../keys/databases.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { Candidates, type Cursor } from './candidates.ts';
import { contentOf } from './content.ts';
import type { Document } from './document.ts';
import type { IndexPart } from './index-part.ts';
import { Candidate } from './matching.ts';
import { type Hit, type Rank, Ranking } from './ranking.ts';
import type { SearchRequest } from './search-request.ts';
import { fold } from './words.ts';

/** Texts that differ only behind this sort as equal. */
const SORT_KEY_BYTES_MAX = 1_024;
/** So much of `Candidate.work` costs as much as to read a byte, and so many columns as much as to read their document. */
const WORK_PER_BYTE = 8;
const COLUMNS_PER_READ = 8;

/** How far the search of a range has come. */
export interface Progress {
  readonly matches: number;
  /** Undefined at the start and at the end. */
  readonly cursor?: Cursor | undefined;
}

export interface Piece extends Progress {
  /** The best of this piece. */
  readonly hits: readonly Hit[];
}

export interface PiecePlace {
  readonly keyspace: Keyspace;
  readonly range: SlotRange;
  /** Undefined unless it is complete. */
  readonly part: IndexPart | undefined;
}

/** `bound`: that of the whole search's ranking. */
export function searchPiece(
  { keyspace, range, part }: PiecePlace,
  request: SearchRequest,
  before: Progress,
  bound: Rank | undefined,
): Piece {
  const { schema, query, hasContent } = request;
  const candidates = new Candidates(keyspace, request, range, part, before.cursor);
  const ranking = new Ranking(request, bound);
  const reads = 1 + request.columns.length / COLUMNS_PER_READ;
  let matches = candidates.isResumed ? before.matches : 0;
  const cursor = candidates.piece((document) => {
    const candidate = new Candidate(schema, document);
    const isMatch = candidate.matches(query.condition);
    candidates.allowance.spend(0, candidate.work / WORK_PER_BYTE);
    if (!isMatch) return;
    const measured = query.distance && candidate.distance(query.distance);
    if (measured === undefined && query.nearest !== undefined) return;
    matches += 1;
    const distance = measured === undefined ? '' : scoreBytes(measured);
    const hit = { key: document.key, distance, sortKey: sortKeyOf(request, document, distance), content: [] };
    if (!ranking.admits(hit)) return;
    ranking.add(hit);
    if (hasContent) candidates.allowance.spend(reads, reads * document.valueBytes);
  });
  const hits = ranking.best();
  for (const hit of hasContent ? hits : []) {
    const stored = candidates.find(hit.key);
    if (stored !== undefined) hit.content = contentOf(keyspace, request, stored, hit);
  }
  return { matches, cursor, hits };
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
