/** What a machine's supervisor does with folders and processes when things go wrong. */
import { existsSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { ClusterStatus } from '../../src/admin/cluster-status.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { CALM } from '../support/calm.ts';
import { folkmoot, until } from '../support/command.ts';
import { StartedNodes } from '../support/started-nodes.ts';

const TWO = '--processes=2';
let nodes: StartedNodes;

beforeEach(async () => {
  nodes = await StartedNodes.make(...Object.entries(CALM).map(([name, value]) => `--${name}=${value}`));
});
afterEach(() => nodes.close());

const oneAddress = async () => (await freeAddresses(1))[0] as NodeAddress;
const twoAddresses = async () => (await freeAddresses(2)) as [NodeAddress, NodeAddress];

/** Of the process that has the folder. */
async function pidOf(folder: string): Promise<number> {
  return JSON.parse(await readFile(join(folder, 'process.lock'), 'utf8')).pid;
}

test('a machine that the cluster was recovered without keeps the folders of all its processes', async () => {
  const members = await twoAddresses();
  const left = nodes.start(0, members[0], members, TWO);
  const other = nodes.start(1, members[1], members, TWO);
  await Promise.all([left.ready(120_000), other.ready(120_000)]);
  // So the second process is the first to hear of it.
  const first = await pidOf(nodes.dataOf(0));
  process.kill(first, 'SIGSTOP');
  await nodes.kill(1);
  expect((await folkmoot('recover', 'node-2', '--yes', `--data=${nodes.dataOf(1)}`)).code).toBe(0);
  await nodes.start(1, members[1], members, TWO).ready();
  await until('the second process is turned away', () => left.stderr.includes('recovered without'));
  process.kill(first, 'SIGCONT');
  await left.ended;
  expect(left.stderr).not.toContain('its folder is deleted');
  expect(existsSync(join(nodes.dataOf(0), 'processes/2/store'))).toBe(true);
});

test('a further process that is removed is replaced', async () => {
  const address = await oneAddress();
  const machine = nodes.start(0, address, [address], TWO, '--balance-after-ms=200');
  await machine.ready();
  const admin = `${address.host}:${address.ports.admin}`;
  expect((await folkmoot('remove', 'node-1/2', `--host=${admin}`)).code).toBe(0);
  await until('a new one has joined', async () => {
    const status = (await (await fetch(`http://${admin}/api/status`)).json()) as ClusterStatus;
    return status.nodes.some(({ id }) => id === 3) && (await fetch(`http://${admin}/readyz/node`)).ok;
  });
});

test('recover goes on without a further process whose folder is lost', async () => {
  const members = await twoAddresses();
  await Promise.all(members.map((address, node) => nodes.start(node, address, members, TWO).ready(120_000)));
  await nodes.kill(0, 1);
  await rm(join(nodes.dataOf(1), 'processes/2'), { recursive: true });
  const recover = (word: string) => folkmoot('recover', word, '--yes', `--data=${nodes.dataOf(1)}`);
  expect((await recover('node-2')).stderr).toMatch(/no folder of node-2\/2.*\n.*folkmoot recover 2"/);
  expect((await recover('2')).code).toBe(0);
  await nodes.start(1, members[1], members, TWO).ready();
});

test('a machine starts with one process after a taken port has kept it from starting with two', async () => {
  const address = await oneAddress();
  const other = createServer();
  await new Promise<void>((resolve) => other.listen(address.ports.peer + 1, address.host, resolve));
  try {
    expect((await nodes.start(0, address, [address], TWO).ended).stderr).toContain('is taken');
    await nodes.start(0, address, [address]).ready();
  } finally {
    other.close();
  }
});

test("the first process is started again without the first user's password", async () => {
  const address = await oneAddress();
  const file = `${nodes.dataOf(0)}.password`;
  await writeFile(file, 'only-for-the-first-start');
  const flags = ['--auth=on', '--superuser=admin', `--superuser-password-file=${file}`];
  const machine = nodes.start(0, address, [address], TWO, ...flags);
  await machine.ready();
  await rm(file);
  process.kill(await pidOf(nodes.dataOf(0)), 'SIGKILL');
  await until('it has ended', () => machine.stderr.includes('is started again'));
  await until('it serves again', async () => {
    const answer = await fetch(`http://${address.host}:${address.ports.admin}/readyz/node`).catch(() => undefined);
    return answer?.ok === true || machine.stderr.includes(file);
  });
  expect(machine.stderr).not.toContain(file);
});

test('a connection from before the cluster was formed can get the invalidations of one to another process', async () => {
  const address = await oneAddress();
  const { host, ports } = address;
  nodes.autoInit = false;
  const machine = nodes.start(0, address, [address], TWO);
  await until('it listens', () => machine.stderr.includes('waiting for `folkmoot init`'));
  const connect = () =>
    new Redis({ host, port: ports.redisSingle, retryStrategy: null, enableReadyCheck: false, protocol: 2 });
  const early = connect();
  const clients = [early];
  try {
    await expect(early.ping()).rejects.toThrow();
    await folkmoot('init', `--host=${host}:${ports.admin}`, '--auth=off');
    await machine.ready();
    const id = await early.client('ID');
    clients.push(connect(), connect());
    for (const reader of clients.slice(1)) expect(await reader.client('TRACKING', 'ON', 'REDIRECT', id)).toBe('OK');
  } finally {
    for (const client of clients) client.disconnect();
  }
});
