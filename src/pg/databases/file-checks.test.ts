import { expect, test, vi } from 'vitest';
import { FileChecks } from './file-checks.ts';

test('a node has or lacks the files only by a check that has succeeded and is not old', async () => {
  const time = { now_ms: 0 };
  const check = vi.fn(async (_group: number, node: number) => (node === 6 ? Promise.reject(new Error()) : node === 4));
  const checks = new FileChecks({ monotonic_ms: () => time.now_ms }, check);
  const look = () => [4, 5, 6].map((node) => checks.has(1, node));
  expect([...look(), ...look()]).toEqual(Array(6).fill(null));
  await checks.answered();
  expect([look(), check.mock.calls.length]).toEqual([[true, false, null], 3]);
  time.now_ms += 60_000;
  expect(look()).toEqual([null, null, null]);
});
