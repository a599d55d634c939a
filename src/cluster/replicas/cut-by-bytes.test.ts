import { expect, test } from 'vitest';
import { MemoryStore } from '../../storage/memory-store.test-support.ts';
import { slotKey, TABLE_SPACE_FIRST } from '../routing/key-spaces.ts';
import { cutByBytes } from './cut-by-bytes.ts';

const TABLET = { slotFirst: 100, slotLast: 199 };
const ROWS = TABLE_SPACE_FIRST;
const INDEX = TABLE_SPACE_FIRST + 1;

/** 100 bytes in each slot of the tablet, and these. */
function storeWith(...large: (readonly [space: number, slot: number, bytes: number])[]): MemoryStore {
  const store = new MemoryStore();
  for (let slot = 100; slot <= 199; slot += 1) store.entries.set(slotKey(0, slot), Buffer.alloc(94));
  for (const [space, slot, bytes] of large) store.entries.set(`${slotKey(space, slot)}large`, Buffer.alloc(bytes));
  return store;
}

test('each half gets half of the bytes', async () => {
  expect(await cutByBytes(TABLET, storeWith())).toBe(150);
  expect(await cutByBytes(TABLET, storeWith([0, 110, 3_000], [ROWS, 120, 3_000]))).toBe(121);
  expect(await cutByBytes(TABLET, new MemoryStore())).toBeNull();
});

test.each([
  [0, 100],
  [0, 101],
  [5, 137],
  [ROWS, 137],
  [ROWS, 199],
])('a large slot is alone after two splits at most: space %i, slot %i', async (space, slot) => {
  const store = storeWith([space, slot, 20_000]);
  let tablet = TABLET;
  for (let splits = 0; splits < 2 && tablet.slotFirst < tablet.slotLast; splits += 1) {
    const at = (await cutByBytes(tablet, store)) as number;
    tablet = slot < at ? { ...tablet, slotLast: at - 1 } : { ...tablet, slotFirst: at };
  }
  expect(tablet).toEqual({ slotFirst: slot, slotLast: slot });
});

test('the indexes under the first slots of sections do not draw the cut there', async () => {
  const store = storeWith([INDEX, 100, 50_000], [INDEX, 190, 90_000]);
  expect(await cutByBytes({ ...TABLET, sections: [190] }, store)).toBe(150);
});

test('a boundary of sections is preferred, unless there is a large slot to cut out', async () => {
  const tablet = { ...TABLET, sections: [110, 160] };
  expect(await cutByBytes(tablet, storeWith())).toBe(160);
  expect(await cutByBytes(tablet, storeWith([0, 170, 11_000]))).toBe(171);
});
