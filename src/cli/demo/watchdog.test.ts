import { expect, onTestFinished, test, vi } from 'vitest';
import { Watchdog } from './watchdog.ts';

test('work may take long while it makes progress, and fails when it stands still', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const watchdog = new Watchdog(2_000);
  const failed = vi.fn();
  watchdog.watch(new Promise(() => undefined)).catch(failed);
  for (let step = 0; step < 5; step += 1) {
    await vi.advanceTimersByTimeAsync(1_500);
    watchdog.progressed();
  }
  expect(failed).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(failed.mock.calls).toMatchObject([[{ message: expect.stringContaining('within 2 s') }]]);
});
