import { afterEach, expect, test, vi } from 'vitest';
import { Writers } from './writers.ts';

afterEach(() => vi.restoreAllMocks());

/** Each write is asked for 50 s after the last has ended, and takes its time. */
async function longestGap(writes: { takes_ms: number; isDone: boolean }[]): Promise<number> {
  let now_ms = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => now_ms);
  const write = async (): Promise<boolean> => {
    const { takes_ms = 0, isDone = true } = writes.shift() ?? {};
    now_ms += takes_ms;
    if (writes.length === 0) void writers.stop();
    return isDone;
  };
  const tabletOf = (): number => {
    now_ms += 50_000;
    return 0;
  };
  const writers = new Writers([{ write, close: () => undefined }], tabletOf);
  writers.start('k', 1);
  while (writes.length > 0) await new Promise(setImmediate);
  await writers.stop();
  return writers.log.longestGap_ms;
}

test('the time in which nobody writes to a tablet is no gap', async () => {
  expect(await longestGap([3, 7, 5].map((takes_ms) => ({ takes_ms, isDone: true })))).toBe(7);
});

test('a gap lasts from a write that is not acknowledged to the next that is', async () => {
  expect(await longestGap([true, false, true].map((isDone) => ({ takes_ms: 1, isDone })))).toBe(50_002);
});

test('a gap that has not ended grows until the writers stop', async () => {
  let now_ms = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => now_ms);
  let giveUp = (_isDone: boolean): void => undefined;
  const write = () =>
    new Promise<boolean>((resolve) => {
      giveUp = resolve;
    });
  const writers = new Writers([{ write, close: () => giveUp(false) }], () => 0);
  writers.start('k', 1);
  now_ms = 4_000;
  expect(writers.longestGapSoFar_ms).toBe(4_000);
  await writers.abandon();
  now_ms = 9_000;
  expect(writers.longestGapSoFar_ms).toBe(4_000);
});
