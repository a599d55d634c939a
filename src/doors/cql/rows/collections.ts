/** Changes of collections and user types that are not frozen: each element has a key and a write time of its own. */

import { assert } from '../../../base/assert.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { Column } from '../schema/model.ts';
import { compareValues } from '../types/compare.ts';
import type { DataType } from '../types/data-type.ts';
import { plainSpelling } from '../types/decimal-scales.ts';
import { encodeKeyPart } from '../types/key-format.ts';
import type { CollectionChange, PutElements, Stamp } from './commands.ts';
import { type Holding, UNLIMITED } from './holding.ts';
import { boundedPart, elementPrefix, elementRange } from './layout.ts';
import { findValues, freePlace, type ListPlaces, placeKey } from './list-places.ts';
import { removeElements } from './remove-elements.ts';
import {
  elementEnd_ms,
  elementMapKey,
  elementStamp,
  elementValue,
  encodeElement,
  isElementExplicit,
} from './row-value.ts';
import { storedSpellings } from './stored-spellings.ts';
import type { WriteTime } from './write-rules.ts';

export class CollectionWriter {
  /** Elements were put, or removed, since `begin`. */
  hasPut = false;
  hasRemoved = false;
  #transaction: Transaction | undefined;
  #row = '';
  #time: WriteTime | undefined;
  #stamp: Stamp = 0;
  /** Whether the row may have had elements before. */
  #mayHave = false;
  #holding = UNLIMITED;

  begin(
    transaction: Transaction,
    row: ByteKey,
    time: WriteTime,
    stamp: Stamp,
    mayHave: boolean,
    holding: Holding,
  ): void {
    this.#holding = holding;
    this.#transaction = transaction;
    this.#row = row;
    this.#time = time;
    this.#stamp = stamp;
    this.#mayHave = mayHave;
    this.hasPut = false;
    this.hasRemoved = false;
  }

  apply(change: CollectionChange, places: ListPlaces | null): void {
    const { column } = change;
    switch (change.kind) {
      case 'put':
        if (change.replace) this.#clear(change);
        if (change.isRepeat) this.#putAgain(change);
        else this.#putAll(column, change);
        return;
      case 'remove':
        for (const part of change.keys) for (const key of this.#elementKeys(column, part)) this.#remove(key);
        return;
      case 'append':
      case 'prepend':
        this.#add(column, change.values, change.kind === 'append');
        return;
      case 'setIndex': {
        const key = places?.get(change);
        assert(key !== undefined, 'places in lists are looked up before the first write');
        if (change.value === null) this.#remove(key);
        else this.#put(key, [change.value]);
        return;
      }
      default:
        for (const key of findValues(this.#open(), this.#row, change, this.#holding)) this.#remove(key);
    }
  }

  #putAll(column: Column, { keys, values, replace }: PutElements): void {
    const { kind } = column.type;
    if (kind === 'list') {
      this.#add(column, values as readonly Buffer[], true);
      return;
    }
    for (let i = 0; i < keys.length; i += 1) {
      const part = keys[i] as Buffer;
      const value = kind === 'set' ? part : (values[i] ?? null);
      for (const key of this.#elementKeys(column, part)) {
        if (value !== null) this.#put(key, kind === 'map' ? [part, value] : [value]);
        else if (!replace) this.#remove(key);
      }
    }
  }

  /** Writes over the elements that the first assignment has left, so that the later expiry wins as in any other cell. */
  #putAgain({ column, values }: PutElements): void {
    const left = new Map<string, number>();
    for (const text of (values as readonly Buffer[]).map((value) => value.latin1Slice()))
      left.set(text, (left.get(text) ?? 0) + 1);
    const found: [ByteKey, Buffer][] = [];
    this.#open().scan(
      this.#row + elementPrefix(column.id),
      this.#row + elementPrefix(column.id + 1),
      false,
      (key, stored) => {
        const value = elementValue(stored, false);
        const text = value.latin1Slice();
        const count = left.get(text) ?? 0;
        if (count > 0 && elementStamp(stored) === this.#stamp) {
          left.set(text, count - 1);
          found.push([key, value]);
        }
        return true;
      },
    );
    for (const [key, value] of found) this.#put(key, [value]);
  }

