/** One piece of a search, in one transaction on one range of slots. It takes a short way through the entries where there is one. */
import { scoreOfBytes } from '../collections/element-keys.ts';
import { findAlternatives } from './alternatives.ts';
import { Candidates, type Cursor } from './candidates.ts';
import { countMatches } from './counting.ts';
import type { PiecePlace, TrustedPlace } from './document-reader.ts';
import { dueRefs } from './due-refs.ts';
import { Findings, type Wanted } from './findings.ts';
import { nearnessOf } from './near-candidates.ts';
import { findInOrder, sortedNumberOf } from './number-order.ts';
import type { Hit } from './ranking.ts';
import { RESULTS_MAX, type SearchRequest } from './search-request.ts';
import { findTagSamples } from './tag-samples.ts';

/** A longer page needs most records anyway. And an aggregation, which asks for all, must get no match twice. */
const SHORT_PAGE_MAX = 1_000;

/** How far the search of a range has come. */
export interface Progress {
  readonly matches: number;
  /** Undefined at the start and at the end. */
  readonly cursor?: Cursor | undefined;
  /** `matches` has those of the whole range already, and the results are in the order of their keys. */
  readonly isCounted?: boolean | undefined;
}

export interface Order extends Wanted {
  readonly progress: Progress;
  /** From cluster version 7: the words of an aggregation whose GROUPBY the leader may begin (aggregate/reduction.ts). */
  readonly aggregation?: readonly string[] | undefined;
}

export interface Piece extends Progress {
  /** The best of this piece. */
  readonly hits: readonly Hit[];
}

export function searchPiece(place: PiecePlace, order: Order): Piece {
  const { part, keyspace } = place;
  const due = part && mayBeShort(order) ? dueRefs(keyspace, part) : undefined;
  return part && due ? byEntries({ ...place, part, due }, order) : byCandidates(place, order);
}

const isShortPage = ({ offset, count }: SearchRequest): boolean => count === 0 || offset + count <= SHORT_PAGE_MAX;

function mayBeShort({ request, progress: { cursor } }: Order): boolean {
  if (cursor !== undefined) return cursor.way === 'alternatives' || cursor.term !== undefined;
  return request.keys === undefined && request.query.nearest === undefined;
}

function byEntries(place: TrustedPlace, order: Order): Piece {
  const { request, progress } = order;
  const { sampledField, sortBy, offset, count } = request;
  if (sampledField !== undefined) {
    const findings = new Findings(place, order);
    const cursor = findTagSamples(place, sampledField, findings, progress.cursor?.term);
    return { matches: 0, cursor, hits: findings.hits() };
  }
  const sorted = isShortPage(request) ? sortedNumberOf(request) : undefined;
  const isCountOfUse =
    progress.cursor === undefined &&
    count < RESULTS_MAX &&
    (count === 0 || sortBy === undefined || sorted !== undefined);
  const matches = isCountOfUse ? countMatches(place, request) : undefined;
  if (matches === undefined) return byAlternatives(place, order);
  if (count === 0 || matches === 0) return { matches, hits: [] };
  // Where all matches may be results, the count would spare nothing, and writes between the pieces could make it differ from them.
  const progressed = matches > offset + count ? { matches, isCounted: true } : progress;
  if (sorted === undefined) return byAlternatives(place, { ...order, progress: progressed });
  const findings = new Findings(place, order);
  return findInOrder(place, sorted, matches, findings)
    ? { matches, hits: findings.hits() }
    : byCandidates(place, order);
}

function byAlternatives(place: TrustedPlace, order: Order): Piece {
  const { matches, cursor, isCounted = false } = order.progress;
  const findings = new Findings(place, order);
  const stretch = isShortPage(order.request) ? findAlternatives(place, findings, cursor, isCounted) : undefined;
  if (stretch === undefined) return byCandidates(place, order);
  return {
    matches: isCounted ? matches : matches + stretch.matches,
    cursor: stretch.cursor,
    isCounted,
    hits: findings.hits(),
  };
}

/** The general way, which tests the query on each candidate. */
function byCandidates(place: PiecePlace, order: Order): Piece {
  const { request, progress, bound } = order;
  const { isCounted = false } = progress;
  const findings = new Findings(place, order);
  let { matches } = progress;
  const candidates: Candidates = new Candidates(place, request, {
    nearness: nearnessOf(request.query, bound?.distance ? scoreOfBytes(bound.distance) : Number.POSITIVE_INFINITY),
    endsAt: (ref) => isCounted && !findings.ranking.mayAdmit('', ref),
    visit(document) {
      if (findings.offer(document, candidates.allowance) && !isCounted) matches += 1;
    },
  });
  const cursor = candidates.piece(progress.cursor);
  return { matches, cursor, isCounted, hits: findings.hits() };
}
