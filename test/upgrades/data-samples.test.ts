/** Data folders that releases wrote open with this build. The node of each was killed. */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { NEWEST_VERSION } from '../../src/cluster/cluster-version.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { CqlServer } from '../../src/transfer/cassandra/server.ts';
import { adminOf } from '../support/asking.ts';
import { RunningCommand } from '../support/command.ts';
import { checkSample } from '../support/sample-data.ts';
import { StartedNodes } from '../support/started-nodes.ts';
import { isConverted } from '../support/store-files.ts';

const SAMPLES = join(import.meta.dirname, '../data-samples');
const releases = readdirSync(SAMPLES).map((file) => basename(file, '.tar.gz'));

async function start(archive: string | undefined, ...flags: string[]): Promise<NodeAddress & { data: string }> {
  const nodes = await StartedNodes.make('--postgres=off', '--tablets=2', ...flags);
  onTestFinished(() => nodes.close());
  mkdirSync(nodes.dataOf(0));
  if (archive !== undefined) execFileSync('tar', ['-xzf', archive, '-C', nodes.dataOf(0)]);
  const [address] = (await freeAddresses(1)) as [NodeAddress];
  await nodes.start(0, address, [address]).ready();
  return { ...address, data: nodes.dataOf(0) };
}

function check(release: string, { host, ports }: NodeAddress): Promise<void> {
  const redis = new Redis({ host, port: ports.redisSingle, username: 'admin', password: 'admin-secret' });
  onTestFinished(() => redis.disconnect());
  const cql = (login = ''): CqlServer => {
    const server = new CqlServer(`cassandra://${login}${host}:${ports.cql}`);
    onTestFinished(() => server.close());
    return server;
  };
  return checkSample(release, { redis, cql });
}

test.each(releases)('the folder of %s opens, in sorted files, with its keys, rows and users', async (release) => {
  const address = await start(join(SAMPLES, `${release}.tar.gz`));
  expect(isConverted(address.data)).toBe(true);
  await check(release, address);
  expect(await adminOf(address).status()).toMatchObject({ clusterVersion: NEWEST_VERSION });
});

test('a new cluster ignores a hold at version 4, and takes a backup of 0.4', async () => {
  const address = await start(undefined, '--hold-cluster-version=4');
  const backup = join(SAMPLES, '../backup-samples/0.4');
  const words = ['restore', backup, `--host=${address.host}:${address.ports.admin}`];
  const restore = new RunningCommand(words, { FOLKMOOT_PASSPHRASE: 'sample passphrase' });
  expect(await restore.ended).toMatchObject({ code: 0 });
  await check('0.4', address);
  expect(await adminOf(address).status()).toMatchObject({ clusterVersion: NEWEST_VERSION });
});
