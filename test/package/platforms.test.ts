/** What container platforms and other systems do to a node. The namespaces need root on Linux. */
import { execFileSync } from 'node:child_process';
import { appendFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterNode } from 'folkmoot/testing';
import { afterEach, expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands, RunningCommand } from '../support/command.ts';
import { runSql } from '../support/postgres-load.ts';
import { works } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const hasNamespaces = works('unshare', '-mn', 'ip', 'link', 'set', 'lo', 'up');
const needsRoot = needs(hasNamespaces, 'root and iproute2');

afterEach(killCommands);

/** The command runs after `setUp`, in a network and with mounts of its own. */
function isolated(setUp: string, ...args: string[]): RunningCommand {
  const script = `ip link set lo up && ${setUp} && exec "$@"`;
  return new RunningCommand(args, {}, ['unshare', '-mn', 'sh', '-c', script, 'sh', process.execPath]);
}

test.skipIf(!hasPostgres)(`SQL starts after the volume's group was given write access${needsPostgres}`, async () => {
  const cluster = await createCalmCluster({ nodes: 1, tablets: 1, options: { postgres: 'on' } });
  onTestFinished(() => cluster.close());
  const [node] = cluster.nodes as [ClusterNode];
  await cluster.stop(node);
  execFileSync('chmod', ['-R', 'g+rwX', node.dataFolder]);
  await cluster.start(node);
  expect(await runSql(node, 'SELECT 1 AS one')).toEqual([{ one: 1 }]);
});

test.skipIf(!hasNamespaces)(`up runs where 127.0.0.1 is the only loopback address${needsRoot}`, async () => {
  const up = isolated(
    'ip addr del 127.0.0.1/8 dev lo && ip addr add 127.0.0.1/32 dev lo',
    'up',
    '--nodes=2',
    '--postgres=off',
  );
  await up.ready();
  expect(up.stdout).toContain('redis=127.0.0.1:6379,127.0.0.1:6479');
  up.signal('SIGTERM');
  expect((await up.ended).code).toBe(0);
});

test.skipIf(!hasNamespaces)(`a node waits until its own name resolves${needsRoot}`, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'folkmoot-name-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  const hosts = join(folder, 'hosts');
  await writeFile(hosts, '127.0.0.1 localhost\n');
  const flags = [`--data=${folder}/data`, '--listen=db-0.test', '--auth=off', '--tablets=1'];
  const node = isolated(`mount --bind ${hosts} /etc/hosts`, 'start', ...flags);
  await node.printed(/does not resolve yet/);
  await appendFile(hosts, '127.0.0.1 db-0.test\n');
  await node.ready();
  node.signal('SIGTERM');
  expect((await node.ended).code).toBe(0);
});
