/**
 * Snapshots as a stream of chunks. A snapshot is "fuzzy": each chunk shows the applied state of the moment at which it was
 * read, so the tablet goes on while it is sent. It starts at `startIndex`; a receiver that writes all chunks and then
 * applies the log from `startIndex` + 1 ends in the right state, because write batches may be applied again. It is
 * consistent only from the `appliedIndex` of the last chunk on: before that it must not answer reads.
 *
 * A chunk of version 1 has keys:
 *
 *   u32 crc of what follows | u8 version | u8 flags (1 = last) | u16 zero | u48 chunk number | u48 applied index
 *   | u32 entries | entries x ( varint key length, key, varint value length, value )
 *   last chunk: | u48 all entries | u48 all bytes of keys and values
 *
 * One of version 2 has no entries, and a slice (slices/slice.ts) in their place, which counts as one entry of its length.
 *
 * Version log: 1 = first; 2 with cluster version 6.
 */
import { crc32 } from 'node:zlib';
import { assert } from '../base/assert.ts';
import { viewOf } from '../base/view-of.ts';
import { DamagedError } from './errors.ts';
import { type ByteKey, KEY_BYTES_MAX, type KeyRange } from './ordered-store.ts';
import type { Overlay } from './overlay/overlay.ts';
import { readSlice, type SliceLimits } from './slices/read-slice.ts';
import { type ByteCursor, getVarint, putVarint } from './varint.ts';

const ChunkVersion = { keys: 1, slice: 2 } as const;
export const SNAPSHOT_CHUNK_BYTES = 256 * 1024;
export let SNAPSHOT_CHUNK_ENTRIES = 1_000;

/** For the simulator: with few entries to a chunk a small state takes many, and something happens between them. */
export function limitSnapshotChunks(entries: number): void {
  SNAPSHOT_CHUNK_ENTRIES = entries;
}

/** Passing so many bytes of blocks takes about as long as scanning one key. */
const SLICE_BYTES_PER_ENTRY = 512;

/** A slice holds the thread no longer than a chunk of keys does. */
export function sliceLimits(): SliceLimits {
  return { entries: SNAPSHOT_CHUNK_ENTRIES, bytes: SLICE_BYTES_PER_ENTRY * SNAPSHOT_CHUNK_ENTRIES };
}

const HEADER_BYTES = 24;
const TOTALS_BYTES = 12;
const FLAG_LAST = 1;

export interface SnapshotTotals {
  readonly entries: number;
  readonly bytes: number;
}

export interface SnapshotChunk {
  /** From 0, without gaps. */
  readonly number: number;
  /** The newest entry whose writes the chunk may show. */
  readonly appliedIndex: number;
  readonly entries: readonly (readonly [ByteKey, Buffer])[];
  /** In place of entries. */
  readonly slice: Buffer | null;
  /** Null but for the last chunk. */
  readonly totals: SnapshotTotals | null;
  readonly last: boolean;
}

/** Where to go on after an interruption: all fields of a reader that has given `number` chunks. */
export interface SnapshotPosition {
  readonly startIndex: number;
  readonly chunks: number;
  readonly entries: number;
  readonly bytes: number;
  /** The next key to look for, in the range of this number. */
  readonly range: number;
  readonly from: ByteKey;
}

/** Gives the chunks of one snapshot. */
export interface ChunkSource {
  /** True when the last chunk has been given. */
  readonly done: boolean;
  /** About the bytes of the keys and values that have been given. */
  readonly rawBytes: number;
  /** `consistentIndex`: the state may show entries up to this one, although they have not been applied to it yet. It changes nothing when it throws. */
  next(consistentIndex?: number): Buffer;
}

/** Chunks of version 2. */
export class SliceSnapshotReader implements ChunkSource {
  rawBytes = 0;
  readonly #overlay: Overlay;
  readonly #ranges: readonly KeyRange[];
  #from: ByteKey | null = '';
  #totals: SnapshotTotals = { entries: 0, bytes: 0 };

  constructor(overlay: Overlay, ranges: readonly KeyRange[]) {
    this.#overlay = overlay;
    this.#ranges = ranges.toSorted((a, b) => (a.lo < b.lo ? -1 : 1));
  }

  get done(): boolean {
    return this.#from === null;
  }

