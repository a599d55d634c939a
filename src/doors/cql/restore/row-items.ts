/**
 * The rows of a backup as items of a restore: whole keys, in their new spaces. What a tablet keeps under its first slot (index
 * entries, tombstones, deferred deletions, the expiry index) follows its row to the new tablet. Of rows/tablet-keys.ts, the rest is done (open-work.ts) or
 * is made again by the background.
 */

import { entriesIn, type Item } from '../../../cluster/backup/items.ts';
import type { Loader } from '../../../cluster/backup/loading.ts';
import { malformed } from '../../../cluster/backup/messages.ts';
import { DONE, hasPresentKeys } from '../../../migrations/cql/old-key-gate.ts';
import type { ByteKey } from '../../../storage/ordered-store.ts';
import type { Transaction } from '../../../tablet/operation.ts';
import type { TabletRange } from '../../common/background.ts';
import { SPACE_BYTES, slotOfKey, spaceBytes, spaceOfKey } from '../rows/layout.ts';
import { followLongKeys, LongKeys } from '../rows/long-keys.ts';
import { pieceOf, pieceValue } from '../rows/range-tombstones.ts';
import {
  aheadOfTimeKey,
  deferredHead,
  expiryKey,
  indexWorkKey,
  momentOfExpiryKey,
  presentKeysKey,
  rowOfExpiryKey,
  Space,
  tabletHead,
  tombstoneHead,
} from '../rows/tablet-keys.ts';
import type { TableRecord } from '../schema/records.ts';
import type { SealedState } from './open-work.ts';
import type { Spaces } from './schema-restorer.ts';

/** The slots that an old tablet and a new one have in common. */
interface Overlap extends TabletRange {
  readonly keys: Transaction;
  /** The first slots of the two. */
  readonly from: number;
  readonly to: number;
}

export class RowItems {
  readonly #state: SealedState;
  readonly #tables: readonly TableRecord[];
  readonly #tableSpaces: ReadonlySet<number>;
  readonly #spaces: Spaces;

  /** A space that `spaces` does not name stays as it is. */
  constructor(state: SealedState, tables: readonly TableRecord[], spaces: Spaces) {
    this.#state = state;
    this.#tables = tables;
    this.#tableSpaces = new Set(tables.map(({ space }) => space));
    this.#spaces = spaces;
  }

