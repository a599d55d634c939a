/**
 * Cuts the stream of a step or a whole restore into rounds, and each round into chunks for the sections. Whoever takes the work
 * over cuts the same rounds, and each section takes a round once. So the limits of a round are part of cluster version 5, and
 * those of its parts belong to version 6.
 */
import { threshold } from '../../base/thresholds.ts';
import {
  baseRecord,
  batchRecords,
  recordsOf,
  type SliceRecord,
  sliceRecords,
  type TabletSpan,
} from '../../cluster/backup/stream.ts';
import { METADATA_SPACE, METADATA_TABLET } from '../../cluster/metadata/metadata.ts';
import { rangesWithin } from '../../cluster/routing/key-spaces.ts';
import { CATALOG } from '../../cluster/standby/chunk-queue.ts';
import { kindOfKey } from '../../cluster/standby/followed-metadata.ts';
import type { Share } from '../../cluster/standby/section-requests.ts';
import { SLOT_COUNT, type Slot } from '../../cluster/view.ts';
import { plainBytesOf } from '../../storage/lsm/block.ts';
import type { ByteKey, KeyRange } from '../../storage/ordered-store.ts';
import { decodeSlice, narrowSlice, rangesOfSlice } from '../../storage/slices/slice.ts';
import { batchesOfSlice } from '../../storage/slices/slice-batches.ts';
import { decodeWriteBatch, encodeWriteBatch, walkWriteBatch } from '../../storage/write-batch.ts';
import { inBatches } from '../repository/target.ts';
import type { ObjectRef, Seal } from '../repository/types.ts';
import { tabletsPartOf } from '../tablets-part.ts';

const ROUND = { bytes: 4 * 1_048_576, objects: 64 };
/** Slices may unpack to 250 times their size. A part of a round ends when its slices hold so many bytes of keys and values. */
const PART_BYTES = threshold('backup.round-part-bytes', 8 * 1_048_576, 64);
/** Slices that stay what they are get unpacked only if a replica cannot take them, and small parts would make small files. */
const FILES_PART_FACTOR = 16;
/** One transaction applies a chunk, and keeps the node's thread meanwhile. */
const CHUNK_BYTES = 256 * 1_024;
const SPACE_BYTES = 4;
const METADATA_SPACE_NUMBER = Buffer.from(METADATA_SPACE, 'latin1').readUInt32BE(0);

export function roundsOf(objects: readonly ObjectRef[]): ObjectRef[][] {
  return packed(objects, ({ bytes }) => Math.max(bytes, ROUND.bytes / ROUND.objects), ROUND.bytes);
}

/** The numbers of the rounds that end at a seal, where every base is complete. Rounds count from 1. */
export function sealedRounds(seals: readonly Seal[], rounds: readonly ObjectRef[][]): Set<number> {
  const lasts = new Set(seals.map((seal) => tabletsPartOf(seal).objects.at(-1)?.name));
  return new Set(rounds.flatMap((round, at) => (lasts.has(round.at(-1)?.name) ? at + 1 : [])));
}

/** Sends the rounds after the first `done`, and reads the next one meanwhile. False when `send` has said so, which ends it. */
export async function readRounds(
  rounds: readonly ObjectRef[][],
  done: number,
  get: (object: ObjectRef) => Promise<Buffer>,
  send: (round: number, pieces: readonly Buffer[]) => Promise<boolean>,
): Promise<boolean> {
  const read = (at: number): Promise<Buffer[]> => inBatches(rounds[at] ?? [], get);
  let isOpen = true;
  for (let at = done, pieces = await read(at); isOpen && at < rounds.length; at += 1)
    [isOpen, pieces] = await Promise.all([send(at + 1, pieces), read(at + 1)]);
  return isOpen;
}

/** In order. A group ends with the item that fills it. */
function packed<T>(items: readonly T[], sizeOf: (item: T) => number, full: number): T[][] {
  const groups: T[][] = [];
  let size = full;
  for (const item of items) {
    if (size >= full) {
      groups.push([]);
      size = 0;
    }
    groups.at(-1)?.push(item);
    size += sizeOf(item);
  }
  return groups;
}

