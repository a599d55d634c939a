/** Makes the bytes of one file from entries that ascend: blocks, and then their index. */
import { assert } from '../../base/assert.ts';
import { type ByteKey, KEY_BYTES_MAX, type KeyRange } from '../ordered-store.ts';
import { ENTRY_HEADER_BYTES_MAX, plainBytesOf, putEntry, resealBlock, saltOf, sealBlock } from './block.ts';
import { IndexBuilder } from './index-builder.ts';
import { KeyBytes, PREFIX_BYTES } from './key-bytes.ts';
import { setOf } from './key-ranges.ts';
import { RECORDS_FIRST, type StoredFile, weightOf } from './layout.ts';
import type { BlockWish, WholeBlock } from './run-cursor.ts';

/** No block has keys of two spaces. Between them lie the keys of other tablets, which its damage would put in doubt. */
const SPACE_BYTES = 4;
/** A seek passes half of them. */
const BLOCK_ENTRIES_MAX = 128;
const CHUNK_BYTES_MIN = 4 * 1024;
const CHUNK_BYTES_MAX = 256 * 1024;

export class FileBuilder {
  readonly #name: string;
  readonly #salt: number;
  readonly #blockBytes: number;
  readonly #index = new IndexBuilder();
  readonly #totals = { bytes: 0, rawBytes: 0, entries: 0, tombstones: 0 };
  readonly #extents: { lo: ByteKey; hi: ByteKey }[] = [];
  #largestBytes = 0;
  #key = new KeyBytes();
  #keyBefore = new KeyBytes();
  #last: ByteKey = '';
  /** The open block. While it is one value, `#loneBytes` is the length of that, and otherwise -1. */
  readonly #block: Buffer;
  #blockEnd = 0;
  #blockEntries = 0;
  #blockFirst: ByteKey = '';
  #loneBytes = -1;
  /** The file so far, and the piece that is being filled. */
  readonly #pieces: Uint8Array[] = [];
  #chunk: Buffer = Buffer.alloc(0);
  #chunkEnd = 0;

  constructor(name: string, blockBytes: number) {
    this.#name = name;
    this.#salt = saltOf(name);
    this.#blockBytes = blockBytes;
    this.#block = Buffer.allocUnsafe(2 * blockBytes + KEY_BYTES_MAX + ENTRY_HEADER_BYTES_MAX);
  }

