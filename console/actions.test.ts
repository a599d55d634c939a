import { expect, onTestFinished, test, vi } from 'vitest';
import type { NodeStatus } from '../src/admin/cluster-status.ts';
import { drain, removeNode } from './actions.ts';

const node = { id: 2, name: 'node-2' } as NodeStatus;

test('a drain that leaves leaders behind is no success', async () => {
  vi.stubGlobal('sessionStorage', { getItem: () => null });
  vi.stubGlobal('fetch', async () => Response.json({ node: 2, leads: 3 }));
  onTestFinished(() => void vi.unstubAllGlobals());
  await expect(drain(node).button?.run({})).rejects.toThrow('node-2 still leads 3 tablets');
});

test('a drain shows the warnings of its switchover', async () => {
  vi.stubGlobal('sessionStorage', { getItem: () => null });
  vi.stubGlobal('fetch', async () => Response.json({ node: 2, leads: 0, warnings: ['a slot is lost'] }));
  onTestFinished(() => void vi.unstubAllGlobals());
  expect(await drain(node).button?.run({})).toBe('node-2 is drained. Warning: a slot is lost.');
});

test('a node is removed by way of another', () => {
  expect(removeNode(node, 1).button).toBeDefined();
  expect(removeNode(node, 2).button).toBeUndefined();
});
