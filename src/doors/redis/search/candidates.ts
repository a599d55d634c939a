/**
 * The documents of one range of slots that may match a query, a piece at a time. They come from the terms of a plan, from all
 * documents of the part, or, while there is no complete part, from the keys themselves. So a search never waits for an index.
 */
import { threshold } from '../../../base/thresholds.ts';
import { isDatabaseSlot, type SlotRange } from '../keys/databases.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { slotOfString } from '../protocol/slot.ts';
import { Document } from './document.ts';
import { extractDocument, type StoredKey } from './extraction.ts';
import type { IndexPart } from './index-part.ts';
import { scanKeys } from './key-scan.ts';
import { choosePlan, type Plan, plansOf } from './plan.ts';
import type { SearchRequest } from './search-request.ts';
import { termsOf } from './terms.ts';

/** In small documents. */
const PIECE_DOCUMENTS = threshold('redis.searchedDocuments', 1_000);
/** To read so many bytes costs as much as a small document. */
const DOCUMENT_BYTES = 1_024;
/** To tell its first entry, all terms of a document are made. With so many bytes in a plan's fields it is remembered instead. */
const REMEMBERED_BYTES_MIN = threshold('redis.rememberedDocumentBytes', 4_096);
const REMEMBERED_MAX = threshold('redis.rememberedDocuments', 2_000);

/** How much a piece may still do. It is counted, since a transaction has no clock. */
export class Allowance {
  #left = PIECE_DOCUMENTS.value;

  get isSpent(): boolean {
    return this.#left <= 0;
  }

  /** True while the piece may go on. */
  spend(documents = 1, bytes = 0): boolean {
    this.#left -= documents + bytes / DOCUMENT_BYTES;
    return this.#left > 0;
  }
}

/** Where a piece has ended. `source` is the index of a plan, or one of those below. */
export interface Cursor {
  readonly source: number;
  readonly position: string;
  /** The refs of large documents whose first entry is before the position. */
  readonly passed: readonly string[];
}

const DOCUMENTS = -1;
const KEYS = -2;
const LISTED = -3;

export class Candidates {
  readonly allowance = new Allowance();
  /** It goes on from the cursor that it was given. False when it begins, also anew since the part is gone. */
  readonly isResumed: boolean;
  readonly #keyspace: Keyspace;
  readonly #request: SearchRequest;
  readonly #range: SlotRange;
  readonly #part: IndexPart | undefined;
  readonly #plans: readonly Plan[];
  readonly #from: Cursor;
  readonly #passed: Set<string>;
  #visit: (document: Document) => void = () => undefined;

  /** `part` is complete. */
  constructor(
    keyspace: Keyspace,
    request: SearchRequest,
    range: SlotRange,
    part: IndexPart | undefined,
    from?: Cursor,
  ) {
    this.#keyspace = keyspace;
    this.#request = request;
    this.#range = range;
    this.#part = part;
    this.#plans = part === undefined || request.keys !== undefined ? [] : plansOf(request.query.condition);
    this.isResumed = from !== undefined && (part !== undefined || from.source <= KEYS);
    this.#from = this.isResumed ? (from as Cursor) : { source: this.#firstSource(), position: '', passed: [] };
    this.#passed = new Set(this.#from.passed);
  }

