import { expect, test } from 'vitest';
import { ManualClock } from '../../../cluster/transport/world.test-support.ts';
import type { ClusterView, NodeView, Router } from '../../../cluster/view.ts';
import type { Connection } from './connection.ts';
import { NodeEvents } from './node-events.ts';
import { ResolvedNodes } from './resolved-nodes.ts';

test('nodes of IPv4 and IPv6 are told of; one that only has a name cannot be', () => {
  let nodes: NodeView[] = [];
  let version = 1;
  const router = { view: () => ({ version, nodes, tablets: [] }) as unknown as ClusterView } as Router;
  const told: string[] = [];
  const connection = {
    isRegistered: () => true,
    sendNodeChange: (_event: string, change: string, address: Buffer, port: number) =>
      told.push(`${change} ${address.toString('hex')} ${port}`),
  } as unknown as Connection;
  const events = new NodeEvents(router, () => [connection]);
  events.look();
  nodes = ['10.0.0.1', '2001:db8::2', 'node-3.example'].map(
    (host, index) => ({ id: index + 1, host, alive: true, ports: { cql: 9_042 } }) as NodeView,
  );
  version += 1;
  events.look();
  const hosts = ['0a000001', '20010db8000000000000000000000002'];
  expect(told).toEqual(hosts.flatMap((host) => [`NEW_NODE ${host} 9042`, `UP ${host} 9042`]));
});

test('a node with a name is told of by its address, and again when that changes', async () => {
  const nodes = [{ id: 1, host: 'db-1', alive: true, ports: { cql: 9_042 } }];
  const view = { version: 1, nodes, tablets: [] };
  let address: string | null = null;
  const resolved = new ResolvedNodes({ view: () => view as unknown as ClusterView }, new ManualClock(), () =>
    Promise.resolve(address),
  );
  const told: string[] = [];
  const sendNodeChange = (_event: string, change: string, bytes: Buffer) => told.push(`${change} ${bytes.join('.')}`);
  const events = new NodeEvents(resolved, () => [
    { isRegistered: () => true, sendNodeChange } as unknown as Connection,
  ]);
  for (address of [null, '10.0.0.1', null, '10.0.0.9']) {
    view.version += 1;
    events.look();
    await Promise.resolve();
    events.look();
  }
  expect(told).toEqual(['NEW_NODE 10.0.0.1', 'REMOVED_NODE 10.0.0.1', 'NEW_NODE 10.0.0.9']);
});
