/** Nodes without certificates that others can reach: who joins, and how a cluster that is older than its secret gets one. */

import { copyFile, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { NodeAddress } from '../../src/node/launch/addresses.ts';
import { folkmoot, killCommands, portFlags, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { addressWithOwnPorts } from '../support/ports.ts';

const OPEN_TO_OTHERS = '0.0.0.0';

let folder: string;
let members: NodeAddress[];

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'folkmoot-secret-'));
  // Ports of their own, since they share the machine.
  members = [];
  for (let node = 0; node < 4; node += 1) members.push(await addressWithOwnPorts());
});

afterEach(async () => {
  await killCommands();
  await rm(folder, { recursive: true, force: true });
});

const dataOf = (node: number): string => join(folder, `node-${node}`);
const secretOf = (node: number): string => join(dataOf(node), 'peer-secret');

function start(node: number, environment: Readonly<Record<string, string>> = {}, ...flags: string[]): RunningCommand {
  const { host, ports } = members[node - 1] as NodeAddress;
  const initial = members.slice(0, 3).map((member) => `${member.host}:${member.ports.peer}`);
  return new RunningCommand(
    [
      'start',
      `--data=${dataOf(node)}`,
      `--name=node-${node}`,
      `--listen=${OPEN_TO_OTHERS}`,
      `--announce=${host}`,
      `--join=${flags.includes('--auto-init') ? initial[0] : initial.join(',')}`,
      '--postgres=off',
      '--tablets=2',
      ...portFlags(ports),
      ...flags,
    ],
    environment,
  );
}

async function form(): Promise<string> {
  const { host, ports } = members[0] as NodeAddress;
  const init = new RunningCommand(['init', `--host=${host}:${ports.admin}`, '--superuser=admin'], {
    FOLKMOOT_SUPERUSER_PASSWORD: 'of nobody else',
  });
  const { code, stdout, stderr } = await init.ended;
  expect([code, stderr]).toEqual([0, '']);
  expect(stdout).not.toContain('does not serve yet');
  return stdout;
}

test('who does not know the secret does not get in', { timeout: DEADLINE_MS }, async () => {
  const nodes = [start(1), start(2), start(3)] as const;
  await Promise.all(nodes.map((node) => node.printed(/waiting for `folkmoot init`/)));
  expect(await form()).toContain(`copy ${secretOf(1)} from`);
  expect((await stat(secretOf(1))).mode & 0o777).toBe(0o600);
  await Promise.all(nodes.slice(1).map((node) => node.printed(/copy the file peer-secret/)));
  // One gets the file while it waits, the other one is told at its start.
  await copyFile(secretOf(1), secretOf(2));
  nodes[2].signal('SIGTERM');
  await nodes[2].ended;
  const third = start(3, { FOLKMOOT_PEER_SECRET: (await readFile(secretOf(1), 'utf8')).trim() });
  await Promise.all([nodes[0], nodes[1], third].map((node) => node.ready(DEADLINE_MS)));

  const stranger = start(4, { FOLKMOOT_PEER_SECRET: 'x'.repeat(40) });
  await stranger.printed(/the cluster does not take this node in/);
  stranger.signal('SIGTERM');
  await stranger.ended;
  await copyFile(secretOf(1), secretOf(4));
  await start(4).ready(DEADLINE_MS);

  third.signal('SIGTERM');
  await third.ended;
  const forgetful = await start(3).ended;
  expect(forgetful.code).not.toBe(0);
  expect(forgetful.stderr).toContain(
    `Copy the file peer-secret from the data folder of another node to ${secretOf(3)}`,
  );
});

test('a cluster that is older than its secret goes on, and closes when all nodes know it', {
  timeout: DEADLINE_MS,
}, async () => {
  const before = [start(1), start(2), start(3)] as const;
  await Promise.all(before.map((node) => node.printed(/waiting for `folkmoot init`/)));
  await form();
  for (const node of [2, 3]) await copyFile(secretOf(1), secretOf(node));
  await Promise.all(before.map((node) => node.ready(DEADLINE_MS)));
  for (const node of before) node.signal('SIGTERM');
  await Promise.all(before.map((node) => node.ended));
  for (const node of [1, 2, 3]) await forgetSecret(node);

  const nodes = [start(1), start(2), start(3)] as const;
  await Promise.all(nodes.map((node) => node.ready(DEADLINE_MS)));
  await Promise.all(nodes.map((node) => node.printed(/can pass for a node of this cluster/)));
  // Nobody new gets in as long as that could be anybody.
  const fourth = start(4);
  await fourth.printed(/the cluster does not take this node in/);
  for (const node of [2, 3, 4]) await copyFile(secretOf(1), secretOf(node));
  await fourth.ready(DEADLINE_MS);
  await Promise.all(nodes.map((node) => node.printed(/who does not is refused from now on/)));
  const { host, ports } = members[3] as NodeAddress;
  const { stdout } = await folkmoot('status', `--host=${host}:${ports.admin}`, '--json');
  expect(JSON.parse(stdout)).toMatchObject({ underReplicated: 0 });
});

/** The data folder as versions before the secret left it. */
async function forgetSecret(node: number): Promise<void> {
  const file = join(dataOf(node), 'node.json');
  const { checksum: _checksum, isStrict, ...identity } = JSON.parse(await readFile(file, 'utf8'));
  expect(isStrict).toBe(true);
  await writeFile(file, JSON.stringify(identity));
  await rm(secretOf(node));
}

test('a node of a cluster with certificates takes plain connections only with the secret', {
  timeout: DEADLINE_MS,
}, async () => {
  const { host } = members[0] as NodeAddress;
  await folkmoot('cert', `--dir=${folder}/certs`, `--hosts=${host}`);
  const flags = [`--tls-dir=${folder}/certs/${host}`, '--auth=off', '--auto-init'];
  const first = start(1, {}, ...flags);
  await first.ready(DEADLINE_MS);
  first.signal('SIGTERM');
  await first.ended;

  for (const step of ['accept', 'use']) {
    const node = start(1, {}, ...flags, `--peer-tls=${step}`);
    const refusal = await node.ready(DEADLINE_MS).catch(async () => (await node.ended).stderr);
    expect(refusal).toContain('FOLKMOOT_PEER_SECRET');
  }
  await start(1, { FOLKMOOT_PEER_SECRET: 'x'.repeat(40) }, ...flags, '--peer-tls=use').ready(DEADLINE_MS);
  await start(4).printed(/the cluster does not take this node in/);
});
