import { afterEach, expect, test, vi } from 'vitest';
import { AdminClient } from '../admin/admin-client.ts';
import type { ClusterStatus } from '../admin/cluster-status.ts';
import type { PlanReport } from '../admin/plan-report.ts';
import { FolkmootError } from '../base/errors.ts';
import { type CommandContext, ExitCode } from './command.ts';
import { removeCommand } from './remove.ts';

afterEach(() => void vi.restoreAllMocks());

function statusOf(ids: readonly number[]): ClusterStatus {
  const nodes = ids.map((id) => ({ id, name: `db-${id}`, host: `10.0.0.${id}`, ports: {} }));
  return { self: 1, nodes, tablets: [], underReplicated: 0 } as unknown as ClusterStatus;
}

const UNSETTLED: PlanReport = {
  tablets: [],
  postgres: [],
  metadata: { from: [2], to: [] },
  waits: [],
  risks: [],
  stopped: { tablets: 0, metadata: false, postgres: [] },
};

test.each<[string, () => Promise<PlanReport>, boolean]>([
  ['the leader of the metadata does not change its voters', async () => UNSETTLED, true],
  [
    'the planner does not answer',
    () => Promise.reject(new FolkmootError('TIMED_OUT', 'no answer', 'Ask again.')),
    false,
  ],
])('the removal of a node that is gone has succeeded, though %s', async (_what, plan, isWarned) => {
  vi.spyOn(AdminClient.prototype, 'status')
    .mockResolvedValueOnce(statusOf([1, 2, 3]))
    .mockResolvedValue(statusOf([1, 2]));
  vi.spyOn(AdminClient.prototype, 'removeNode').mockResolvedValue(undefined);
  vi.spyOn(AdminClient.prototype, 'plan').mockImplementation(plan);
  const warn = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  const options = { host: '127.0.0.1', 'admin-port': 1, 'timeout-ms': 100 };
  const context = { options, argument: 'db-3', print: () => undefined } as unknown as CommandContext;
  expect(await removeCommand.run(context)).toBe(ExitCode.ok);
  expect(String(warn.mock.calls).includes('Stop no node')).toBe(isWarned);
});
