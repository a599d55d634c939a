import { expect, test, vi } from 'vitest';
import type { GroupRecord } from '../group-record.ts';
import { StandbySteps } from './standby-steps.ts';

/** A standby of which every start ends with these words. */
function failingWith(words: string) {
  let now_ms = 0;
  const failure = new Error(`PostgreSQL ended with exit code 1: ${words}`);
  const options = {
    server: { startStandby: () => Promise.reject(failure) },
    self: () => 2,
    clock: { monotonic_ms: () => now_ms },
  };
  const settings = { noteStandbyStart: () => undefined, leaveOutBad: vi.fn() };
  const steps = new StandbySteps(...([options, settings] as unknown as ConstructorParameters<typeof StandbySteps>));
  const record = { epoch: 1, primary: 1, voters: [] } as unknown as GroupRecord;
  const failuresAt = async (at_ms: number): Promise<number> => {
    now_ms = at_ms;
    await expect(steps.start('n2', record)).rejects.toBe(failure);
    return steps.view(record).failures;
  };
  return { failuresAt, settings };
}

test('starts that fail by an error of the disk count towards a new copy only when that has lasted', async () => {
  const { failuresAt } = failingWith('PANIC: could not read file: Input/output error');
  expect([await failuresAt(0), await failuresAt(5_000), await failuresAt(60_000)]).toEqual([0, 0, 1]);
});

test('a setting that asks for more memory than the machine has is left out at once', async () => {
  const { failuresAt, settings } = failingWith('FATAL: could not map anonymous shared memory: Cannot allocate memory');
  await failuresAt(0);
  expect(settings.leaveOutBad).toHaveBeenCalledOnce();
});
