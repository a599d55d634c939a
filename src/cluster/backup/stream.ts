/**
 * The backup of all tablets is one stream of records. Applied in order, up to a seal, they give the state at that seal.
 *
 *   u8 kind | u32 length, big-endian | body
 *
 *   kind 1   a write batch (storage/write-batch.ts): a log entry, or a part of a tablet's base
 *   kind 2   a base begins, so all keys of the tablet are dropped: `TabletSpan` as JSON
 *   kind 3   a part of a base as a slice (storage/slices/slice.ts)
 *
 * Version log: 1 = first; 2 adds kind 3, with cluster version 6.
 */
import { count, recordOf, type Shape } from '../../base/shape.ts';
import { DamagedError } from '../../storage/errors.ts';
import type { KeyFinder, KeyRange } from '../../storage/ordered-store.ts';
import { batchesOfSlice } from '../../storage/slices/slice-batches.ts';
import { encodeWriteBatch } from '../../storage/write-batch.ts';
import { METADATA_RANGE, METADATA_TABLET } from '../metadata/metadata.ts';
import { slotRanges } from '../routing/key-spaces.ts';
import type { TabletView } from '../view.ts';

export const StreamVersion = { keys: 1, slices: 2 } as const;
const Kind = { batch: 1, base: 2, slice: 3 } as const;
const HEADER_BYTES = 5;

export type TabletSpan = Pick<TabletView, 'id' | 'slotFirst' | 'slotLast' | 'sections'>;
export const tabletSpan: Shape<TabletSpan> = recordOf({ id: count, slotFirst: count, slotLast: count });

export interface SliceRecord {
  /** Not `slice`, which a write batch has too, as every buffer does. */
  readonly storedSlice: Buffer;
  /** With its header, so that it can be passed on without a copy. */
  readonly record: Buffer;
}

export function isStreamVersion(version: unknown): boolean {
  return version === StreamVersion.keys || version === StreamVersion.slices;
}

/** It has no slots. */
export const METADATA_SPAN: TabletSpan = { id: METADATA_TABLET, slotFirst: 0, slotLast: -1 };

export function batchRecords(batches: readonly Uint8Array[]): Buffer {
  return records(Kind.batch, batches);
}

export function sliceRecords(slices: readonly Buffer[]): Buffer {
  return records(Kind.slice, slices);
}

export function baseRecord(span: TabletSpan): Buffer {
  return records(Kind.base, [Buffer.from(JSON.stringify(span))]);
}

function records(kind: number, bodies: readonly Uint8Array[]): Buffer {
  const bytes = Buffer.allocUnsafe(bodies.reduce((sum, { length }) => sum + HEADER_BYTES + length, 0));
  let at = 0;
  for (const body of bodies) {
    at = bytes.writeUInt32BE(body.length, bytes.writeUInt8(kind, at));
    bytes.set(body, at);
    at += body.length;
  }
  return bytes;
}

/** The records as write batches. The caller applies each to `content` before it takes the next. Throws `DamagedError`. */
export function* writeBatchesOf(piece: Buffer, content: KeyFinder): Generator<Buffer> {
  for (const record of recordsOf(piece)) {
    if (Buffer.isBuffer(record)) yield record;
    else if ('storedSlice' in record) yield* batchesOfSlice(record.storedSlice);
    else yield encodeWriteBatch(rangesOf(record, content), [], []);
  }
}

/** A write batch, a slice, or the tablet whose base begins. Throws `DamagedError`. */
export function* recordsOf(piece: Buffer): Generator<Buffer | SliceRecord | TabletSpan> {
  for (let at = 0; at < piece.length;) {
    const kind = piece[at];
    const from = at + HEADER_BYTES;
    at = from > piece.length ? from : from + piece.readUInt32BE(at + 1);
    if (at > piece.length) throw new DamagedError('a record of the backup is cut off');
    const body = piece.subarray(from, at);
    if (kind === Kind.batch) yield body;
    else if (kind === Kind.base) yield JSON.parse(body.toString()) as TabletSpan;
    else if (kind === Kind.slice) yield { storedSlice: body, record: piece.subarray(from - HEADER_BYTES, at) };
    else throw new DamagedError(`a record of the backup has the unknown kind ${kind}`);
  }
}

function rangesOf({ id, slotFirst, slotLast }: TabletSpan, content: KeyFinder): KeyRange[] {
  return id === METADATA_TABLET ? [METADATA_RANGE] : slotRanges(slotFirst, slotLast, content);
}
