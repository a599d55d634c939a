import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { baseRecord, batchRecords, writeBatchesOf } from '../../cluster/backup/stream.ts';
import { slotKey } from '../../cluster/routing/key-spaces.ts';
import { cutInto } from '../../cluster/standby/chunks.ts';
import { SLOT_COUNT } from '../../cluster/view.ts';
import { decodeWriteBatch, encodeWriteBatch } from '../../storage/write-batch.ts';
import { pieceOfZeros, VALUE_BYTES } from '../slices.test-support.ts';
import { cutRound, type RoundPart } from './rounds.ts';

const slot = fc.constantFrom(0, 1, 2, 255, 256, SLOT_COUNT - 1);
const key = fc.tuple(slot, fc.constantFrom('', 'a', 'b')).map(([at, rest]) => slotKey(0, at) + rest);
const range = fc
  .uniqueArray(fc.oneof(key, fc.constant(slotKey(0, SLOT_COUNT))), { minLength: 2, maxLength: 2 })
  .map((ends) => ends.sort());
const batch = fc
  .tuple(fc.array(range, { maxLength: 1 }), fc.array(fc.tuple(key, fc.option(fc.nat(9))), { maxLength: 5 }))
  .map(([ranges, writes]) =>
    batchRecords([
      encodeWriteBatch(
        ranges.map(([lo = '', hi = '']) => ({ lo, hi })),
        writes.map(([key]) => ({ key })),
        writes.map(([, value]) => (value === null ? null : Buffer.of(value))),
      ),
    ]),
  );
const base = fc
  .tuple(slot, slot)
  .map(([a, b]) => baseRecord({ id: 2, slotFirst: Math.min(a, b), slotLast: Math.max(a, b) }));

function applied(pieces: readonly Buffer[]): Map<string, number | undefined> {
  const state = new Map<string, number | undefined>();
  for (const each of pieces.flatMap((piece) => [...writeBatchesOf(piece, { firstKey: () => undefined })])) {
    decodeWriteBatch(each, {
      range(lo, hi) {
        for (const key of state.keys()) if (lo <= key && key < hi) state.delete(key);
      },
      put: (key, data, from) => state.set(key, data[from]),
      delete: (key) => state.delete(key),
    });
  }
  return state;
}

test('the chunks of the sections give the state of the stream, in whichever order the sections take them', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.oneof(batch, batch, base), { maxLength: 20 }),
      fc.array(slot),
      fc.integer({ min: 1, max: 100 }),
      (pieces, cuts, bytes) => {
        const [{ shares, data }] = [
          ...cutRound(
            1,
            pieces,
            [...new Set([0, ...cuts])].sort((a, b) => a - b),
            { chunkBytes: bytes },
          ),
        ] as [RoundPart];
        const chunks = cutInto(
          data,
          shares.flatMap(({ lengths }) => lengths),
        );
        const bySection = shares.map(({ lengths }) => chunks.splice(0, lengths.length));
        expect(applied(bySection.flat())).toEqual(applied(pieces));
        expect(applied(bySection.reverse().flat())).toEqual(applied(pieces));
      },
    ),
  );
});

test.each([
  { takesFiles: false, keys: 160, bytesMax: 20e6 },
  { takesFiles: true, keys: 640, bytesMax: 150e6 },
])('slices that unpack to much come in parts, also as files: $takesFiles', async ({ takesFiles, keys, bytesMax }) => {
  const piece = await pieceOfZeros(keys);
  expect(piece.length).toBeLessThan(1e6);
  const parts = Array.from(cutRound(7, [piece], [0], { takesFiles }), ({ round, data }) => ({
    round,
    keys: [...applied([data]).keys()],
  }));
  for (const [at, part] of parts.entries()) {
    expect(part.keys.length * VALUE_BYTES).toBeLessThan(bytesMax);
    expect(part.round).toBeGreaterThan(parts[at - 1]?.round ?? 6);
  }
  expect(parts.at(-1)?.round).toBe(7);
  expect(new Set(parts.flatMap((part) => part.keys)).size).toBe(keys);
});
