/** A cluster of release 0.1 is upgraded node by node. */
import { cp, mkdtemp, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { RespError } from '../../src/clients/redis/resp-connection.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { StartedNodes } from '../support/started-nodes.ts';

const WAIT_MS = 120_000;
const POLL = { timeout: WAIT_MS, interval: 100 };

test.skipIf(!hasRelease)(
  `new features wait for the last node, and then old software stays out${needsRelease}`,
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 'folkmoot-upgrade-'));
    const nodes = await StartedNodes.make('--postgres=off', '--tablets=2');
    onTestFinished(async () => {
      await nodes.close();
      await rm(folder, { recursive: true, force: true });
    });
    const release = await buildRelease('0.1');
    const addresses = await freeAddresses(4);
    const members = addresses.slice(0, 3);
    const start = (node: number, script?: string) => {
      nodes.script = script;
      return nodes.start(node, addresses[node] as NodeAddress, members);
    };
    const { host, ports } = addresses[0] as NodeAddress;
    const status = () => new AdminClient({ host, port: ports.admin }, WAIT_MS).status();
    const redis = async (...command: [string, ...string[]]): Promise<string> => {
      const client = connectRedis({ host, port: ports.redisSingle }, WAIT_MS);
      const reply = await client.send(...command).catch(String);
      client.close();
      return reply instanceof RespError ? reply.text : String(reply);
    };

    await Promise.all(members.map((_, node) => start(node, release).ready(WAIT_MS)));
    await expect.poll(() => redis('SET', 'city', 'Oulu'), POLL).toBe('OK');
    for (const node of [1, 0]) {
      await nodes.stop(node);
      await start(node).ready(WAIT_MS);
    }
    await expect.poll(status, POLL).toMatchObject({ clusterVersion: 1, upgradeWaitsFor: ['node-3'] });
    expect(await (await fetch(`http://${host}:${ports.admin}/api/doctor`)).text()).toContain('mixed-versions');
    expect(await redis('SELECT', '1')).toMatch(/until all nodes run Folkmoot 0\.2 .*node-3/);

    await nodes.stop(2);
    await cp(nodes.dataOf(2), join(folder, 'before'), { recursive: true });
    expect(await status()).toMatchObject({ clusterVersion: 1 });
    await start(2).ready(WAIT_MS);
    await expect.poll(() => redis('SELECT', '1'), POLL).toBe('OK');
    await expect.poll(() => redis('GET', 'city'), POLL).toBe('Oulu');

    const refusal = /this cluster needs Folkmoot 0\.5/;
    await start(3, release).printed(refusal, WAIT_MS);
    // As if it had been rolled back just before it heard of the new version.
    await nodes.stop(2);
    await rm(nodes.dataOf(2), { recursive: true });
    await rename(join(folder, 'before'), nodes.dataOf(2));
    await start(2, release).printed(refusal, WAIT_MS);
    await nodes.stop(0);
    expect((await start(0, release).ended).stderr).toContain('not the identity of a node of this version');
  },
  5 * WAIT_MS,
);
