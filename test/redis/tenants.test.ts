/** A queue and a cache in two databases of one cluster, and the settings that keep them apart. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import type { ClusterNode } from '../../src/testing/index.ts';
import { startBackupNode } from '../support/backup-node.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const WAIT = { timeout: DEADLINE_MS, interval: 100 };
const JOBS = 500;
const CACHED_MAX = 200;
const target = mkdtempSync(join(tmpdir(), 'folkmoot-tenants-'));

afterAll(async () => {
  await killCommands();
  rmSync(target, { recursive: true });
});

const hostFlag = ({ host, ports }: ClusterNode) => `--host=${host}:${ports.admin}`;

function connect(host: string, port: number, db: number): Redis {
  const redis = new Redis({ host, port, db, maxRetriesPerRequest: null });
  redis.on('error', () => undefined);
  onTestFinished(() => redis.disconnect());
  return redis;
}

async function overfill(cache: Redis, prefix: string): Promise<void> {
  for (let batch = 0; batch < 10; batch += 1) {
    const keys = Array.from({ length: 100 }, (_, index) => `${prefix}:${batch}:${index}`);
    await Promise.all(keys.map((key) => cache.set(key, 'v'.repeat(1_000))));
  }
  await expect.poll(() => cache.dbsize(), WAIT).toBeLessThan(CACHED_MAX);
}

test('BullMQ keeps every job beside a cache that evicts, through a failover, a restart and a restore', async () => {
  const cluster = await createCalmCluster({ nodes: 3, tablets: 3, options: { postgres: 'off' } });
  onTestFinished(() => cluster.close());
  const [first, , last] = cluster.nodes as ClusterNode[] as [ClusterNode, ClusterNode, ClusterNode];
  const cache = connect(last.host, last.ports.redisSingle, 2);
  const queue = new Queue('mail', { connection: connect(last.host, last.ports.redisSingle, 1) });
  queue.on('error', () => undefined);
  await cache.config('SET', 'db2-maxmemory', '200kb', 'db2-maxmemory-policy', 'allkeys-lru', 'slowlog-max-len', '7');
  await queue.addBulk(Array.from({ length: JOBS }, (_, number) => ({ name: 'send', data: { number } })));
  await overfill(cache, 'before');

  // It is the node that evicts.
  await cluster.kill(first);
  await overfill(cache, 'failover');
  await Promise.all(cluster.nodes.slice(1).map((node) => cluster.kill(node)));
  await Promise.all(cluster.nodes.map((node) => cluster.restart(node)));
  await overfill(cache, 'restart');
  expect(await queue.getWaitingCount()).toBe(JOBS);
  const metrics = await new AdminClient({ host: last.host, port: last.ports.admin }, DEADLINE_MS).metrics();
  expect(metrics).toMatch(/^folkmoot_redis_database_limit_bytes\{.*database="2".*\} 204800$/m);
  expect(await folkmoot('backup', target, hostFlag(last), '--max-pause-ms=1000')).toMatchObject({ code: 0 });

  const restored = await startBackupNode();
  expect(await folkmoot('restore', target, restored.hostFlag)).toMatchObject({ code: 0 });
  const { host = '', port = 0 } = restored.redis.options;
  await overfill(connect(host, port, 2), 'restore');
  expect(await restored.redis.config('GET', 'slowlog-max-len')).toEqual(['slowlog-max-len', '7']);
  const done = new Set<number>();
  const worker = new Worker('mail', async ({ data }) => void done.add(data.number), {
    connection: connect(host, port, 1),
    concurrency: 50,
  });
  await expect.poll(() => done.size, WAIT).toBe(JOBS);
  await worker.close();
}, 300_000);

test('doctor names a full database, and the admin port resets a setting that keeps clients out', async () => {
  const node = await startBackupNode();
  const { host = '', port = 0 } = node.redis.options;
  await node.redis.config('SET', 'db1-maxmemory', '1', 'maxclients', '1');
  expect(JSON.parse((await folkmoot('doctor', '--json', node.hostFlag)).stdout).findings).toContainEqual(
    expect.objectContaining({ code: 'redis-full', problem: expect.stringContaining('database 1 has reached') }),
  );
  expect((await folkmoot('redis', 'settings', node.hostFlag)).stdout).toMatch(/^maxclients +1$/m);
  const ping = async (): Promise<string> => {
    const redis = new Redis({ host, port, lazyConnect: true, retryStrategy: null }).on('error', () => undefined);
    return redis
      .ping()
      .catch(() => 'refused')
      .finally(() => redis.disconnect());
  };
  expect(await ping()).toBe('refused');
  expect(await folkmoot('redis', 'reset', 'maxclients', node.hostFlag)).toMatchObject({ code: 0 });
  expect(await ping()).toBe('PONG');
  const { code, stderr } = await folkmoot('redis', 'reset', 'maxclient', node.hostFlag);
  expect([code, stderr]).toEqual([1, expect.stringMatching(/no Redis setting "maxclient"/)]);
});

test.runIf(process.platform === 'linux')('one option sets the keepalive of the doors', async () => {
  const node = await startBackupNode('off', { 'keepalive-ms': 45_000 });
  expect(await node.redis.config('GET', 'tcp-keepalive')).toEqual(['tcp-keepalive', '45']);
  const port = (node.redis.options.port as number).toString(16).toUpperCase().padStart(4, '0');
  // An established socket whose timer is of kind 2, keepalive. Its time is in hundredths of a second.
  const keepalive = new RegExp(`^ *\\d+: \\w+:${port} \\S+ 01 \\S+ 02:(\\w+)`, 'm');
  const timer_s = () => Number.parseInt(keepalive.exec(readFileSync('/proc/net/tcp', 'latin1'))?.[1] ?? '', 16) / 100;
  await expect.poll(timer_s, WAIT).toBeLessThanOrEqual(45);
});
