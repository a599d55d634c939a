/** Machines with several processes behind one public address. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import { ownPortsOf } from '../../src/base/process-ports.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import type { RunningCommand } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { StartedNodes } from '../support/started-nodes.ts';

let nodes: StartedNodes;
let machines: [NodeAddress, NodeAddress];
let publicHost: string;
let commands: RunningCommand[];

beforeAll(async () => {
  const [first, second, outside] = (await freeAddresses(3)) as [NodeAddress, NodeAddress, NodeAddress];
  machines = [first, second];
  publicHost = outside.host;
  nodes = await StartedNodes.make('--tablets=4', '--postgres=off', '--processes=2', `--announce=${publicHost}`);
  commands = machines.map((own, at) => nodes.start(at, own, machines, `--announce-redis-port=${7_001 + at}`));
  await Promise.all(commands.map((command) => command.ready()));
}, DEADLINE_MS);

afterAll(() => nodes?.close());

test('each process is announced at a Redis port of its own', async () => {
  const [{ host, ports }] = machines;
  const client = connectRedis({ host, port: ports.redis });
  const distance = ownPortsOf(ports.peer, 2).redis - ports.redis;
  const expected = [7_001, 7_002, 7_001 + distance, 7_002 + distance].map((port) => `${publicHost}:${port}`);
  const admin = new AdminClient({ host, port: ports.admin }, DEADLINE_MS);
  const announced = async () => (await admin.status()).nodes.map((node) => `${node.host}:${node.ports.redis}`);
  await expect.poll(async () => (await announced()).length).toBe(4);
  expect((await announced()).sort()).toEqual(expected.sort());
  const told = String(await client.send('CLUSTER', 'NODES')).match(/\S+(?=@)/g);
  client.close();
  expect(expected).toEqual(expect.arrayContaining(told ?? ['none']));
});

test('the ready line names the ports at which the node listens, and none that is closed', () => {
  const [{ host, ports }] = machines;
  expect(commands[0]?.stdout).toContain(` redis=${host}:${ports.redis} `);
  expect(commands[0]?.stdout).not.toContain('postgres=');
});

test('doctor names the machines whose other ports are announced at one address, and not their processes', async () => {
  const [{ host, ports }] = machines;
  const admin = new AdminClient({ host, port: ports.admin }, DEADLINE_MS);
  const { findings } = (await admin.call('GET', '/api/doctor')) as DoctorReport;
  const ofCql = findings.filter(({ problem }) => problem.includes(`${publicHost}:${ports.cql}`));
  expect(ofCql).toMatchObject([{ code: 'address-shared', severity: 'advice' }]);
  expect(ofCql[0]?.problem).toMatch(/^node-\d, node-\d announce the same address/);
});
