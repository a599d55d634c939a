/** Moves of replicas that cannot go on as they began: their target dies, there is no room, or the software changes. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterNode, ClusterStatus } from 'folkmoot/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { adminOf, command, warningsOf } from '../support/asking.ts';
import { leaveFree } from '../support/ballast.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { untilReplicated } from '../support/load.ts';
import { works } from '../support/probes.ts';
import { buildRelease, hasRelease, needsRelease } from '../support/released-build.ts';
import { StartedNodes } from '../support/started-nodes.ts';

const POLL = { timeout: DEADLINE_MS, interval: 100 };
const MB = 1024 * 1024;
/** At the lowest rate, a quarter of it is copied for twelve seconds. */
const SLOW_BYTES = 48 * MB;
const VALUE_BYTES = 32 * 1024;
const MOUNT = 'mkdir -p "$0" && mount -t tmpfs -o size=256m small "$0" && exec "$@"';
const canMount = works('unshare', '-m', 'mount', '-t', 'tmpfs', 'small', tmpdir());

type Three = [ClusterNode, ClusterNode, ClusterNode];

const valueAt = (key: number): string => String(key).padEnd(VALUE_BYTES, 'x');
const keysOf = (bytes: number): number[] => Array.from({ length: bytes / VALUE_BYTES }, (_, key) => key);
const moving = ({ tablets }: ClusterStatus) =>
  tablets.filter(({ rebuilding = [], leaving = [] }) => rebuilding.length + leaving.length > 0);

function redisAt({ host, ports }: NodeAddress) {
  const client = connectRedis({ host, port: ports.redisSingle }, DEADLINE_MS);
  onTestFinished(() => client.close());
  return client;
}

async function write(node: NodeAddress, bytes: number): Promise<void> {
  const client = redisAt(node);
  for (const keys = keysOf(bytes); keys.length > 0;) {
    const replies = await Promise.all(keys.splice(0, 64).map((key) => client.send('SET', `key:${key}`, valueAt(key))));
    expect(new Set(replies.map(String))).toEqual(new Set(['OK']));
  }
}

async function missing(node: NodeAddress, bytes: number): Promise<number[]> {
  const client = redisAt(node);
  const values = await Promise.all(keysOf(bytes).map((key) => client.send('GET', `key:${key}`)));
  return keysOf(bytes).filter((key) => String(values[key]) !== valueAt(key));
}

async function snapshotsInstalled(nodes: readonly ClusterNode[]): Promise<string[]> {
  const texts = nodes.map(async ({ host, ports }) => (await fetch(`http://${host}:${ports.admin}/metrics`)).text());
  return (await Promise.all(texts)).flatMap((text) => text.match(/^folkmoot_snapshots_installed_total.*$/gm) ?? []);
}

describe('slow copies', () => {
  test('a newcomer that dies while it is copied to is removed, and nothing is copied again', {
    timeout: 3 * DEADLINE_MS,
  }, async () => {
    const options = {
      postgres: 'off',
      'balance-after-ms': 200,
      'split-bytes': 0,
      'flush-interval-ms': 200,
      'snapshot-bytes-per-second': MB,
    };
    const cluster = await createCalmCluster({ tablets: 4, options });
    onTestFinished(() => cluster.close());
    const old = [...cluster.nodes] as Three;
    const [first, , third] = old;
    await write(first, SLOW_BYTES);
    const newcomer = await cluster.addNode();
    await cluster.waitFor((status) => moving(status).length > 0, { what: 'a move', timeout_ms: DEADLINE_MS });
    await cluster.kill(newcomer);
    const before = await snapshotsInstalled(old);
    const isOpenAndSound = (status: ClusterStatus): boolean =>
      status.nodes.some(({ alive }) => !alive) && moving(status).length > 0 && status.underReplicated === 0;
    await cluster.waitFor(isOpenAndSound, { what: 'open moves of tablets that are not under-replicated' });

    expect((await command(first, 'remove', newcomer.name, '--dry-run')).stdout).not.toMatch(/^tablet .* [KM]B$/m);
    expect(await command(first, 'remove', newcomer.name)).toMatchObject({ code: 0 });
    expect(moving(await cluster.status(first))).toEqual([]);
    expect(before).not.toEqual([]);
    expect(await snapshotsInstalled(old)).toEqual(before);
    await cluster.kill(third);
    await expect.poll(() => missing(first, SLOW_BYTES), POLL).toEqual([]);
  });

  test.skipIf(!hasRelease)(
    `moves that 0.6 has begun are finished after an upgrade${needsRelease}`,
    { timeout: 5 * DEADLINE_MS },
    async () => {
      const nodes = await StartedNodes.make(
        '--postgres=off',
        '--tablets=4',
        '--split-bytes=0',
        '--balance-after-ms=1000',
        '--flush-interval-ms=200',
      );
      onTestFinished(() => nodes.close());
      const addresses = await freeAddresses(4, 0);
      const members = addresses.slice(0, 3);
      const [first] = addresses as [NodeAddress];
      const start = (node: number, ...flags: string[]) =>
        nodes.start(node, addresses[node] as NodeAddress, members, ...flags).ready(DEADLINE_MS);
      const slowly = '--snapshot-bytes-per-second=1mb';
      const status = () => adminOf(first).status();
      nodes.script = await buildRelease();
      await Promise.all(members.map((_, node) => start(node, slowly)));
      await write(first, SLOW_BYTES);
      await start(3, slowly);
      await expect.poll(async () => moving(await status()).length, POLL).toBeGreaterThan(0);

      nodes.script = undefined;
      for (const node of [3, 0, 1, 2]) {
        await nodes.stop(node);
        await start(node);
      }
      const outcome = async () => {
        const now = await status();
        const shares = now.nodes.map(({ id }) => now.tablets.filter(({ replicas }) => replicas.includes(id)).length);
        return { version: now.clusterVersion, shares, moving: moving(now), underReplicated: now.underReplicated };
      };
      await expect.poll(outcome, POLL).toEqual({ version: 7, shares: [3, 3, 3, 3], moving: [], underReplicated: 0 });
      expect(await missing(first, SLOW_BYTES)).toEqual([]);
    },
  );
});