  /** All that statements read. */
  *rows(tablet: TabletRange): Generator<Item> {
    for (const overlap of this.#overlaps(tablet)) {
      for (const { space, indexes } of this.#tables) {
        const end = tabletHead(space, overlap.slotLast + 1);
        for (const [key, value] of entriesIn(overlap.keys, tabletHead(space, overlap.slotFirst), end))
          yield item(this.#moved(key), value);
        for (const index of indexes) yield* this.#indexEntries(overlap, index.space);
        yield* this.#tombstones(overlap, space);
        yield* this.#deferredDeletions(overlap, space);
      }
      yield* this.#stampsAheadOfTime(overlap);
    }
    yield* this.#sweptTables(tablet);
  }

  /** Work for the background. It is sent once the schema has the tables, since work for unknown ones is dropped. */
  *chores(tablet: TabletRange): Generator<Item> {
    for (const overlap of this.#overlaps(tablet)) {
      const { keys, from, to } = overlap;
      for (const [key, value] of entriesIn(keys, tabletHead(Space.expiry, from), tabletHead(Space.expiry, from + 1))) {
        const row = rowOfExpiryKey(key);
        if (!this.#tableSpaces.has(spaceOfKey(row)) || !isIn(overlap, row)) continue;
        yield item(expiryKey(to, momentOfExpiryKey(key), this.#moved(row)), value);
      }
      for (const space of [Space.expiry, ...this.#tables.flatMap(({ indexes }) => indexes.map(({ space }) => space))]) {
        const value = keys.get(indexWorkKey(from, space));
        if (value !== undefined) yield item(indexWorkKey(to, this.#newSpace(space)), value);
      }
    }
  }

  /** Without this record, a table with a user type of 0.1 would wait for its sweep once more. */
  *#sweptTables(tablet: TabletRange): Generator<Item> {
    for (const { space } of this.#tables) {
      if (this.#overlaps(tablet).every(({ keys, from }) => hasPresentKeys(keys, from, space)))
        yield item(presentKeysKey(tablet.slotFirst, this.#newSpace(space)), DONE);
    }
  }

  *#indexEntries(overlap: Overlap, space: number): Generator<Item> {
    const { keys, from, to } = overlap;
    const head = tabletHead(this.#newSpace(space), to);
    for (const [key, value] of entriesIn(keys, tabletHead(space, from), tabletHead(space, from + 1))) {
      // The value says where the row's key goes on from its slot.
      if (isIn(overlap, key.slice(value.readUInt16BE(0) - SPACE_BYTES)))
        yield item(head + key.slice(head.length), value);
    }
  }

  *#tombstones({ keys, from, to, slotFirst, slotLast }: Overlap, space: number): Generator<Item> {
    const head = tombstoneHead(from);
    const end = head + tabletHead(space, slotLast + 1);
    for (const [key, value] of entriesIn(keys, head + tabletHead(space, slotFirst), end))
      yield item(tombstoneHead(to) + this.#moved(key.slice(head.length)), value);
  }

  *#deferredDeletions({ keys, from, to, slotFirst, slotLast }: Overlap, space: number): Generator<Item> {
    const head = deferredHead(from);
    const end = head + tabletHead(space, slotLast + 1);
    for (const [key, value] of entriesIn(keys, head + tabletHead(space, slotFirst), end)) {
      const piece = pieceOf(head, key, value);
      yield item(deferredHead(to) + this.#moved(piece.hi), pieceValue(piece, this.#moved(piece.lo)));
    }
  }

  *#stampsAheadOfTime({ keys, slotFirst, slotLast }: Overlap): Generator<Item> {
    for (let slot = slotFirst; slot <= slotLast; slot += 1) {
      for (const [key, value] of entriesIn(keys, aheadOfTimeKey(slot, 0), aheadOfTimeKey(slot, 0xffff_ffff))) {
        const space = spaceOfKey(key.slice(-SPACE_BYTES));
        if (this.#tableSpaces.has(space)) yield item(aheadOfTimeKey(slot, this.#newSpace(space)), value);
      }
    }
  }

  *#overlaps(tablet: TabletRange): Generator<Overlap> {
    if (this.#tables.length === 0) return;
    for (const old of this.#state.tablets) {
      const slotFirst = Math.max(old.slotFirst, tablet.slotFirst);
      const slotLast = Math.min(old.slotLast, tablet.slotLast);
      if (slotFirst > slotLast) continue;
      const keys = new LongKeys().over(this.#state.begin(), old.slotFirst);
      yield { keys, slotFirst, slotLast, from: old.slotFirst, to: tablet.slotFirst };
    }
  }

  #moved(key: ByteKey): ByteKey {
    return spaceBytes(this.#newSpace(spaceOfKey(key))) + key.slice(SPACE_BYTES);
  }

  #newSpace(space: number): number {
    return this.#spaces[space] ?? space;
  }
}

function item(key: ByteKey, value: Buffer): Item {
  return { slot: slotOfKey(key), key, value };
}

function isIn({ slotFirst, slotLast }: TabletRange, key: ByteKey): boolean {
  return slotFirst <= slotOfKey(key) && slotOfKey(key) <= slotLast;
}

export const ROW_LOADER: Loader = {
  follow: followLongKeys,
  load(transaction, items, span) {
    if (!items.every(({ key }) => isIn(span, key))) throw malformed('a row belongs to another tablet');
    const keys = new LongKeys().over(transaction, span.slotFirst);
    for (const { key, value } of items) keys.put(key, value);
    return { kept: 0 };
  },

  differences(transaction, items, { slotFirst }) {
    const keys = new LongKeys().over(transaction, slotFirst);
    return items.filter(({ key, value }) => !keys.get(key)?.equals(value)).length;
  },
};