  get weight(): number {
    const { bytes, rawBytes } = this.#totals;
    return weightOf({ bytes: bytes + this.#index.bytes, rawBytes });
  }

  /** Null deletes the key. Nobody may change a value of 256 KiB or more until the file is written; smaller ones are copied. */
  add(text: ByteKey, value: Buffer | null): void {
    const totals = this.#totals;
    const isLarge = value !== null && value.length >= this.#blockBytes;
    const isFull = this.#blockEnd >= this.#blockBytes || this.#blockEntries === BLOCK_ENTRIES_MAX;
    const shared = this.#nextKey(text, isLarge || isFull);
    const key = this.#key;
    const isFirst = this.#blockEnd === 0;
    this.#blockEntries = isFirst ? 1 : this.#blockEntries + 1;
    if (isFirst) this.#blockFirst = text;
    this.#loneBytes = isFirst && value !== null ? value.length : -1;
    this.#last = text;
    totals.entries += 1;
    if (value === null) totals.tombstones += 1;
    else totals.rawBytes += text.length + value.length;
    if (isLarge) this.#addBlock(value);
    else this.#blockEnd = putEntry(this.#block, this.#blockEnd, key, isFirst ? 0 : shared, value);
  }

  /** A copied block ends the open one early, which a single one is not worth. Small blocks are made anew, and so join their neighbours. */
  get blockWish(): BlockWish {
    const [bytes, entries] = [this.#blockBytes / 2, BLOCK_ENTRIES_MAX / 2];
    const isSmall = this.#blockEnd > 0 && this.#blockEnd < bytes && this.#blockEntries < entries;
    return { bytes, entries, further: isSmall ? 1 : 0 };
  }

  /** Adds a block of another file without compressing it again. Returns how many entries it has. */
  copyBlock({ first, last, entries, stored }: WholeBlock): number {
    const totals = this.#totals;
    this.#nextKey(first, true);
    const key = this.#key;
    let count = 0;
    for (; entries.at < entries.end; count += 1) {
      entries.read();
      entries.copyKey(key.bytes);
      key.length = entries.keyLength;
      if (count > 0) this.#addToFilter(key, entries.shared);
      totals.rawBytes += key.length + entries.at - entries.valueAt;
    }
    assert(count > 1 && key.length === last.length, 'a copied block is what its index says');
    totals.entries += count;
    this.#copyStored(first, last, stored);
    return count;
  }

  /** As `copyBlock`, of a block that is one value. */
  copyValue(key: ByteKey, stored: Buffer): void {
    this.#nextKey(key, true);
    this.#totals.entries += 1;
    this.#totals.rawBytes += key.length + plainBytesOf(stored);
    this.#copyStored(key, key, stored);
  }

  #copyStored(first: ByteKey, last: ByteKey, stored: Buffer): void {
    this.#blockFirst = first;
    this.#last = last;
    for (const piece of resealBlock(stored, this.#salt, this.#totals.bytes)) this.#copy(piece);
    this.#totals.bytes += stored.length;
    this.#indexBlock(stored.length);
  }

  /** Returns what it shares with the key before. */
  #nextKey(text: ByteKey, beginsBlock: boolean): number {
    assert(text > this.#last || this.#totals.entries === 0, 'the keys of a file ascend');
    assert(text.length <= KEY_BYTES_MAX && text < RECORDS_FIRST, 'a key fits into a file');
    const before = this.#key;
    this.#key = this.#keyBefore.of(text);
    this.#keyBefore = before;
    const shared = this.#key.sharedWith(before);
    if (beginsBlock || shared < SPACE_BYTES) this.#endBlock();
    if (shared < SPACE_BYTES) this.#extents.push({ lo: text, hi: text });
    this.#addToFilter(this.#key, shared);
    return shared;
  }

  #addToFilter(key: KeyBytes, shared: number): void {
    this.#index.hashes.push(key.hashed().hash);
    if (shared < PREFIX_BYTES && key.length > PREFIX_BYTES) this.#index.hashes.push(key.prefixHash);
  }

  /** `deleted` ascend. They hide the keys of older files, not those of this one. */
  finish(deleted: readonly KeyRange[]): { file: StoredFile; pieces: readonly Uint8Array[] } {
    this.#endBlock();
    const indexAt = this.#totals.bytes;
    const root = this.#index.finish(deleted, (page, mayCompress) => this.#append(page, mayCompress));
    const rootAt = this.#append(root, false);
    const { bytes } = this.#totals;
    this.#endChunk();
    const extents = bySpace(setOf([...this.#extents, ...deleted]).toArray());
    assert(extents.length > 0, 'no file is empty');
    return {
      file: { name: this.#name, bytes, indexAt, rootAt, largestBytes: this.#largestBytes, extents },
      pieces: this.#pieces,
    };
  }

  #endBlock(): void {
    const end = this.#blockEnd;
    if (end > 0) this.#addBlock(this.#block.subarray(this.#loneBytes < 0 ? 0 : end - this.#loneBytes, end));
    this.#blockEnd = 0;
  }

  #addBlock(contents: Buffer): void {
    const position = this.#append(contents, true);
    this.#indexBlock(this.#totals.bytes - position);
  }

  #indexBlock(storedBytes: number): void {
    this.#largestBytes = Math.max(this.#largestBytes, storedBytes);
    this.#index.addBlock(this.#blockFirst, this.#last, this.#totals);
    (this.#extents.at(-1) as { hi: ByteKey }).hi = `${this.#last}\0`;
  }

  /** Returns where the block begins. */
  #append(contents: Buffer, mayCompress: boolean): number {
    const position = this.#totals.bytes;
    const [body, trailer] = sealBlock(contents, this.#salt, position, mayCompress);
    // The open block is used again, and anything else can stay where it is.
    if (body.length >= Math.max(CHUNK_BYTES_MAX, this.#block.length + 1)) {
      this.#endChunk();
      this.#pieces.push(body);
    } else this.#copy(body);
    this.#copy(trailer);
    this.#totals.bytes += body.length + trailer.length;
    return position;
  }

  #copy(bytes: Buffer): void {
    if (this.#chunkEnd + bytes.length > this.#chunk.length) {
      this.#endChunk();
      this.#chunk = Buffer.allocUnsafe(
        Math.max(bytes.length, CHUNK_BYTES_MIN, Math.min(CHUNK_BYTES_MAX, this.#totals.bytes)),
      );
    }
    this.#chunk.set(bytes, this.#chunkEnd);
    this.#chunkEnd += bytes.length;
  }

  #endChunk(): void {
    if (this.#chunkEnd > 0) this.#pieces.push(this.#chunk.subarray(0, this.#chunkEnd));
    this.#chunk = this.#chunk.subarray(this.#chunkEnd);
    this.#chunkEnd = 0;
  }
}

/** One range for those that begin in the same space. */
function bySpace(ranges: readonly KeyRange[]): KeyRange[] {
  const extents: KeyRange[] = [];
  for (const { lo, hi } of ranges) {
    const last = extents.at(-1);
    if (last?.lo.slice(0, SPACE_BYTES) === lo.slice(0, SPACE_BYTES)) extents.splice(-1, 1, { lo: last.lo, hi });
    else extents.push({ lo, hi });
  }
  return extents;
}
