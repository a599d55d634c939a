/** What a section takes as files of its share of a round, and what it stages as chunks. Pure functions. */
import { type ByteKey, common, type KeyRange } from '../../storage/ordered-store.ts';
import { narrowSlice, rangesOfSlice } from '../../storage/slices/slice.ts';
import { batchesOfSlice } from '../../storage/slices/slice-batches.ts';
import { baseRecord, batchRecords, recordsOf } from '../backup/stream.ts';
import { isOwnKeyOfTablet, rangesWithin } from '../routing/key-spaces.ts';
import type { SlotSpan } from '../view.ts';

export interface BaseParts {
  /** They come before all chunks of the base. */
  readonly slices: readonly Buffer[];
  readonly chunks: readonly Buffer[];
  /** Whether later slices may still come before the chunks. */
  readonly isOpen: boolean;
}

/** Whether a base of the whole section begins in these chunks. */
export function beginsBase(chunks: readonly Buffer[], span: SlotSpan): boolean {
  return chunks.some((chunk) => [...recordsOf(chunk)].some((record) => 'id' in record && covers(record, span)));
}

/** What precedes the last base of the whole section is left out. `wasOpen`: before these chunks. Throws `DamagedError`. */
export function splitShare(share: readonly Buffer[], span: SlotSpan, wasOpen: boolean): BaseParts {
  let slices: Buffer[] = [];
  let chunks: Buffer[] = [];
  let isOpen = wasOpen;
  for (const chunk of share) {
    let batches: Buffer[] = [];
    const endChunk = (...more: Buffer[]): void => {
      chunks.push(...(batches.length > 0 ? [batchRecords(batches)] : []), ...more);
      batches = [];
    };
    for (const record of recordsOf(chunk)) {
      if (Buffer.isBuffer(record)) batches.push(record);
      else if ('storedSlice' in record && isOpen) slices.push(record.storedSlice);
      else if ('storedSlice' in record) endChunk(...chunksOfSlice(record.storedSlice));
      else if (covers(record, span)) [slices, chunks, batches, isOpen] = [[], [], [], true];
      else {
        // The base of a part of the section drops keys when its turn comes, and so its slices have to wait for theirs.
        endChunk(baseRecord(record));
        isOpen = false;
      }
    }
    endChunk();
  }
  return { slices, chunks, isOpen };
}

export function chunksOfSlice(slice: Buffer): Buffer[] {
  return batchesOfSlice(slice).map((batch) => batchRecords([batch]));
}

/**
 * The section's keys from `next` on, each once: after a merge a base may read keys again, and the log has what changed between the two
 * readings. So the ranges of the result ascend.
 */
export function newSlices(slices: readonly Buffer[], { slotFirst, slotLast }: SlotSpan, next: ByteKey): Buffer[] {
  const result: Buffer[] = [];
  let from = next;
  for (const slice of slices) {
    const ranges = rangesWithin(rangesOfSlice(slice), slotFirst, slotLast)
      .filter(({ lo }) => !isOwnKeyOfTablet(lo))
      .flatMap((range) => common(range, { lo: from, hi: range.hi }) ?? []);
    const part = narrowSlice(slice, ranges);
    if (part === null) continue;
    result.push(part);
    from = endOf(part);
  }
  return result;
}

export function endOf(slice: Buffer): ByteKey {
  return (rangesOfSlice(slice).at(-1) as KeyRange).hi;
}

function covers(base: SlotSpan, section: SlotSpan): boolean {
  return base.slotFirst <= section.slotFirst && section.slotLast <= base.slotLast;
}
