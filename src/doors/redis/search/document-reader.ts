/** The documents of a range of slots as a search sees them: those that are there now, and fit the schema. */
import { isDatabaseSlot, type SlotRange } from '../keys/databases.ts';
import type { Keyspace } from '../keys/keyspace.ts';
import { slotOfString } from '../protocol/slot.ts';
import type { Allowance } from './allowance.ts';
import type { Document } from './document.ts';
import { extractDocument, type StoredKey } from './extraction.ts';
import type { IndexPart } from './index-part.ts';
import type { Schema } from './schema.ts';

export interface PiecePlace {
  readonly keyspace: Keyspace;
  readonly range: SlotRange;
  /** Undefined unless it is complete. */
  readonly part: IndexPart | undefined;
}

/** Its entries are true of all documents but the `due` ones (due-refs.ts). */
export interface TrustedPlace extends PiecePlace {
  readonly part: IndexPart;
  readonly due: ReadonlySet<string>;
}

export class DocumentReader {
  readonly allowance: Allowance;
  readonly #place: PiecePlace;
  readonly #schema: Schema;

  constructor(place: PiecePlace, schema: Schema, allowance: Allowance) {
    this.allowance = allowance;
    this.#place = place;
    this.#schema = schema;
  }

  /** Undefined for a key that is not there, or is another range's. */
  find(key: string): StoredKey | undefined {
    const { first, last } = this.#place.range;
    const slot = this.slotOf(key);
    const value = slot < first || slot > last ? undefined : this.#place.keyspace.find(slot, key);
    return value && { slot, key, value };
  }

  slotOf(key: string): number {
    const { first } = this.#place.range;
    return isDatabaseSlot(first) ? first : slotOfString(key);
  }

  ofRef(ref: string): Document | undefined {
    const { keyspace, part } = this.#place;
    return this.ofRecord(part?.record(keyspace.transaction, ref));
  }

  ofRecord(record: Document | undefined): Document | undefined {
    this.allowance.spend(1, record?.bytes.length);
    if (record === undefined) return undefined;
    return record.freshUntil_ms <= this.#place.keyspace.now_ms
      ? this.ofKey(this.find(record.key))
      : this.#ifThere(record);
  }

  ofKey(stored: StoredKey | undefined): Document | undefined {
    const { keyspace } = this.#place;
    this.allowance.spend(1, stored?.value.length);
    if (stored === undefined || !this.#schema.covers(stored.key, stored.value)) return undefined;
    const document = extractDocument(keyspace, this.#schema, stored);
    this.allowance.spend(1, document.valueBytes + document.bytes.length);
    // All fields of a hash may have expired.
    const isGone = document.freshUntil_ms <= keyspace.now_ms && this.find(stored.key) === undefined;
    return isGone ? undefined : this.#ifThere(document);
  }

  #ifThere(document: Document): Document | undefined {
    const { expire_ms, isUnfit } = document;
    return !isUnfit && (expire_ms === 0 || expire_ms > this.#place.keyspace.now_ms) ? document : undefined;
  }
}
