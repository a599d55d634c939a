/**
 * One index for the keys of a range of slots: a section (cluster/view.ts), or the slot of a database. A part is complete in itself,
 * and lies under the range's first slot. This is format 2; retired-parts.ts removes parts of format 1.
 *
 *   name   slot u16 | the index's id, 6 bytes | first u16 | last u16 + 8000
 *   00000014 | name                              -> JSON: `PartHead`, and `format`
 *   00000015 | name | 'b'                        -> the stored key at which the build goes on; absent when it is done
 *   00000015 | name | 'c'                        -> documents u48, unfit documents u48, words u48
 *   00000015 | name | 'd' | ref                  -> document.ts
 *   00000015 | name | 't' | term | ref | length of ref u8  -> empty (terms.ts)
 *   00000015 | name | 'v' | ref                  -> its vectors (document.ts)
 *
 * `ref` is the user key, or for a long one its start and its SHA-256.
 *
 * Invariant: a part has each key of its range that is before its 'b', as that key is now. Writes keep up every part that their
 * tablet stores, whatever the catalog says, so a leader with an old catalog misses none.
 */
import { createHash } from 'node:crypto';
import { SEARCH_DATA_SPACE, SEARCH_PARTS_SPACE, slotKey } from '../../../cluster/routing/key-spaces.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import { homeSlot, type SlotRange } from '../keys/databases.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import { Document } from './document.ts';
import type { IndexDefinition, Schema } from './schema.ts';
import { addExpiryTerms, termsOf } from './terms.ts';

/** A document with more is read from its key by every search. */
export const TERMS_MAX = 50_000;
const PLAIN_REF_BYTES_MAX = 200;
const DIGEST_BYTES = 32;
const REF_START_BYTES = PLAIN_REF_BYTES_MAX + 1 - DIGEST_BYTES;
const SECOND_FORMAT_BIT = 0x8000;
const COUNT_BYTES = 6;
const EMPTY = Buffer.alloc(0);

export const PART_FORMAT = 2;

export interface PartHead extends SlotRange {
  readonly definition: IndexDefinition;
  /** Of the catalog's section when the part was made: an older one need not know the index. */
  readonly version: number;
}

export interface PartCounts {
  readonly documents: number;
  readonly unfit: number;
}

const u16 = (value: number): string => String.fromCharCode(value >>> 8, value & 0xff);

export function refOf(key: string): string {
  if (key.length <= PLAIN_REF_BYTES_MAX) return key;
  const digest = createHash('sha256').update(key, 'latin1').digest().latin1Slice();
  return key.slice(0, REF_START_BYTES) + digest;
}

/** Whether the keys of this ref and of all later ones rank behind `key`. The empty key ranks last. */
export function isBehindKey(ref: string, key: string): boolean {
  return key !== '' && ref.slice(0, REF_START_BYTES) > key.slice(0, REF_START_BYTES);
}

export class IndexPart {
  readonly head: PartHead;
  readonly schema: Schema;
  readonly headKey: ByteKey;
  /** What the keys of all documents begin with, and those of all entries. */
  readonly documents: ByteKey;
  readonly entries: ByteKey;
  /** Those of the records that have the vectors. */
  readonly vectors: ByteKey;
  /** How many documents this leader has changed. */
  writes = 0;
  readonly #data: ByteKey;
  readonly #hasVectorRecords: boolean;

  constructor(head: PartHead, schema: Schema) {
    const { first, last, definition } = head;
    const name = Buffer.from(definition.id, 'hex').latin1Slice() + u16(first) + u16(last + SECOND_FORMAT_BIT);
    // All parts of an index share one definition.
    this.head = { ...head, definition: schema.definition };
    this.schema = schema;
    this.headKey = slotKey(SEARCH_PARTS_SPACE, homeSlot(first)) + name;
    this.#data = slotKey(SEARCH_DATA_SPACE, homeSlot(first)) + name;
    this.documents = `${this.#data}d`;
    this.entries = `${this.#data}t`;
    this.vectors = `${this.#data}v`;
    this.#hasVectorRecords = schema.fields.some(({ type }) => type === 'VECTOR');
  }

  /** Undefined when the part is complete. */
  buildPosition(transaction: Transaction): ByteKey | undefined {
    return transaction.get(`${this.#data}b`)?.latin1Slice();
  }

  setBuildPosition(transaction: Transaction, position: ByteKey | undefined): void {
    if (position === undefined) transaction.delete(`${this.#data}b`);
    else transaction.put(`${this.#data}b`, Buffer.from(position, 'latin1'));
  }