  next(consistentIndex = 0): Buffer {
    assert(this.#from !== null, 'no chunk comes after the last one');
    assert(!this.#overlay.isClosed, 'a snapshot is not read from a replica that has left');
    const { slice, rawBytes, next } = readSlice(this.#overlay, this.#ranges, this.#from, sliceLimits());
    const { entries: number, bytes } = this.#totals;
    this.#totals = { entries: number + 1, bytes: bytes + slice.length };
    this.#from = next;
    this.rawBytes += rawBytes;
    const newestIndex = Math.max(this.#overlay.appliedIndex, consistentIndex);
    return encodeSnapshotChunk(number, newestIndex, slice, next === null ? this.#totals : null);
  }
}

/** Chunks of version 1. They have no hidden values, and every release reads them. */
export class SnapshotReader implements ChunkSource {
  /** The log must be kept from the entry after this one until the receiver has caught up. */
  readonly startIndex: number;
  readonly #overlay: Overlay;
  readonly #ranges: readonly KeyRange[];
  #range = 0;
  #from: ByteKey;
  #chunks = 0;
  #entries = 0;
  #bytes = 0;
  #done = false;

  /** Without `position` at the beginning. The ranges are visited in the order given. */
  constructor(overlay: Overlay, ranges: readonly KeyRange[], position?: SnapshotPosition) {
    this.#overlay = overlay;
    this.#ranges = ranges;
    this.startIndex = position?.startIndex ?? overlay.appliedIndex;
    this.#range = position?.range ?? 0;
    this.#from = position?.from ?? ranges[0]?.lo ?? '';
    this.#chunks = position?.chunks ?? 0;
    this.#entries = position?.entries ?? 0;
    this.#bytes = position?.bytes ?? 0;
  }

  get done(): boolean {
    return this.#done;
  }

  get rawBytes(): number {
    return this.#bytes;
  }

  get position(): SnapshotPosition {
    return {
      startIndex: this.startIndex,
      chunks: this.#chunks,
      entries: this.#entries,
      bytes: this.#bytes,
      range: this.#range,
      from: this.#from,
    };
  }

  next(consistentIndex = 0): Buffer {
    assert(!this.#done, 'no chunk comes after the last one');
    assert(!this.#overlay.isClosed, 'a snapshot is not read from a replica that has left');
    const entries: (readonly [ByteKey, Buffer])[] = [];
    let bytes = 0;
    let full = false;
    // The position stays as it is when a read throws.
    let { range, from } = this.position;
    while (!full && range < this.#ranges.length) {
      const { hi } = this.#ranges[range] as KeyRange;
      this.#overlay.scan(from, hi, false, false, (key, value) => {
        entries.push([key, value]);
        bytes += key.length + value.length;
        full = entries.length >= SNAPSHOT_CHUNK_ENTRIES || bytes >= SNAPSHOT_CHUNK_BYTES;
        return !full;
      });
      const lastKey = entries[entries.length - 1]?.[0];
      if (full) {
        from = `${lastKey ?? ''}\0`;
      } else {
        range += 1;
        from = this.#ranges[range]?.lo ?? '';
      }
    }
    this.#range = range;
    this.#from = from;
    this.#done = !full;
    this.#entries += entries.length;
    this.#bytes += bytes;
    const totals = this.#done ? { entries: this.#entries, bytes: this.#bytes } : null;
    assert(this.#overlay.appliedIndex >= this.startIndex, 'a state does not go back while it is read');
    const newestIndex = Math.max(this.#overlay.appliedIndex, consistentIndex);
    const chunk = encodeSnapshotChunk(this.#chunks, newestIndex, entries, totals);
    this.#chunks += 1;
    return chunk;
  }
}

export function encodeSnapshotChunk(
  number: number,
  appliedIndex: number,
  content: readonly (readonly [ByteKey, Uint8Array])[] | Buffer,
  totals: SnapshotTotals | null,
): Buffer {
  const [slice, entries] = Buffer.isBuffer(content) ? [content, []] : [null, content];
  let size = HEADER_BYTES + (slice?.length ?? 0) + (totals === null ? 0 : TOTALS_BYTES);
  for (const [key, value] of entries) size += 10 + key.length + value.length;
  const out = Buffer.allocUnsafeSlow(size);
  out[4] = slice === null ? ChunkVersion.keys : ChunkVersion.slice;
  out[5] = totals === null ? 0 : FLAG_LAST;
  out.writeUInt16LE(0, 6);
  out.writeUIntLE(number, 8, 6);
  out.writeUIntLE(appliedIndex, 14, 6);
  out.writeUInt32LE(entries.length, 20);
  let at = HEADER_BYTES + (slice?.copy(out, HEADER_BYTES) ?? 0);
  for (const [key, value] of entries) {
    at = putVarint(out, at, key.length);
    at += out.latin1Write(key, at, key.length);
    at = putVarint(out, at, value.length);
    out.set(value, at);
    at += value.length;
  }
  if (totals !== null) {
    out.writeUIntLE(totals.entries, at, 6);
    out.writeUIntLE(totals.bytes, at + 6, 6);
    at += TOTALS_BYTES;
  }
  const chunk = out.subarray(0, at);
  chunk.writeUInt32LE(crc32(chunk.subarray(4)), 0);
  return chunk;
}

/** Throws `DamagedError`. Values are parts of `data`. */
export function decodeSnapshotChunk(data: Uint8Array): SnapshotChunk {
  const { buffer, byteOffset } = data;
  const bytes = viewOf(buffer, byteOffset, data.byteLength);
  if (bytes.length < HEADER_BYTES) damaged('too short');
  if (crc32(bytes.subarray(4)) !== bytes.readUInt32LE(0)) damaged('wrong checksum');
  if (bytes[4] !== ChunkVersion.keys && bytes[4] !== ChunkVersion.slice) damaged('unknown version');
  const flags = bytes[5] as number;
  if (flags > FLAG_LAST || bytes.readUInt16LE(6) !== 0) damaged('unknown flags');
  const last = flags === FLAG_LAST;
  const end = bytes.length - (last ? TOTALS_BYTES : 0);
  const count = bytes.readUInt32LE(20);
  if (end < HEADER_BYTES || count * 2 > end - HEADER_BYTES) damaged('a count is too large');

  const entries: (readonly [ByteKey, Buffer])[] = [];
  const slice = bytes[4] === ChunkVersion.slice ? bytes.subarray(HEADER_BYTES, end) : null;
  const cursor: ByteCursor = { at: HEADER_BYTES + (slice?.length ?? 0) };
  for (let i = 0; i < count; i += 1) {
    const keyLength = getVarint(bytes, cursor, end);
    if (keyLength < 0 || keyLength > KEY_BYTES_MAX || keyLength > end - cursor.at) damaged('cut off in a key');
    const key = bytes.latin1Slice(cursor.at, cursor.at + keyLength);
    cursor.at += keyLength;
    const length = getVarint(bytes, cursor, end);
    if (length < 0 || length > end - cursor.at) damaged('cut off in a value');
    entries.push([key, viewOf(buffer, byteOffset + cursor.at, length)]);
    cursor.at += length;
  }
  if (cursor.at !== end) damaged('bytes are left over');
  return {
    number: bytes.readUIntLE(8, 6),
    appliedIndex: bytes.readUIntLE(14, 6),
    entries,
    slice,
    totals: last ? { entries: bytes.readUIntLE(end, 6), bytes: bytes.readUIntLE(end + 6, 6) } : null,
    last,
  };
}

/** Checks that chunks come complete and in order. One per snapshot that is received. */
export class SnapshotReceiver {
  #chunks = 0;
  #entries = 0;
  #bytes = 0;
  #done = false;

  /** True when the last chunk has come. */
  get done(): boolean {
    return this.#done;
  }

  /** Number of the chunk that comes next. */
  get nextNumber(): number {
    return this.#chunks;
  }

  /** The decoded chunk. Throws `DamagedError` when it is not the next one, or the totals are wrong. */
  accept(data: Uint8Array): SnapshotChunk {
    if (this.#done) damaged('a chunk comes after the last one');
    const chunk = decodeSnapshotChunk(data);
    if (chunk.number !== this.#chunks) damaged('a chunk is missing or comes twice');
    this.#chunks += 1;
    this.#entries += chunk.slice === null ? chunk.entries.length : 1;
    this.#bytes += chunk.slice?.length ?? 0;
    for (const [key, value] of chunk.entries) this.#bytes += key.length + value.length;
    if (chunk.totals !== null) {
      if (chunk.totals.entries !== this.#entries || chunk.totals.bytes !== this.#bytes) damaged('the totals are wrong');
      this.#done = true;
    }
    return chunk;
  }
}

function damaged(detail: string): never {
  throw new DamagedError(`not a snapshot chunk: ${detail}`);
}
