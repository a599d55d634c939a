/**
 * The documents of one range of slots that may match a query, a piece at a time.
 *
 * Invariant: they come in an order that no write changes, so each is met once. In a part that is the order of refs, whichever way finds
 * them. A cursor therefore holds for any leader, for a part that was rebuilt, and for both halves of a range that was divided. While there
 * is no complete part, the keys themselves are read, so a search never waits for an index.
 */
import { assert } from '../../../base/assert.ts';
import { threshold } from '../../../base/thresholds.ts';
import { breakEvenMatches } from '../../common/vectors/shortlist.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import { Allowance } from './allowance.ts';
import type { Document } from './document.ts';
import { DocumentReader, type PiecePlace } from './document-reader.ts';
import { Gathering } from './gathering.ts';
import { type IndexPart, refOf } from './index-part.ts';
import { scanKeys } from './key-scan.ts';
import { type Nearness, nearRefs } from './near-candidates.ts';
import { cheapestPlan, type Plan } from './plan.ts';
import type { SearchRequest } from './search-request.ts';

/** So many documents are read from the disk at once. */
export const FETCHED_REFS = threshold('redis.fetchedDocuments', 128);
/** A plan with more entries for each document costs more than to read all records. */
const ENTRIES_PER_DOCUMENT = 2;
/** And each condition makes a record cost so many entries more. */
const ENTRIES_PER_CONDITION = 1 / 32;
/** After a piece in which the distances did not help, so many read all records. The bound may be closer by then. */
const PLAIN_PIECES = threshold('redis.plainPieces', 16);

/** Where a piece has ended. */
export interface Cursor {
  readonly source: number;
  readonly position: string;
  /** In a part: how the next refs are found. */
  readonly way?: Way;
  /** So many pieces go by the records before `way` is taken again. */
  readonly plainPieces?: number;
  /** The id of the leader's `Gathering`. */
  readonly gathering?: string;
  /** Among the keys: refs before this were met in a part that is gone. */
  readonly floor?: string;
  /** For alternatives.ts: how many entries of each term the next piece takes. */
  readonly width?: number;
  /** For tag-samples.ts: the next term. */
  readonly term?: string;
}

/** One that a leader does not know, or cannot take just now, counts as `records`. */
type Way = 'records' | 'terms' | 'vectors' | 'alternatives';

export const PART = -1;
const KEYS = -2;
const LISTED = -3;

/** It must not write. */
export interface Visitor {
  visit(document: Document): void;
  readonly nearness?: Nearness | undefined;
  /** No document from this ref on is needed. */
  endsAt?(ref: string): boolean;
}

export class Candidates {
  readonly allowance = new Allowance();
  readonly reader: DocumentReader;
  readonly #place: PiecePlace;
  readonly #request: SearchRequest;
  readonly #visitor: Visitor;

  constructor(place: PiecePlace, request: SearchRequest, visitor: Visitor) {
    this.reader = new DocumentReader(place, request.schema, this.allowance);
    this.#place = place;
    this.#request = request;
    this.#visitor = visitor;
  }

