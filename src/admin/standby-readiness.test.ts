import { expect, onTestFinished, test, vi } from 'vitest';
import type { ClusterStatus } from './cluster-status.ts';
import { standbyProblemsAtStart } from './standby-readiness.ts';

test('a node waits for its place in a group, but not for one that cannot take it', async () => {
  const now = vi.spyOn(performance, 'now').mockReturnValue(0);
  onTestFinished(() => now.mockRestore());
  const status = { self: 2, postgres: { availability: 'unavailable', servers: [] } } as unknown as ClusterStatus;
  const source = { status: () => status, groupsToJoin: () => [1] };
  expect(await standbyProblemsAtStart(source)).toEqual(['PostgreSQL on this node has not joined its group yet']);
  now.mockReturnValue(60_000);
  expect(await standbyProblemsAtStart(source)).toEqual([]);
});
