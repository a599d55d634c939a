import { expect, test } from 'vitest';
import { CopyRoom } from './copy-room.ts';
import type { GroupSize } from './group-sizes.ts';

const GB = 1024 ** 3;

function roomOf(copies: readonly number[] = [], size: GroupSize = GB) {
  const time = { now_ms: 0 };
  const bytes = new Map([1, 2].map((group) => [group, size]));
  const room = new CopyRoom({
    clock: { monotonic_ms: () => time.now_ms },
    measure: async () => ({ bytes, free: new Map([[4, 2 * GB]]) }),
    copiesTo: () => copies,
  });
  return { room, time };
}

test('a node has room only by an answer of its own that is not old', async () => {
  const { room, time } = roomOf();
  expect(room.has(1, 4, 'needed')).toBeNull();
  await room.answered();
  expect([room.has(1, 4, 'optional'), room.has(1, 5, 'needed')]).toEqual([true, null]);
  time.now_ms += 60_000;
  expect(room.has(1, 4, 'needed')).toBeNull();
});

test.each([
  ['measuring', null],
  ['untold', true],
] as const)('a size that is %s is no lack of room', async (size, whenNeeded) => {
  const { room } = roomOf([], size);
  room.has(1, 4, 'needed');
  await room.answered();
  expect([room.has(1, 4, 'optional'), room.has(1, 4, 'needed')]).toEqual([null, whenNeeded]);
});

test.each([[[2]], [[]]])('two groups do not count on the same room', async (copies) => {
  const { room } = roomOf(copies);
  room.has(1, 4, 'needed');
  await room.answered();
  if (copies.length === 0) room.claim(2, [4]);
  expect([room.has(1, 4, 'needed'), room.has(2, 4, 'needed')]).toEqual([false, true]);
});
