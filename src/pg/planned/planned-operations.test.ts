import { expect, test } from 'vitest';
import type { Clock } from '../../base/clock.ts';
import type { Rpc } from '../../cluster/transport/rpc.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { PlannedOperations } from './planned-operations.ts';

test('a failover during the look for obstacles is not followed by a switchover', async () => {
  const group = {
    record: { phase: 'serving', epoch: 1, primary: 1, voters: [], learners: [] },
    connect: () => {
      throw new Error('the primary is down');
    },
    operations: { plannedSwitchover: async () => 3 },
  };
  const rpc = { call: async () => null } as unknown as Rpc;
  const planned = new PlannedOperations(group as unknown as PostgresGroup, rpc, {} as Clock);
  expect(await planned.switchover(0, 20_000)).toBe(3);
  const overtaken = planned.switchover(0, 20_000);
  group.record = { ...group.record, epoch: 2, primary: 2 };
  await expect(overtaken).rejects.toThrow('has changed');
});