describe('small disks', () => {
  test.runIf(canMount)(
    'a dead node whose replicas fit nowhere is removed only after data is deleted',
    { timeout: 3 * DEADLINE_MS },
    async () => {
      const folder = await mkdtemp(join(tmpdir(), 'folkmoot-small-'));
      onTestFinished(() => rm(folder, { recursive: true, force: true }));
      const addresses = (await freeAddresses(4, 0)).map((address, at) => ({
        ...address,
        launcher: ['unshare', '-m', 'sh', '-c', MOUNT, join(folder, `node-${at + 1}`)],
      }));
      const options = { postgres: 'off', 'wal-segment-bytes': 4 * MB, 'flush-interval-ms': 200, 'balance-after-ms': 0 };
      const cluster = await createCalmCluster({ nodes: 4, tablets: 4, addresses, dataFolder: folder, options });
      onTestFinished(() => cluster.close());
      const [dead, ...others] = cluster.nodes as [ClusterNode, ...Three];
      const [first] = others;
      await write(first, 48 * MB);
      await untilReplicated(cluster);
      const copied = async (): Promise<number> => {
        const { tablets } = await adminOf(first).plan({ type: 'setReplicationFactor', factor: 4 });
        return tablets.reduce((sum, { bytes }) => sum + bytes, 0);
      };
      await expect.poll(copied, POLL).toBeGreaterThan(40 * MB);
      expect((await command(first, 'replication-factor', '4', '--dry-run')).stdout).toMatch(
        /about \d+ MB would be copied/,
      );
      expect((await command(first, 'replication-factor', '2', '--dry-run')).stdout).toContain(
        'AFTERWARDS the loss of any one of',
      );
      expect(await cluster.status()).toMatchObject({ replicationFactor: 3 });

      for (const node of others) leaveFree(node, 56 * MB);
      await cluster.kill(dead);
      await expect.poll(() => warningsOf(first), POLL).toHaveProperty('node-dead');
      const refusal =
        /without node 1 (tablet \d+ needs|\d tablets need) a new replica, for which there is no room on node-/;
      const ask = () => adminOf(first).plan({ type: 'removeNode', node: dead.id, isForced: false }).catch(String);
      await expect.poll(ask, POLL).toMatch(refusal);
      for (const flags of [['--dry-run'], []])
        expect(await command(first, 'remove', dead.name, ...flags)).toMatchObject({
          code: 1,
          stderr: expect.stringMatching(refusal),
        });
      const client = redisAt(first);
      expect(String(await client.send('SET', 'still', 'written'))).toBe('OK');

      expect(String(await client.send('FLUSHALL'))).toBe('OK');
      await expect.poll(ask, POLL).toMatchObject({ waits: [] });
      expect(await command(first, 'remove', dead.name, `--timeout-ms=${DEADLINE_MS}`)).toMatchObject({ code: 0 });
      await untilReplicated(cluster);
    },
  );
});
