import { expect, test } from 'vitest';
import { retry } from './retry.ts';

function failing(times: number): () => Promise<number> {
  let attempts = 0;
  return async () => {
    attempts += 1;
    if (attempts <= times) throw new Error(`attempt ${attempts}`);
    return attempts;
  };
}

test('work is tried once more for each pause, and then fails with its last error', async () => {
  expect(await retry([0, 0], failing(2), () => undefined)).toBe(3);
  const seen: boolean[] = [];
  await expect(retry([0, 0], failing(3), (_error, isLast) => seen.push(isLast))).rejects.toThrow('attempt 3');
  expect(seen).toEqual([false, false, true]);
});

test('an error that the caller throws ends the attempts', async () => {
  const giveUp = (cause: unknown): never => {
    throw new Error(`lasting: ${cause}`);
  };
  await expect(retry([0], failing(1), giveUp)).rejects.toThrow('lasting: Error: attempt 1');
});
