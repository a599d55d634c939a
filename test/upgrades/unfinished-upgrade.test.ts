/** A dead member has kept a cluster at version 2, below the floor, although its other nodes were upgraded to 0.4. */
import { expect, onTestFinished, test } from 'vitest';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { adminOf } from '../support/asking.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { StartedNodes } from '../support/started-nodes.ts';

const POLL = { timeout: DEADLINE_MS, interval: 100 };

test.skipIf(!hasRelease)(`a node of this build waits beside it, until the version rises${needsRelease}`, async () => {
  const nodes = await StartedNodes.make('--postgres=off', '--tablets=2', '--replication-factor=5');
  onTestFinished(() => nodes.close());
  const members = (await freeAddresses(5, 0)).slice(0, 5) as [NodeAddress, ...NodeAddress[]];
  const start = (node: number) => nodes.start(node, members[node] as NodeAddress, members);
  const count = async ({ host, ports }: NodeAddress): Promise<string> => {
    const client = connectRedis({ host, port: ports.redisSingle }, DEADLINE_MS);
    return String(await client.send('SCARD', 'cities').finally(() => client.close()));
  };
  nodes.script = await buildRelease('0.2');
  await nodes.startAll(members, DEADLINE_MS);
  const client = connectRedis({ host: members[0].host, port: members[0].ports.redisSingle }, DEADLINE_MS);
  expect(String(await client.send('SADD', 'cities', 'Oulu'))).toBe('1');
  client.close();
  await nodes.kill(0, 1, 2, 3, 4);
  nodes.script = await buildRelease('0.4');
  await Promise.all([0, 1, 2].map((node) => start(node).ready(DEADLINE_MS)));

  nodes.script = undefined;
  const early = start(3);
  await early.printed(/serves once the upgrade to 0\.3 is finished.*node-5/);
  expect(early.stdout).not.toMatch(/^ready /m);
  expect(await adminOf(members[0]).status()).toMatchObject({ clusterVersion: 2 });
  await expect.poll(() => count(members[0]), POLL).toBe('1');

  await Promise.all([start(4).ready(DEADLINE_MS), early.ready(DEADLINE_MS)]);
  await expect.poll(() => adminOf(members[3] as NodeAddress).status(), POLL).toMatchObject({ clusterVersion: 4 });
  expect(await count(members[3] as NodeAddress)).toBe('1');
});
