import { expect, test, vi } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { ManualClock } from '../../cluster/transport/world.test-support.ts';
import { type GroupRecord, groupKey } from './group-record.ts';
import { changeGroup } from './group-rules.ts';
import { PostgresGroup, type PostgresGroupOptions } from './postgres-group.ts';

test('who finds that the lease has ended is told at once, and the listeners only after that call', async () => {
  const formed = changeGroup(null, { type: 'form', voters: [{ node: 1, name: 'a' }] }, 0) as GroupRecord;
  const records = new Map([[groupKey(1), { ...formed, phase: 'serving', hasServed: true }]]);
  const view = { self: 2, nodes: [{ id: 1, alive: true, ports: { postgres: 1 } }] };
  const catalog = { section: () => ({ records }), watch: vi.fn() };
  const cluster = { view: () => view, catalog, serveTunnel: vi.fn(), onLeadingMetadata: vi.fn() };
  const options = {
    id: 1,
    cluster,
    clock: new ManualClock(),
    logger: silentLogger,
    supportFor: () => 1,
    hasClients: () => false,
    epochOf: () => 1,
  };
  const group = new PostgresGroup(options as unknown as PostgresGroupOptions);
  await group.start(null, false);
  expect(group.view().availability).toBe('serving');
  const listener = vi.fn();
  group.watch(listener);
  // A node without a server has no lease.
  view.self = 1;
  expect(group.view().availability).toBe('failing-over');
  expect(listener).not.toHaveBeenCalled();
  await Promise.resolve();
  expect(listener).toHaveBeenCalledOnce();
});
