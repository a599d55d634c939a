/**
 * One index for the keys of a range of slots: a section (cluster/view.ts), or the slot of a database. A part is complete in itself,
 * and lies under the range's first slot. Version 1:
 *
 *   name   slot u16 | the index's id, 6 bytes | first u16 | last u16
 *   00000014 | name                              -> JSON: `PartHead`
 *   00000015 | name | 'b'                        -> the stored key at which the build goes on; absent when it is done
 *   00000015 | name | 'c'                        -> documents u48, unfit documents u48
 *   00000015 | name | 'd' | ref                  -> document.ts
 *   00000015 | name | 't' | term | ref | length of ref u8  -> empty (terms.ts)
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
import { termsOf } from './terms.ts';

/** A document with more is read from its key by every search. */
export const TERMS_MAX = 50_000;
const PLAIN_REF_BYTES_MAX = 200;
const DIGEST_BYTES = 32;
const COUNT_BYTES = 6;
const EMPTY = Buffer.alloc(0);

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

function refOf(key: string): string {
  if (key.length <= PLAIN_REF_BYTES_MAX) return key;
  const digest = createHash('sha256').update(key, 'latin1').digest().latin1Slice();
  return key.slice(0, PLAIN_REF_BYTES_MAX + 1 - DIGEST_BYTES) + digest;
}

export class IndexPart {
  readonly head: PartHead;
  readonly schema: Schema;
  readonly headKey: ByteKey;
  /** What the keys of all documents begin with, and those of all entries. */
  readonly documents: ByteKey;
  readonly entries: ByteKey;
  readonly #data: ByteKey;

  constructor(head: PartHead, schema: Schema) {
    const { first, last, definition } = head;
    const name = Buffer.from(definition.id, 'hex').latin1Slice() + u16(first) + u16(last);
    // All parts of an index share one definition.
    this.head = { ...head, definition: schema.definition };
    this.schema = schema;
    this.headKey = slotKey(SEARCH_PARTS_SPACE, homeSlot(first)) + name;
    this.#data = slotKey(SEARCH_DATA_SPACE, homeSlot(first)) + name;
    this.documents = `${this.#data}d`;
    this.entries = `${this.#data}t`;
  }

  /** Undefined when the part is complete. */
  buildPosition(transaction: Transaction): ByteKey | undefined {
    return transaction.get(`${this.#data}b`)?.latin1Slice();
  }

  setBuildPosition(transaction: Transaction, position: ByteKey | undefined): void {
    if (position === undefined) transaction.delete(`${this.#data}b`);
    else transaction.put(`${this.#data}b`, Buffer.from(position, 'latin1'));
  }

  counts(transaction: Transaction): PartCounts {
    const bytes = transaction.get(`${this.#data}c`);
    return {
      documents: bytes?.readUIntBE(0, COUNT_BYTES) ?? 0,
      unfit: bytes?.readUIntBE(COUNT_BYTES, COUNT_BYTES) ?? 0,
    };
  }

  /** Makes it the complete part of a range without keys. */
  clear(transaction: Transaction): void {
    transaction.deleteRange(this.#data, afterPrefix(this.#data));
  }

  /** The term of an entry, and the ref of its document. */
  readEntry(entry: ByteKey): { term: string; ref: string } {
    const refAt = entry.length - 1 - entry.charCodeAt(entry.length - 1);
    return { term: entry.slice(this.entries.length, refAt), ref: entry.slice(refAt, -1) };
  }

  /** `document` is undefined for a key that is gone. Returns how many entries have changed. */
  update(transaction: Transaction, key: string, document: Document | undefined): number {
    const ref = refOf(key);
    const stored = transaction.get(this.documents + ref);
    if (document === undefined ? stored === undefined : stored?.equals(document.bytes)) return 0;
    const before = stored && new Document(stored);
    const [after, added] = document === undefined ? [undefined, new Set<string>()] : this.#withTerms(document);
    const entryOf = (term: string): ByteKey => this.entries + term + ref + String.fromCharCode(ref.length);
    const removed = before === undefined ? [] : [...termsOf(this.schema, before)].filter((term) => !added.delete(term));
    for (const term of removed) transaction.delete(entryOf(term));
    for (const term of added) transaction.put(entryOf(term), EMPTY);
    if (after === undefined) transaction.delete(this.documents + ref);
    else transaction.put(this.documents + ref, after.bytes);
    if (before?.isUnfit !== after?.isUnfit) this.#count(transaction, before, after);
    return removed.length + added.size;
  }

  #withTerms(document: Document): [Document, Set<string>] {
    const terms = termsOf(this.schema, document);
    if (terms.size <= TERMS_MAX) return [document, terms];
    const { key, expire_ms, valueBytes } = document;
    const oversized = Document.of({ key, expire_ms, valueBytes, freshUntil_ms: 0 }, []);
    return [oversized, termsOf(this.schema, oversized)];
  }

  #count(transaction: Transaction, before: Document | undefined, after: Document | undefined): void {
    const { documents, unfit } = this.counts(transaction);
    const change = (isUnfit: boolean): number =>
      Number(after?.isUnfit === isUnfit) - Number(before?.isUnfit === isUnfit);
    const bytes = Buffer.allocUnsafe(2 * COUNT_BYTES);
    bytes.writeUIntBE(documents + change(false), 0, COUNT_BYTES);
    bytes.writeUIntBE(unfit + change(true), COUNT_BYTES, COUNT_BYTES);
    transaction.put(`${this.#data}c`, bytes);
  }
}