  #elementKeys(column: Column, part: Buffer): ByteKey[] {
    return elementKeys(this.#open(), this.#row, column, part);
  }

  #add(column: Column, values: readonly Buffer[], atEnd: boolean): void {
    if (values.length === 0) return;
    const prefix = this.#row + elementPrefix(column.id);
    let place = freePlace(this.#open(), this.#row, column.id, atEnd, values.length);
    for (const value of values) {
      this.#put(prefix + placeKey(place), [value]);
      place += 1;
    }
  }

  #put(key: ByteKey, parts: readonly Buffer[]): void {
    const transaction = this.#open();
    const time = this.#time as WriteTime;
    // A row of which nothing is known to be there has no elements to compare with but those of this change.
    const stored = this.#mayHave || this.hasPut ? transaction.get(key) : undefined;
    let stamp = this.#stamp;
    if (stored !== undefined && time.counts(elementEnd_ms(stored))) {
      const before = elementStamp(stored);
      const fresh = (): number => elementValue(stored, parts.length === 2).compare(parts.at(-1) as Buffer);
      if (time.survives(before, isElementExplicit(stored), elementEnd_ms(stored), fresh)) return;
      if (!time.isExplicit && before >= stamp) stamp = time.stampOver(before);
    }
    transaction.put(key, encodeElement(stamp, time.isExplicit, time.end_ms, parts));
    this.hasPut = true;
  }

  #remove(key: ByteKey): void {
    if (!this.#mayHave && !this.hasPut) return;
    const transaction = this.#open();
    const stored = transaction.get(key);
    if (stored === undefined || this.#stays(stored, false)) return;
    transaction.delete(key);
    this.hasRemoved = true;
  }

  #stays(stored: Buffer, isAssigned: boolean): boolean {
    const time = this.#time as WriteTime;
    if (!time.counts(elementEnd_ms(stored))) return false;
    const [stamp, isExplicit] = [elementStamp(stored), isElementExplicit(stored)];
    return isAssigned ? time.survivesAssignment(stamp, isExplicit) : time.survivesDeletion(stamp, isExplicit);
  }

  /** Everything that the collection holds and that this write may remove. */
  #clear({ column, isDeletion }: PutElements): void {
    if (!this.#mayHave && !this.hasPut) return;
    const stays = (stored: Buffer): boolean => this.#stays(stored, !isDeletion);
    const { hasRemoved } = removeElements(this.#open(), elementRange(this.#row, column.id), stays, this.#holding);
    if (hasRemoved) this.hasRemoved = true;
  }

  #open(): Transaction {
    return this.#transaction as Transaction;
  }
}

/** What tombstones call an element of a set or a map, or a field, within its row: the same for equal values. */
export function elementName(column: Column, part: Buffer): ByteKey {
  // The position of a field is its key as it is.
  if (column.type.kind === 'udt') return elementPrefix(column.id) + part.latin1Slice();
  const type = keyType(column);
  return elementPrefix(column.id) + boundedPart(encodeKeyPart(type, plainSpelling(type, part)));
}

/** The same for one that is stored under `key`, which is without its row. */
export function storedElementName(column: Column, key: ByteKey, stored: Buffer): ByteKey {
  return column.type.kind === 'udt' ? key : elementName(column, elementMapKey(stored));
}

/** Where it is stored, or is to be. Several only where a release before 0.3 has stored equal decimals twice. */
export function elementKeys(transaction: Transaction, row: ByteKey, column: Column, part: Buffer): ByteKey[] {
  if (column.type.kind === 'udt') return [row + elementName(column, part)];
  return storedSpellings(transaction, row + elementPrefix(column.id), keyType(column), part, isElementOf);
}

/** The element of a set stands where the key of a map does. */
function isElementOf(stored: Buffer, type: DataType, value: Buffer): boolean {
  return compareValues(type, elementMapKey(stored), value) === 0;
}

function keyType({ type }: Column): DataType {
  assert(type.kind === 'map' || type.kind === 'set', 'elements with keys are those of maps and sets');
  return type.kind === 'map' ? type.key : type.element;
}
