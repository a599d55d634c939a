/** A cluster that has a shared secret changes over to certificates, one node at a time. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { folkmoot, killCommands, portFlags, RunningCommand } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const POLL = { timeout: DEADLINE_MS, interval: 100 };
const SECRET = { FOLKMOOT_PEER_SECRET: 'a secret that only the nodes of this test know' };

afterEach(killCommands);

test('each node can talk to all others at every step', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'folkmoot-tls-on-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const addresses = await freeAddresses(3);
  await folkmoot('cert', `--dir=${folder}/certs`, `--hosts=${addresses.map(({ host }) => host).join()}`);
  const members = addresses
    .slice(0, 2)
    .map(({ host, ports }) => `${host}:${ports.peer}`)
    .join();
  const start = ({ host, ports }: NodeAddress, ...flags: string[]): RunningCommand =>
    new RunningCommand(
      [
        'start',
        `--data=${folder}/${host}`,
        `--listen=${host}`,
        `--join=${members}`,
        '--auto-init',
        '--tablets=3',
        ...portFlags(ports),
        ...flags,
      ],
      SECRET,
    );
  const nodes = [];
  // The third node comes when the others ask for the secret already.
  for (const some of [addresses.slice(0, 2), addresses.slice(2)]) {
    nodes.push(...some.map((address) => start(address)));
    for (const node of nodes) await node.printed(/every node knows the cluster's secret/);
  }
  const isWhole = async ({ host, ports }: NodeAddress) =>
    (await fetch(`http://${host}:${ports.admin}/readyz/cluster`)).text();
  let writes = 0;
  for (const step of ['accept', 'use', 'require']) {
    for (const [at, address] of addresses.entries()) {
      nodes[at]?.signal('SIGTERM');
      expect((await nodes[at]?.ended)?.code).toBe(0);
      nodes[at] = start(
        address,
        `--tls-dir=${folder}/certs/${address.host}`,
        '--client-tls=optional',
        `--peer-tls=${step}`,
      );
      await nodes[at].ready();
      for (const each of addresses) {
        await expect.poll(() => isWhole(each), POLL).toContain('"ok":true');
        const client = connectRedis({ host: each.host, port: each.ports.redisSingle }, POLL.timeout);
        expect(await client.send('INCR', 'writes').finally(() => client.close())).toBe(++writes);
      }
    }
  }
  for (const node of nodes) node.signal('SIGTERM');
  await Promise.all(nodes.map(({ ended }) => ended));
});
