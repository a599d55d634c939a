/** Pieces of a backup's stream whose slices a real store has given. */
import { sliceRecords } from '../cluster/backup/stream.ts';
import { slotKey } from '../cluster/routing/key-spaces.ts';
import { STORE_SIZES } from '../storage/lsm/lsm-store.ts';
import { StoreRig } from '../storage/lsm/store-rig.test-support.ts';
import { type ByteKey, storeChange } from '../storage/ordered-store.ts';
import { Overlay } from '../storage/overlay/overlay.ts';
import { readSlice } from '../storage/slices/read-slice.ts';
import { sliceLimits } from '../storage/snapshot.ts';

export const VALUE_BYTES = 256 * 1_024;

/** Its keys are in slot 0, and each has `VALUE_BYTES` of zeros, which compress very well. */
export async function pieceOfZeros(keys: number): Promise<Buffer> {
  const { store } = await new StoreRig(STORE_SIZES).open();
  const value = Buffer.alloc(VALUE_BYTES);
  const keyOf = (at: number): ByteKey => slotKey(0, 0) + String(at).padStart(8, '0');
  await store.write(
    [],
    Array.from({ length: keys }, (_, at) => storeChange(keyOf(at), value)),
    [],
  );
  const slices: Buffer[] = [];
  for (let from: ByteKey | null = ''; from !== null;) {
    const { slice, next } = readSlice(
      new Overlay(store),
      [{ lo: slotKey(0, 0), hi: slotKey(0, 1) }],
      from,
      sliceLimits(),
    );
    slices.push(slice);
    from = next;
  }
  await store.close();
  return sliceRecords(slices);
}