export interface CutOptions {
  readonly chunkBytes?: number | undefined;
  /** Slices stay what they are. Otherwise they become write batches. */
  readonly takesFiles?: boolean;
  /** False leaves the catalog's share out. */
  readonly takesCatalog?: boolean;
}

/** What one request stages. */
export interface RoundPart {
  /** The last part has the number of its round. Those before it have ascending fractions above the round before, and count as rounds. */
  readonly round: number;
  readonly shares: Share[];
  readonly data: Buffer;
}

/** A round without slices is one part. `starts`: the first slots of the sections, ascending. */
export function* cutRound(
  number: number,
  pieces: readonly Buffer[],
  starts: readonly Slot[],
  { chunkBytes = CHUNK_BYTES, takesFiles = false, takesCatalog = true }: CutOptions = {},
): Generator<RoundPart> {
  const partBytes = PART_BYTES.value * (takesFiles ? FILES_PART_FACTOR : 1);
  let round = new Round(starts, takesCatalog);
  let parts = 1;
  for (const piece of pieces) {
    for (const record of recordsOf(piece)) {
      if (round.unpackedBytes >= partBytes) {
        parts += 1;
        yield { round: number - 1 / parts, ...round.finish(chunkBytes) };
        round = new Round(starts, takesCatalog);
      }
      if (Buffer.isBuffer(record)) round.addBatch(record);
      else if ('id' in record) round.addBase(record);
      else if (takesFiles) round.addSlice(record);
      else round.addKeysOf(record.storedSlice);
    }
  }
  yield { round: number, ...round.finish(chunkBytes) };
}

interface Part {
  readonly ranges: KeyRange[];
  readonly entries: { readonly key: ByteKey }[];
  readonly values: (Buffer | null)[];
}

class Round {
  /** About what the sections' slices take as write batches. */
  unpackedBytes = 0;
  /** By section. */
  readonly #records = new Map<number, Buffer[]>();
  readonly #withGap = new Set<number>();
  readonly #takesCatalog: boolean;
  /** By slot: the first slot of its section, and the first of the next. */
  readonly #first = new Uint16Array(SLOT_COUNT);
  readonly #end = new Uint16Array(SLOT_COUNT);

  constructor(starts: readonly Slot[], takesCatalog: boolean) {
    this.#takesCatalog = takesCatalog;
    for (const [at, first] of starts.entries()) {
      const end = starts[at + 1] ?? SLOT_COUNT;
      this.#first.fill(first, first, end);
      this.#end.fill(end, first, end);
    }
  }

