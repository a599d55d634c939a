/**
 * What a tablet keeps beside rows and index entries, for each of its sections. All of it stands in the first slot of the section, so that
 * it is found without looking at every slot, but for stamps ahead of time, which are about one slot. routing/sections/section-state.ts
 * says which half gets what when a section is divided.
 *
 *   space 16 | slot u16 | moment u48 | space of the table, then its row's key from the slot on   expiry index, no value
 *   space 19 | slot u16 | 'v'                                      schema version that a leader must have applied, u48
 *   space 19 | slot u16 | 'i' space of the index u32               an index that may have entries of rows that are gone; 16: the expiry index
 *   space 19 | slot u16 | 't' space of the table u32               the greatest stamp of clients that was ahead of time, i64
 *   space 19 | slot u16 | 'h' space of the table u32               high-water mark of its other stamps, i64 (stamp-ceilings.ts)
 *   space 19 | slot u16 | 'k' space of the table u32               its rows have the keys that their values have now (migrations/cql/key-sweep.ts)
 *   space 19 | slot u16 | 'n' space of the table u32               the backup that it came from said so; the walk is still to be done
 *   space 19 | slot u16 | 'q' and 'w'                              changes of views on their way (routing/views/queue.ts)
 *   space 19 | slot u16 | 'b' and 'f'                              the rest of keys that are too long for the store (long-keys.ts)
 *   space 19 | slot u16 | 'x'                                      recent deletions (recent-deletions.ts)
 *   space 19 | slot u16 | 's'                                      a division may have left something (routing/sections/tidy.ts)
 *   space 19 | slot u16 | 'd'                                      tombstones (tombstone-record.ts)
 *   space 19 | slot u16 | 'p'                                      deletions that are pending (deferred-deletions.ts)
 */
import type { ByteKey } from '../../../storage/ordered-store.ts';
import { SPACE_BYTES, spaceBytes } from './layout.ts';

export const Space = { expiry: 16, batchLog: 17, appliedBatches: 18, records: 19 } as const;

/** The beginning of a tablet's keys in one of these spaces. */
export function tabletHead(space: number, slot: number): ByteKey {
  return spaceBytes(space) + String.fromCharCode(slot >>> 8, slot & 0xff);
}

const EXPIRY_HEAD_BYTES = SPACE_BYTES + 2 + 6;

/** `row`: what the row's keys begin with. */
export function expiryKey(slotFirst: number, moment_ms: number, row: ByteKey): ByteKey {
  return expiryBound(slotFirst, moment_ms) + row;
}

/** Before all entries of this moment. */
export function expiryBound(slotFirst: number, moment_ms: number): ByteKey {
  return tabletHead(Space.expiry, slotFirst) + u48(moment_ms);
}

export function rowOfExpiryKey(key: ByteKey): ByteKey {
  return key.slice(EXPIRY_HEAD_BYTES);
}

export function momentOfExpiryKey(key: ByteKey): number {
  let moment = 0;
  for (let at = SPACE_BYTES + 2; at < EXPIRY_HEAD_BYTES; at += 1) moment = moment * 256 + key.charCodeAt(at);
  return moment;
}

export function schemaVersionKey(slotFirst: number): ByteKey {
  return `${tabletHead(Space.records, slotFirst)}v`;
}

export function indexWorkHead(slotFirst: number): ByteKey {
  return `${tabletHead(Space.records, slotFirst)}i`;
}

export function indexWorkKey(slotFirst: number, indexSpace: number): ByteKey {
  return indexWorkHead(slotFirst) + spaceBytes(indexSpace);
}

export function renewedKey(slotFirst: number, tableSpace: number): ByteKey {
  return `${tabletHead(Space.records, slotFirst)}k${spaceBytes(tableSpace)}`;
}

export function presentKeysKey(slotFirst: number, tableSpace: number): ByteKey {
  return `${tabletHead(Space.records, slotFirst)}n${spaceBytes(tableSpace)}`;
}

export function aheadOfTimeKey(slot: number, tableSpace: number): ByteKey {
  return `${tabletHead(Space.records, slot)}t${spaceBytes(tableSpace)}`;
}

export function highWaterKey(slotFirst: number, tableSpace: number): ByteKey {
  return `${tabletHead(Space.records, slotFirst)}h${spaceBytes(tableSpace)}`;
}

export function recentDeletionsHead(slotFirst: number): ByteKey {
  return `${tabletHead(Space.records, slotFirst)}x`;
}

export function divisionKey(slotFirst: number): ByteKey {
  return `${tabletHead(Space.records, slotFirst)}s`;
}

export function tombstoneHead(slotFirst: number): ByteKey {
  return `${tabletHead(Space.records, slotFirst)}d`;
}

export function deferredHead(slotFirst: number): ByteKey {
  return `${tabletHead(Space.records, slotFirst)}p`;
}

export function u48(value: number): string {
  const high = Math.floor(value / 0x1_0000_0000);
  return String.fromCharCode(
    (high >>> 8) & 0xff,
    high & 0xff,
    (value >>> 24) & 0xff,
    (value >>> 16) & 0xff,
    (value >>> 8) & 0xff,
    value & 0xff,
  );
}