  /** Returns undefined at the end. */
  piece(cursor: Cursor | undefined): Cursor | undefined {
    const from = cursor ?? { source: PART, position: '' };
    const { part } = this.#place;
    if (this.#request.keys !== undefined) return this.#listed(this.#request.keys, Number(from.position));
    if (from.source === KEYS) return this.#keys(from.position, from.floor ?? '');
    if (part === undefined) return this.#keys('', from.position);
    const way = from.way ?? this.#firstWay(part);
    if (from.plainPieces) {
      const next = this.#records(part, from.position);
      return next && { ...next, way, plainPieces: from.plainPieces - 1 };
    }
    if (way === 'vectors') return this.#near(part, from.position);
    return way === 'terms' ? this.#planned(part, from) : this.#records(part, from.position);
  }

  #firstWay(part: IndexPart): Way {
    const [{ transaction }, { nearness }, plans] = [this.#place.keyspace, this.#visitor, this.#request.plans()];
    if (plans.length === 0) return nearness === undefined ? 'records' : 'vectors';
    if (nearness === undefined) return 'terms';
    const limit = breakEvenMatches(part.counts(transaction).documents, this.#request.query.nearest ?? 1);
    return plans.some((plan) => plan.size(transaction, part.entries, limit) !== undefined) ? 'terms' : 'vectors';
  }

  #listed(keys: readonly string[], from: number): Cursor | undefined {
    for (let at = from; at < keys.length; at += 1)
      if (!this.#offer(this.reader.ofKey(this.reader.find(keys[at] as string))))
        return { source: LISTED, position: String(at + 1) };
    return undefined;
  }

  #keys(from: string, floor: string): Cursor | undefined {
    const position = scanKeys(this.#place.keyspace, this.#place.range, from, (stored) =>
      refOf(stored.key) < floor ? this.allowance.spend(1, stored.value.length) : this.#offer(this.reader.ofKey(stored)),
    );
    return position === undefined ? undefined : { source: KEYS, position, floor };
  }

  #records(part: IndexPart, from: string): Cursor | undefined {
    const [{ transaction }, { documents }] = [this.#place.keyspace, part];
    let position: string | undefined;
    transaction.scan(documents + from, afterPrefix(documents), false, (key, bytes) => {
      const ref = key.slice(documents.length);
      if (this.#visitor.endsAt?.(ref) === true) return false;
      if (!this.#offer(this.reader.ofRecord(part.record(transaction, ref, bytes)))) position = `${ref}\0`;
      return position === undefined;
    });
    return position === undefined ? undefined : { source: PART, position, way: 'records' };
  }

  #near(part: IndexPart, from: string): Cursor | undefined {
    const { nearness } = this.#visitor;
    assert(nearness !== undefined, 'only a query with a vector goes by vectors');
    const { keys: refs, next, isRanked, measured } = nearRefs(this.#place, this.#request, nearness, from);
    if (isRanked) for (const ref of refs) this.#offer(measured.get(ref));
    const stop = isRanked ? undefined : this.#offerRefs(part, (skipped, count) => refs.slice(skipped, skipped + count));
    if (stop === undefined) return next === undefined ? undefined : { source: PART, position: next, way: 'vectors' };
    // The distances have left more than a piece can read, so the filter may leave less.
    if (this.#request.plans().length > 0) return { source: PART, position: stop, way: 'terms' };
    return { source: PART, position: stop, way: 'vectors', plainPieces: PLAIN_PIECES.value };
  }

  #planned(part: IndexPart, from: Cursor): Cursor | undefined {
    const { transaction } = this.#place.keyspace;
    const { derived, term, sequence } = transaction;
    const id = from.gathering ?? `${transaction.now_ms} ${term} ${sequence}`;
    // The halves of a section inherit one id.
    const name = `gathering ${part.documents} ${id}`;
    const known = from.gathering === undefined ? undefined : (derived?.use(name) as Gathering | undefined);
    const isKnown = known?.advance(from.position) === true;
    const plan = (): Plan => cheapestPlan(transaction, part.entries, this.#request.plans());
    const gathering = isKnown ? known : new Gathering(part, plan(), from.position);
    let next: Cursor | undefined;
    try {
      next = this.#gathered(part, gathering, from.position);
    } finally {
      if (!isKnown && next?.way !== 'terms') gathering.end();
    }
    if (next?.way !== 'terms') derived?.drop(name);
    else if (!isKnown) derived?.keep(name, gathering);
    return next && { ...next, gathering: id };
  }

  #gathered(part: IndexPart, gathering: Gathering, from: string): Cursor | undefined {
    const { transaction } = this.#place.keyspace;
    const at = (position: string, way: Way): Cursor => ({ source: PART, position, way });
    const onward = transaction.derived === undefined ? 'records' : 'terms';
    gathering.gather(transaction, part, this.allowance);
    if (gathering.isEvicted) return at(from, 'records');
    const recordCost = ENTRIES_PER_DOCUMENT + ENTRIES_PER_CONDITION * this.#request.query.size;
    if (!gathering.isComplete)
      return at(from, gathering.size > recordCost * part.counts(transaction).documents ? 'records' : onward);
    const position = this.#offerRefs(part, (skipped, count) => gathering.refs(skipped, count));
    return position === undefined ? undefined : at(position, onward);
  }

  /** Returns where to go on, or undefined after the last. */
  #offerRefs(part: IndexPart, refsOf: (skipped: number, count: number) => readonly string[]): string | undefined {
    const { disk } = this.#place.keyspace.transaction;
    const heads = this.#visitor.nearness === undefined ? [part.documents] : [part.documents, part.vectors];
    for (let skipped = 0; ; skipped += FETCHED_REFS.value) {
      const refs = refsOf(skipped, FETCHED_REFS.value);
      if (disk?.isLikely === true) disk.fetch(refs.flatMap((ref) => heads.map((head) => head + ref)));
      for (const ref of refs) {
        if (this.#visitor.endsAt?.(ref) === true) return undefined;
        if (!this.#offer(this.reader.ofRef(ref))) return `${ref}\0`;
      }
      if (refs.length < FETCHED_REFS.value) return undefined;
    }
  }

  /** True while the piece may go on. */
  #offer(document: Document | undefined): boolean {
    if (document !== undefined) this.#visitor.visit(document);
    return !this.allowance.isSpent;
  }
}