  finish(chunkBytes: number): Omit<RoundPart, 'round'> {
    if (!this.#takesCatalog) this.#records.delete(CATALOG);
    const shares = [...this.#records].map(([section, records]) => ({
      section,
      lengths: packed(records, ({ length }) => length, chunkBytes).map((chunk) =>
        chunk.reduce((sum, { length }) => sum + length, 0),
      ),
      needsGap: this.#withGap.has(section),
    }));
    return { shares, data: Buffer.concat([...this.#records.values()].flat()) };
  }

  addBase(span: TabletSpan): void {
    const { id, slotFirst, slotLast } = span;
    const parts = id === METADATA_TABLET ? [{ section: CATALOG, from: 0, end: 0 }] : this.#over(slotFirst, slotLast);
    for (const { section, from, end } of parts) {
      this.#add(section, baseRecord({ id, slotFirst: from, slotLast: end - 1 }));
      this.#withGap.add(section);
    }
  }

  addSlice({ storedSlice: slice, record }: SliceRecord): void {
    const ranges = rangesOfSlice(slice);
    const unpackedBytes = unpackedBytesOf(slice);
    const slotFirst = Math.min(...ranges.map(({ lo }) => slotOf(lo)));
    const slotLast = Math.min(Math.max(...ranges.map(({ hi }) => slotOf(hi))), SLOT_COUNT - 1);
    for (const { section, from, end } of this.#over(slotFirst, slotLast)) {
      const part = narrowSlice(slice, rangesWithin(ranges, from, end - 1));
      if (part === null) continue;
      this.#add(section, part === slice ? record : sliceRecords([part]));
      this.unpackedBytes += unpackedBytes;
    }
  }

  addKeysOf(slice: Buffer): void {
    for (const batch of batchesOfSlice(slice)) {
      this.addBatch(batch);
      this.unpackedBytes += batch.length;
    }
  }

  addBatch(batch: Buffer): void {
    const only = this.#onlySection(batch);
    if (only !== undefined) {
      this.#add(only, batchRecords([batch]));
      return;
    }
    for (const [section, { ranges, entries, values }] of this.#partsOf(batch))
      this.#add(section, batchRecords([encodeWriteBatch(ranges, entries, values)]));
  }

  /** Of the usual log entry, which is passed on as it is. */
  #onlySection(batch: Buffer): number | undefined {
    let only: number | undefined;
    let isMixed = false;
    walkWriteBatch(batch, {
      range: () => {
        isMixed = true;
      },
      entry: (data, at) => {
        const section =
          data.readUInt32BE(at) === METADATA_SPACE_NUMBER ? CATALOG : this.#first[data.readUInt16BE(at + SPACE_BYTES)];
        only ??= section;
        isMixed ||= section !== only || section === CATALOG;
      },
    });
    return isMixed ? undefined : only;
  }

  #partsOf(batch: Buffer): Map<number, Part> {
    const parts = new Map<number, Part>();
    const partOf = (section: number): Part => {
      const part = parts.get(section) ?? { ranges: [], entries: [], values: [] };
      parts.set(section, part);
      return part;
    };
    const write = (key: ByteKey, value: Buffer | null = null): void => {
      const kind = key >= METADATA_SPACE ? kindOfKey(key) : undefined;
      if (kind === 'own') return;
      if (kind === 'schema') this.#withGap.add(CATALOG);
      const { entries, values } = partOf(kind === undefined ? (this.#first[slotOf(key)] as Slot) : CATALOG);
      entries.push({ key });
      values.push(value);
    };
    const range = (lo: ByteKey, hi: ByteKey): void => {
      // A primary's catalog deletes its records one by one.
      if (lo >= METADATA_SPACE) return;
      for (const { section, from, end } of this.#over(slotOf(lo), Math.min(slotOf(hi), SLOT_COUNT - 1))) {
        const [first, last] = [startOf(lo, from), startOf(lo, end)];
        const clipped = { lo: lo > first ? lo : first, hi: hi < last ? hi : last };
        if (clipped.lo < clipped.hi) partOf(section).ranges.push(clipped);
      }
    };
    decodeWriteBatch(batch, {
      range,
      put: (key, data, from, to) => write(key, data.subarray(from, to)),
      delete: write,
    });
    return parts;
  }

  /** These slots, section by section. */
  *#over(slotFirst: Slot, slotLast: Slot): Generator<{ section: Slot; from: Slot; end: Slot }> {
    for (let from = slotFirst; from <= slotLast; from = this.#end[from] as Slot)
      yield { section: this.#first[from] as Slot, from, end: Math.min(this.#end[from] as Slot, slotLast + 1) };
  }

  #add(section: number, record: Buffer): void {
    const records = this.#records.get(section) ?? [];
    records.push(record);
    this.#records.set(section, records);
  }
}

function unpackedBytesOf(slice: Buffer): number {
  const { layers, changes } = decodeSlice(slice);
  let sum = changes.length;
  for (const { blocks, stored } of layers.flat()) {
    let at = 0;
    for (const { bytes } of blocks) {
      sum += plainBytesOf(stored.subarray(at, at + bytes));
      at += bytes;
    }
  }
  return sum;
}

function slotOf(key: ByteKey): Slot {
  return (key.charCodeAt(SPACE_BYTES) << 8) | key.charCodeAt(SPACE_BYTES + 1);
}

/** The least key of a slot in the space of `key`. */
function startOf(key: ByteKey, slot: Slot): ByteKey {
  return key.slice(0, SPACE_BYTES) + String.fromCharCode(slot >>> 8, slot & 0xff);
}
