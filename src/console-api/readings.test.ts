import { afterEach, expect, test, vi } from 'vitest';
import type { ConsoleNode } from './console-node.ts';
import { combine, takeReading } from './readings.ts';

afterEach(() => vi.restoreAllMocks());

test('a process without a file descriptor to spare is read all the same: a timer that throws would end the node', () => {
  vi.spyOn(process.memoryUsage, 'rss').mockImplementation(() => {
    throw new Error('EMFILE: too many open files, uv_resident_set_memory');
  });
  const node = { doors: [], disk: () => null } as unknown as ConsoleNode;
  expect(takeReading(node).memory_bytes).toBeGreaterThan(1_000_000);
});

test('a counter that was reset gives no negative rate', () => {
  const counts = (requests: number) => [
    { door: 'redis' as const, requests, rejected: 0, failed: 0, durations: [], topExcess_us: undefined },
  ];
  expect(combine(counts(3), counts(900), -1)).toEqual(counts(0));
});
