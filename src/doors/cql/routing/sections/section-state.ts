/**
 * What a section keeps under its first slot, its anchor (rows/tablet-keys.ts), and whose it is when the section is divided.
 * Keys are whole here: `SectionState` stores long ones under its own anchor.
 */

import { threshold } from '../../../../base/thresholds.ts';
import { TABLE_SPACE_FIRST } from '../../../../cluster/routing/key-spaces.ts';
import { SLOT_COUNT } from '../../../../cluster/view.ts';
import type { ByteKey, KeyRange, Visitor } from '../../../../storage/ordered-store.ts';
import type { Transaction } from '../../../../tablet/operation.ts';
import { SPACE_BYTES, slotOfKey, spaceOfKey } from '../../rows/layout.ts';
import { forkListHead, LongKeys } from '../../rows/long-keys.ts';
import { rowOfExpiryKey, Space, tabletHead } from '../../rows/tablet-keys.ts';
import { TransactionWrapper } from '../../rows/transaction-wrapper.ts';
import type { TablesBySpace } from '../tables.ts';

/** Beside the slot of the row that an entry is about. */
export const Owner = { both: -1, first: -2 } as const;

const ANCHOR_BYTES = SPACE_BYTES + 2;
/** Bounds of one piece of a walk. */
const ENTRIES_MAX = threshold('cql.division.entries', 500, 4);
const BYTES_MAX = threshold('cql.division.bytes', 1024 * 1024, 256);
/** Of space 19, without the parts of long keys ('b', 'f') and what stays with the first half ('q', 's', 't'). */
const RECORD_LETTERS = [
  ['\x00', 'b'],
  ['c', 'f'],
  ['g', 'q'],
  ['r', 's'],
  ['u', '\xff'],
] as const;

export class SectionState {
  readonly anchor: number;
  /** Anchored keys, and of rows only the parts of long keys that stand under the anchor. Nothing else is read or written. */
  readonly keys: Transaction;
  readonly #tables: TablesBySpace;

  constructor(transaction: Transaction, anchor: number, tables: TablesBySpace) {
    this.anchor = anchor;
    this.#tables = tables;
    this.keys = new LongKeys().over(new WithoutRows(transaction, anchor, tables), anchor);
  }

  /** The key as this section would have it. */
  moved(key: ByteKey): ByteKey {
    return isOfRow(key, this.#tables) ? key : tabletHead(spaceOfKey(key), this.anchor) + key.slice(ANCHOR_BYTES);
  }

  /** The next entries from `from` on that a division at `slot` is about, and where to go on; undefined after the last. */
  walk(slot: number, from: ByteKey): { entries: [ByteKey, Buffer][]; next: ByteKey | undefined } {
    const entries: [ByteKey, Buffer][] = [];
    let bytes = 0;
    let next: ByteKey | undefined;
    for (const { lo, hi } of this.#areas(slot)) {
      if (from >= hi) continue;
      this.keys.scan(from > lo ? from : lo, hi, false, (key, value) => {
        bytes += key.length + value.length;
        if (entries.push([key, value]) >= ENTRIES_MAX.value || bytes >= BYTES_MAX.value) next = `${key}\x00`;
        return next === undefined;
      });
      if (next !== undefined) break;
    }
    return { entries, next };
  }

  #areas(slot: number): KeyRange[] {
    const anchored = (space: number): KeyRange => ({
      lo: tabletHead(space, this.anchor),
      hi: tabletHead(space, this.anchor + 1),
    });
    const records = tabletHead(Space.records, this.anchor);
    const tables = this.#tables;
    return [
      anchored(Space.expiry),
      anchored(Space.appliedBatches),
      ...RECORD_LETTERS.map(([lo, hi]) => ({ lo: records + lo, hi: records + hi })),
      ...tables.spaces.map((space) =>
        tables.indexOfSpace(space)
          ? anchored(space)
          : { lo: tabletHead(space, slot), hi: tabletHead(space, SLOT_COUNT) },
      ),
    ];
  }
}

/** Copies the next entries of the second half from `from` on to its anchor `at`. Returns where to go on; undefined after the last. */
export function copyPiece(
  transaction: Transaction,
  anchor: number,
  at: number,
  from: ByteKey,
  tables: TablesBySpace,
): ByteKey | undefined {
  const second = new SectionState(transaction, at, tables);
  const { entries, next } = new SectionState(transaction, anchor, tables).walk(at, from);
  for (const [key, value] of entries) {
    const owner = ownerOf(key, value, tables);
    if (owner === Owner.both || owner >= at) second.keys.put(second.moved(key), Buffer.from(value));
  }
  return next;
}

export function isOfRow(key: ByteKey, tables: TablesBySpace): boolean {
  const space = spaceOfKey(key);
  return space >= TABLE_SPACE_FIRST && tables.indexOfSpace(space) === undefined;
}

/** Without its value an index entry may be of either half. */
export function ownerOf(key: ByteKey, value: Buffer | null, tables: TablesBySpace): number {
  if (isOfRow(key, tables)) return slotOfKey(key);
  switch (spaceOfKey(key)) {
    case Space.expiry:
      return value === null ? Owner.both : slotOfKey(rowOfExpiryKey(key));
    case Space.batchLog:
      return Owner.first;
    case Space.appliedBatches:
      return Owner.both;
    case Space.records:
      return ownerOfRecord(key[ANCHOR_BYTES], value === null ? null : key.slice(ANCHOR_BYTES + 1));
    default:
      return value === null ? Owner.both : slotOfKey(key.slice(value.readUInt16BE(0) - SPACE_BYTES));
  }
}

function ownerOfRecord(letter: string | undefined, rest: ByteKey | null): number {
  if (letter === 'q' || letter === 's' || letter === 't') return Owner.first;
  if (rest === null) return Owner.both;
  if (letter === 'd' || letter === 'p') return slotOfKey(rest);
  // A minute comes first (rows/recent-deletions.ts).
  return letter === 'x' ? slotOfKey(rest.slice(6)) : Owner.both;
}

/** Rows are shared by both halves and left alone. Their forks are read from the anchor's list of them (rows/long-keys.ts). */
class WithoutRows extends TransactionWrapper {
  readonly #list: ByteKey;
  readonly #tables: TablesBySpace;

  constructor(inner: Transaction, anchor: number, tables: TablesBySpace) {
    super(inner);
    this.#list = forkListHead(anchor);
    this.#tables = tables;
  }

  override get(key: ByteKey): Buffer | undefined {
    return this.inner.get(isOfRow(key, this.#tables) ? this.#list + key : key);
  }

  override put(key: ByteKey, value: Buffer): void {
    if (!isOfRow(key, this.#tables)) this.inner.put(key, value);
  }

  override delete(key: ByteKey): void {
    if (!isOfRow(key, this.#tables)) this.inner.delete(key);
  }

  override deleteRange(lo: ByteKey, hi: ByteKey): void {
    if (!isOfRow(lo, this.#tables)) this.inner.deleteRange(lo, hi);
  }

  override scan(lo: ByteKey, hi: ByteKey, reverse: boolean, visit: Visitor): void {
    const list = this.#list;
    if (!isOfRow(lo, this.#tables)) this.inner.scan(lo, hi, reverse, visit);
    else this.inner.scan(list + lo, list + hi, reverse, (key, value) => visit(key.slice(list.length), value));
  }
}