  counts(transaction: Transaction): PartCounts & { readonly words: number } {
    const bytes = transaction.get(`${this.#data}c`);
    return {
      documents: bytes?.readUIntBE(0, COUNT_BYTES) ?? 0,
      unfit: bytes?.readUIntBE(COUNT_BYTES, COUNT_BYTES) ?? 0,
      words: bytes?.readUIntBE(2 * COUNT_BYTES, COUNT_BYTES) ?? 0,
    };
  }

  /** Makes it the complete part of a range without keys. */
  clear(transaction: Transaction): void {
    this.writes += this.counts(transaction).documents;
    transaction.deleteRange(this.#data, afterPrefix(this.#data));
  }

  /** The term of an entry, and the ref of its document. */
  readEntry(entry: ByteKey): { term: string; ref: string } {
    const term = this.termOfEntry(entry);
    return { term, ref: entry.slice(this.entries.length + term.length, -1) };
  }

  termOfEntry(entry: ByteKey): string {
    return entry.slice(this.entries.length, entry.length - 1 - entry.charCodeAt(entry.length - 1));
  }

  /** It reads its vectors from the transaction when they are needed. */
  record(transaction: Transaction, ref: string, bytes = transaction.get(this.documents + ref)): Document | undefined {
    return bytes && new Document(bytes, this.#hasVectorRecords ? () => transaction.get(this.vectors + ref) : undefined);
  }

  /** `document` is undefined for a key that is gone. Returns how many entries have changed. */
  update(transaction: Transaction, key: string, document: Document | undefined): number {
    const ref = refOf(key);
    const before = this.record(transaction, ref);
    if (before === undefined && document === undefined) return 0;
    const isSame = before !== undefined && document?.hasSameRecord(this.schema, before) === true;
    const after = isSame ? document : document && this.#indexable(document, before);
    if (this.#hasVectorRecords) {
      const stored = before && transaction.get(this.vectors + ref);
      replace(transaction, this.vectors + ref, stored, after?.vectorRecord(this.schema));
    }
    if (isSame) return 0;
    replace(transaction, this.documents + ref, before?.bytes, after?.mainRecord(this.schema));
    const added = this.#termsOf(after);
    const removed = [...this.#termsOf(before)].filter((term) => !added.delete(term));
    const entryOf = (term: string): ByteKey => this.entries + term + ref + String.fromCharCode(ref.length);
    for (const term of removed) transaction.delete(entryOf(term));
    for (const term of added) transaction.put(entryOf(term), EMPTY);
    this.#count(transaction, before, after);
    this.writes += 1;
    return removed.length + added.size;
  }

  /** The document itself, unless it has too many terms. A term takes at least a byte. */
  #indexable(document: Document, before: Document | undefined): Document {
    if (before !== undefined) document.reuse(this.schema, before);
    if (document.bytes.length <= TERMS_MAX || termsOf(this.schema, document).size <= TERMS_MAX) return document;
    const { key, expire_ms, valueBytes } = document;
    return Document.of({ key, expire_ms, valueBytes, freshUntil_ms: 0 }, []);
  }

  #termsOf(document: Document | undefined): Set<string> {
    if (document === undefined) return new Set();
    const terms = termsOf(this.schema, document);
    addExpiryTerms(terms, document);
    return terms;
  }

  #count(transaction: Transaction, before: Document | undefined, after: Document | undefined): void {
    const wordsOf = (document: Document | undefined): number => document?.wordCount(this.schema) ?? 0;
    const moreWords = wordsOf(after) - wordsOf(before);
    if (before?.isUnfit === after?.isUnfit && moreWords === 0) return;
    const { documents, unfit, words } = this.counts(transaction);
    const change = (isUnfit: boolean): number =>
      Number(after?.isUnfit === isUnfit) - Number(before?.isUnfit === isUnfit);
    const counts = [documents + change(false), unfit + change(true), words + moreWords];
    const bytes = Buffer.allocUnsafe(counts.length * COUNT_BYTES);
    for (const [at, count] of counts.entries()) bytes.writeUIntBE(count, at * COUNT_BYTES, COUNT_BYTES);
    transaction.put(`${this.#data}c`, bytes);
  }
}

function replace(transaction: Transaction, key: ByteKey, before: Buffer | undefined, after: Buffer | undefined): void {
  if (after === undefined ? before === undefined : before?.equals(after)) return;
  if (after === undefined) transaction.delete(key);
  else transaction.put(key, after);
}
