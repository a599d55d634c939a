/** Goes through a layer of a slice in the order of keys. No block is passed on before its checksum has been found right. */
import { checkedBody, isCompressed, lz4 } from '../lsm/block.ts';
import { BlockCache, NOT_CACHED, stage } from '../lsm/block-cache.ts';
import { EntryReader } from '../lsm/entry-reader.ts';
import { KeyBytes } from '../lsm/key-bytes.ts';
import { clipped, firstAfter } from '../lsm/key-ranges.ts';
import type { WholeBlock } from '../lsm/run-cursor.ts';
import type { ByteKey, KeyRange, RunBlocks } from '../ordered-store.ts';
import { decodeWriteBatch } from '../write-batch.ts';
import { notASlice, type Slice } from './slice.ts';

/** What it is given is valid only during the call. Where it declines a block, it gets the entries. */
export interface LayerVisitor {
  /** Null deletes the key. */
  entry(key: ByteKey, value: Buffer | null): void;
  /** A block of `count` values, all of which count. */
  takeBlock?(block: WholeBlock, count: number): boolean;
  /** A block that is one value. */
  takeValue?(key: ByteKey, stored: Buffer): boolean;
}

const decoded = new BlockCache(16 * 1024);
const reader = new EntryReader();
const scratch = new KeyBytes();

/** With its changes, which are the last. */
export function layerCount({ layers }: Slice): number {
  return layers.length + 1;
}

/** Yields after each block, so that the caller can pause. Throws `DamagedError`. */
export function* visitLayer(slice: Slice, depth: number, visitor: LayerVisitor): Generator<void> {
  const { ranges, layers, changes } = slice;
  for (const run of layers[depth] ?? []) {
    const shown = run.shown.flatMap((range) => clipped(ranges, range));
    if (shown.length > 0) yield* visitRun(run, shown, visitor);
  }
  if (depth !== layers.length) return;
  const visit = (key: ByteKey, value: Buffer | null): void => {
    if (rangeWith(ranges, key) !== undefined) visitor.entry(key, value);
  };
  decodeWriteBatch(changes, {
    range: () => {
      throw notASlice('its changes delete a range');
    },
    put: (key, data, from, to) => visit(key, data.subarray(from, to)),
    delete: (key) => visit(key, null),
  });
  yield;
}

function* visitRun({ salt, blocks, stored }: RunBlocks, shown: KeyRange[], visitor: LayerVisitor): Generator<void> {
  let at = 0;
  for (const { position, bytes, key } of blocks) {
    const block = stored.subarray(at, at + bytes);
    at += bytes;
    if (key === null) visitEntries(block, salt, position, shown, visitor);
    else if (rangeWith(shown, key) !== undefined) {
      const body = checkedBody(block, salt, position);
      if (body === null) throw notASlice('a value has a wrong checksum');
      if (!visitor.takeValue?.(key, block)) visitor.entry(key, isCompressed(block) ? lz4().uncompressSync(body) : body);
    }
    yield;
  }
}

function visitEntries(stored: Buffer, salt: number, position: number, shown: KeyRange[], visitor: LayerVisitor): void {
  const staged = stage(stored.length);
  staged.set(stored);
  const place = decoded.add(staged, salt, position);
  if (place === NOT_CACHED) throw notASlice('a block has a wrong checksum');
  if (visitor.takeBlock !== undefined && isTakenWhole(place, stored, shown, visitor)) return;
  for (reader.open(decoded, place); reader.at < reader.end;) {
    readEntry();
    const key = lastKey();
    if (rangeWith(shown, key) !== undefined)
      visitor.entry(key, reader.isDeleted ? null : reader.view(reader.valueAt, reader.at));
  }
}

function isTakenWhole(place: number, stored: Buffer, shown: KeyRange[], visitor: LayerVisitor): boolean {
  let [first, count] = ['', 0];
  for (reader.open(decoded, place); reader.at < reader.end; count += 1) {
    readEntry();
    if (reader.isDeleted) return false;
    if (count === 0) first = lastKey();
  }
  const last = lastKey();
  const range = rangeWith(shown, first);
  if (range === undefined || last >= range.hi) return false;
  return visitor.takeBlock?.({ first, last, entries: reader.open(decoded, place), stored }, count) === true;
}

function readEntry(): void {
  reader.read();
  reader.copyKey(scratch.bytes);
}

function lastKey(): ByteKey {
  return scratch.bytes.latin1Slice(0, reader.keyLength);
}

function rangeWith(ranges: readonly KeyRange[], key: ByteKey): KeyRange | undefined {
  const range = ranges[firstAfter(ranges, key)];
  return range !== undefined && range.lo <= key ? range : undefined;
}
