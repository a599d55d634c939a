/**
 * Cuts the stream of a step into rounds, and each round into chunks for the standby's sections. Pure functions: a follower that takes a
 * step over cuts the same rounds, and each section takes a round once. So the limits of a round are part of cluster version 5.
 */
import { baseRecord, batchRecords, recordsOf, type TabletSpan } from '../../cluster/backup/stream.ts';
import { METADATA_SPACE, METADATA_TABLET } from '../../cluster/metadata/metadata.ts';
import { CATALOG } from '../../cluster/standby/chunk-queue.ts';
import { kindOfKey } from '../../cluster/standby/followed-metadata.ts';
import type { Share } from '../../cluster/standby/section-requests.ts';
import { SLOT_COUNT, type Slot } from '../../cluster/view.ts';
import type { ByteKey, KeyRange } from '../../storage/ordered-store.ts';
import { batchesOfSlice } from '../../storage/slices/slice-batches.ts';
import { decodeWriteBatch, encodeWriteBatch, walkWriteBatch } from '../../storage/write-batch.ts';
import type { ObjectRef } from '../repository/types.ts';

const ROUND = { bytes: 4 * 1_048_576, objects: 64 };
/** One transaction applies a chunk, and keeps the node's thread meanwhile. */
const CHUNK_BYTES = 256 * 1_024;
const SPACE_BYTES = 4;
const METADATA_SPACE_NUMBER = Buffer.from(METADATA_SPACE, 'latin1').readUInt32BE(0);

export function roundsOf(objects: readonly ObjectRef[]): ObjectRef[][] {
  return packed(objects, ({ bytes }) => Math.max(bytes, ROUND.bytes / ROUND.objects), ROUND.bytes);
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

/** `starts`: the first slots of the sections, ascending. */
export function cutRound(
  pieces: readonly Buffer[],
  starts: readonly Slot[],
  chunkBytes = CHUNK_BYTES,
): { shares: Share[]; data: Buffer } {
  const round = new Round(starts);
  for (const piece of pieces) {
    for (const record of recordsOf(piece)) {
      if (Buffer.isBuffer(record)) round.addBatch(record);
      else if ('slice' in record) for (const batch of batchesOfSlice(record.slice)) round.addBatch(batch);
      else round.addBase(record);
    }
  }
  const shares = [...round.records].map(([section, records]) => ({
    section,
    lengths: packed(records, ({ length }) => length, chunkBytes).map((chunk) =>
      chunk.reduce((sum, { length }) => sum + length, 0),
    ),
    needsGap: round.withGap.has(section),
  }));
  return { shares, data: Buffer.concat([...round.records.values()].flat()) };
}

interface Part {
  readonly ranges: KeyRange[];
  readonly entries: { readonly key: ByteKey }[];
  readonly values: (Buffer | null)[];
}

class Round {
  /** By section. */
  readonly records = new Map<number, Buffer[]>();
  readonly withGap = new Set<number>();
  /** By slot: the first slot of its section, and the first of the next. */
  readonly #first = new Uint16Array(SLOT_COUNT);
  readonly #end = new Uint16Array(SLOT_COUNT);

  constructor(starts: readonly Slot[]) {
    for (const [at, first] of starts.entries()) {
      const end = starts[at + 1] ?? SLOT_COUNT;
      this.#first.fill(first, first, end);
      this.#end.fill(end, first, end);
    }
  }

  addBase(span: TabletSpan): void {
    const { id, slotFirst, slotLast } = span;
    const parts = id === METADATA_TABLET ? [{ section: CATALOG, from: 0, end: 0 }] : this.#over(slotFirst, slotLast);
    for (const { section, from, end } of parts) {
      this.#add(section, baseRecord({ id, slotFirst: from, slotLast: end - 1 }));
      this.withGap.add(section);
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
      if (kind === 'schema') this.withGap.add(CATALOG);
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
    const records = this.records.get(section) ?? [];
    records.push(record);
    this.records.set(section, records);
  }
}

function slotOf(key: ByteKey): Slot {
  return (key.charCodeAt(SPACE_BYTES) << 8) | key.charCodeAt(SPACE_BYTES + 1);
}

/** The least key of a slot in the space of `key`. */
function startOf(key: ByteKey, slot: Slot): ByteKey {
  return key.slice(0, SPACE_BYTES) + String.fromCharCode(slot >>> 8, slot & 0xff);
}
