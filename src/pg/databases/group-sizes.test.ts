import { expect, test } from 'vitest';
import { GroupSizes } from './group-sizes.ts';

/** Nobody's patience lasts, and measures end when the test says so. */
function slowSizes() {
  const time = { now_ms: 0 };
  const asked: { resolve: (bytes: number) => void; reject: (error: Error) => void }[] = [];
  const after = (_delay_ms: number, callback: () => void) => {
    const immediate = setImmediate(callback);
    return { cancel: () => clearImmediate(immediate) };
  };
  const measure = () => new Promise<number>((resolve, reject) => asked.push({ resolve, reject }));
  return { sizes: new GroupSizes({ monotonic_ms: () => time.now_ms, after }, measure), asked, time };
}

test('a slow measure is waited for, is repeated rarely, and stands in for the next one unless it is old', async () => {
  const { sizes, asked, time } = slowSizes();
  expect([await sizes.of(1, 1), await sizes.of(1, 1)]).toEqual(['measuring', 'measuring']);
  time.now_ms += 60_000;
  asked[0]?.resolve(500);
  await expect.poll(() => sizes.of(1, 1)).toBe(500);
  expect(asked).toHaveLength(1);
  time.now_ms += 600_000;
  expect([await sizes.of(1, 1), asked.length]).toEqual([500, 2]);
  time.now_ms += 86_400_000;
  expect(await sizes.of(1, 1)).toBe('measuring');
});

test('a primary that hangs does not hold up the next, and one that fails is not waited for again', async () => {
  const { sizes, asked } = slowSizes();
  await sizes.of(1, 1);
  await sizes.of(1, 2);
  asked[1]?.reject(new Error('refused'));
  await expect.poll(() => sizes.of(1, 2)).toBe('untold');
});
