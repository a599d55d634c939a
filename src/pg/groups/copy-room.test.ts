import { expect, test } from 'vitest';
import { CopyRoom } from './copy-room.ts';

const GB = 1024 ** 3;

function roomOf(copies: readonly number[] = []) {
  const time = { now_ms: 0 };
  const bytes = new Map([1, 2].map((group) => [group, GB]));
  const room = new CopyRoom({
    clock: { monotonic_ms: () => time.now_ms },
    measure: async () => ({ bytes, free: new Map([[4, 2 * GB]]) }),
    copiesTo: () => copies,
  });
  return { room, time };
}

test('a node has room only by an answer of its own that is not old', async () => {
  const { room, time } = roomOf();
  expect(room.has(1, 4, 'needed')).toBe(false);
  await room.answered();
  expect([room.has(1, 4, 'optional'), room.has(1, 5, 'needed')]).toEqual([true, false]);
  time.now_ms += 60_000;
  expect(room.has(1, 4, 'needed')).toBe(false);
});

test.each([[[2]], [[]]])('two groups do not count on the same room', async (copies) => {
  const { room } = roomOf(copies);
  room.has(1, 4, 'needed');
  await room.answered();
  if (copies.length === 0) room.claim(2, [4]);
  expect([room.has(1, 4, 'needed'), room.has(2, 4, 'needed')]).toEqual([false, true]);
});
