import { expect, test } from 'vitest';
import type { KeyRange } from '../../storage/ordered-store.ts';
import { encodeSlice, rangesOfSlice } from '../../storage/slices/slice.ts';
import { encodeWriteBatch } from '../../storage/write-batch.ts';
import { baseRecord, batchRecords, sliceRecords } from '../backup/stream.ts';
import { RESTORE_SPACE, slotKey } from '../routing/key-spaces.ts';
import { newSlices, splitShare } from './base-parts.ts';

const SECTION = { id: 2, slotFirst: 10, slotLast: 19 };
const rangeOf = (first: number, end: number, space = 0): KeyRange => ({
  lo: slotKey(space, first),
  hi: slotKey(space, end),
});
const putOf = (slot: number) => encodeWriteBatch([], [{ key: slotKey(0, slot) }], [Buffer.of(1)]);
const sliceOf = (slot: number, ...ranges: KeyRange[]) => encodeSlice({ ranges, layers: [], changes: putOf(slot) });

test('only what follows the last base of a section counts', () => {
  const [old, fresh] = [sliceOf(10, rangeOf(10, 20)), sliceOf(11, rangeOf(10, 20))];
  const share = [sliceRecords([old]), batchRecords([putOf(12)]), baseRecord(SECTION), batchRecords([putOf(13)])];
  expect(splitShare([Buffer.concat(share), sliceRecords([fresh])], SECTION, true)).toEqual({
    slices: [fresh],
    chunks: [batchRecords([putOf(13)])],
    isOpen: true,
  });
});

test('the slices after the base of a part of the section wait for the deletion that it begins with', () => {
  const [before, after] = [sliceOf(10, rangeOf(10, 15)), sliceOf(16, rangeOf(15, 20))];
  const base = baseRecord({ ...SECTION, slotFirst: 15 });
  expect(splitShare([Buffer.concat([sliceRecords([before]), base, sliceRecords([after])])], SECTION, true)).toEqual({
    slices: [before],
    chunks: [base, batchRecords([putOf(16)])],
    isOpen: false,
  });
});

test("keys that were read twice, those of other sections and the tablet's own are left out", () => {
  const slices = [
    sliceOf(10, rangeOf(0, 15)),
    sliceOf(10, rangeOf(0, 14)),
    sliceOf(10, rangeOf(13, 30), rangeOf(0, 30, RESTORE_SPACE), rangeOf(0, 30, 256)),
  ];
  expect(newSlices(slices, SECTION, slotKey(0, 12)).map(rangesOfSlice)).toEqual([
    [rangeOf(12, 15)],
    [rangeOf(15, 20), rangeOf(10, 20, 256)],
  ]);
});
