import { expect, onTestFinished, test, vi } from 'vitest';
import { useLoaded } from './hooks.ts';

// One rendering, without a browser.
vi.mock('preact/hooks', () => ({
  useState: (initial: unknown) => [initial, () => undefined],
  useRef: (current: unknown) => ({ current }),
  useEffect: (effect: () => void) => effect(),
}));

test('a failed request is repeated within seconds, however long the interval', async () => {
  vi.useFakeTimers();
  vi.stubGlobal('document', { hidden: false });
  onTestFinished(() => void vi.useRealTimers().unstubAllGlobals());
  const load = vi.fn().mockRejectedValueOnce(new Error('no answer')).mockResolvedValue(1);
  useLoaded('history', load, 3_600_000);
  await vi.advanceTimersByTimeAsync(3_000);
  expect(load).toHaveBeenCalledTimes(2);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(load).toHaveBeenCalledTimes(2);
});
