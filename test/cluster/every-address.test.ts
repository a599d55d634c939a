import { afterAll, beforeAll, expect, test } from 'vitest';
import type { NodeAddress } from '../../src/node/launch/addresses.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { addressWithOwnPorts } from '../support/ports.ts';
import { StartedNodes } from '../support/started-nodes.ts';

let nodes: StartedNodes;

beforeAll(async () => {
  nodes = await StartedNodes.make('--postgres=off', '--tablets=2');
});

afterAll(() => nodes?.close());

test('nodes that listen at all addresses find each other at the announced ones', { timeout: DEADLINE_MS }, async () => {
  // Ports of their own, since they share the machine.
  const members = [await addressWithOwnPorts(), await addressWithOwnPorts()];
  const started = members.map((address, node) =>
    nodes.start(node, { host: '0.0.0.0', ports: address.ports }, members, `--announce=${address.host}`),
  );
  await Promise.all(started.map((command) => command.ready(DEADLINE_MS)));
  const [{ host, ports }] = members as [NodeAddress, NodeAddress];
  const client = connectRedis({ host, port: ports.redis });
  const text = String(await client.send('CLUSTER', 'NODES'));
  for (const member of members) expect(text).toContain(` ${member.host}:${member.ports.redis}@${member.ports.peer} `);
  expect(text).not.toContain('fail');
  client.close();
});