  #firstSource(): number {
    if (this.#request.keys !== undefined) return LISTED;
    if (this.#part === undefined) return KEYS;
    return this.#plans.length === 0
      ? DOCUMENTS
      : choosePlan(this.#keyspace.transaction, this.#part.entries, this.#plans);
  }

  /** Visits documents that are there and fit the schema. `visit` must not write. Returns undefined at the end. */
  piece(visit: (document: Document) => void): Cursor | undefined {
    this.#visit = visit;
    const { source, position: from } = this.#from;
    const part = this.#part as IndexPart;
    let position: string | undefined;
    if (source === LISTED) position = this.#listed(Number(from));
    else if (source === KEYS)
      position = scanKeys(this.#keyspace, this.#range, from, (stored) => this.#offerKey(stored));
    else if (source === DOCUMENTS) position = this.#documents(part, from);
    else position = this.#entries(part, this.#plans[source] as Plan, from);
    return position === undefined ? undefined : { source, position, passed: [...this.#passed] };
  }

  /** Undefined for a key that is not there, or is another range's. */
  find(key: string): StoredKey | undefined {
    const { first, last } = this.#range;
    const slot = isDatabaseSlot(first) ? first : slotOfString(key);
    const value = slot < first || slot > last ? undefined : this.#keyspace.find(slot, key);
    return value && { slot, key, value };
  }

  #listed(from: number): string | undefined {
    const keys = this.#request.keys as readonly string[];
    for (let at = from; at < keys.length; at += 1)
      if (!this.#offerKey(this.find(keys[at] as string))) return String(at + 1);
    return undefined;
  }

  #documents({ documents }: IndexPart, from: string): string | undefined {
    let next: string | undefined;
    this.#keyspace.transaction.scan(documents + from, afterPrefix(documents), false, (key, bytes) => {
      if (!this.#offer(new Document(bytes))) next = `${key.slice(documents.length)}\0`;
      return next === undefined;
    });
    return next;
  }

  #entries(part: IndexPart, plan: Plan, from: string): string | undefined {
    const { transaction } = this.#keyspace;
    const { entries } = part;
    let next: string | undefined;
    for (const { lo, hi } of plan.ranges) {
      if (hi <= from) continue;
      transaction.scan(entries + (from > lo ? from : lo), entries + hi, false, (entry) => {
        if (!this.#offerEntry(part, plan, entry)) next = `${entry.slice(entries.length)}\0`;
        return next === undefined;
      });
      if (next !== undefined) return next;
      if (!this.allowance.spend() && hi !== plan.ranges.at(-1)?.hi) return hi;
    }
    return undefined;
  }

  /** A document counts at the first of its entries in the plan. */
  #offerEntry(part: IndexPart, plan: Plan, entry: string): boolean {
    const { term, ref } = part.readEntry(entry);
    const bytes = this.#passed.has(ref) ? undefined : this.#keyspace.transaction.get(part.documents + ref);
    if (bytes === undefined) return this.allowance.spend();
    const document = new Document(bytes);
    if (plan.isOneTerm) return this.#offer(document);
    const fieldBytes = [...plan.fields].reduce((sum, field) => sum + document.bytesOf(field), 0);
    if (fieldBytes >= REMEMBERED_BYTES_MIN.value && this.#passed.size < REMEMBERED_MAX.value) this.#passed.add(ref);
    for (const other of termsOf(part.schema, document, plan.fields))
      if (other < term && plan.includes(other)) return this.allowance.spend(1, bytes.length);
    return this.#offer(document);
  }

  #offer(document: Document): boolean {
    if (document.freshUntil_ms <= this.#keyspace.now_ms) return this.#offerKey(this.find(document.key));
    return this.#offerFresh(document);
  }

  #offerKey(stored: StoredKey | undefined): boolean {
    const { schema } = this.#request;
    if (stored === undefined || !schema.covers(stored.key, stored.value))
      return this.allowance.spend(1, stored?.value.length);
    const document = extractDocument(this.#keyspace, schema, stored);
    this.allowance.spend(1, document.valueBytes);
    // All fields of a hash may have expired.
    const isGone = document.freshUntil_ms <= this.#keyspace.now_ms && this.find(stored.key) === undefined;
    return isGone ? !this.allowance.isSpent : this.#offerFresh(document);
  }

  #offerFresh(document: Document): boolean {
    const { expire_ms, isUnfit, bytes } = document;
    if (!isUnfit && (expire_ms === 0 || expire_ms > this.#keyspace.now_ms)) this.#visit(document);
    return this.allowance.spend(1, bytes.length);
  }
}
