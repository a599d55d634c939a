/** JSON documents leave a cluster and come back by every way: an RDB file, an AOF, a copy between servers, a backup. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { encode } from '../../src/doors/redis/raw-client.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands, RunningCommand } from '../support/command.ts';

const DOCUMENT = '{"2":1.0,"1":9007199254740993,"é":["😀"]}';

async function start() {
  const cluster = await createCalmCluster({ nodes: 1, options: { postgres: 'off' } });
  onTestFinished(() => cluster.close());
  const { host, ports } = cluster.nodes[0] as (typeof cluster.nodes)[number];
  const redis = new Redis({ host, port: ports.redisSingle });
  // It connects anew during the restore, and is told LOADING.
  redis.on('error', () => undefined);
  onTestFinished(() => redis.disconnect());
  return { redis, url: `redis://${host}:${ports.redisSingle}`, admin: `--host=${host}:${ports.admin}` };
}

async function run(...args: string[]): Promise<void> {
  const { code, stdout, stderr } = await new RunningCommand(args).ended;
  expect(code, stdout + stderr).toBe(0);
}

test('documents survive export, import, backup and restore, with their expiry', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-json-'));
  onTestFinished(() => rmSync(folder, { recursive: true, maxRetries: 5 }));
  onTestFinished(killCommands);
  const [source, target] = [await start(), await start()];
  await source.redis.call('JSON.SET', 'doc', '$', DOCUMENT);
  await source.redis.expire('doc', 9_000);
  const [rdb, aof, backups] = [join(folder, 'dump.rdb'), join(folder, 'log.aof'), join(folder, 'backups')];
  await run('export', rdb, `--from=${source.url}`);
  await run('backup', backups, source.admin);
  const log = [
    ['JSON.SET', 'doc', '$', Buffer.from(DOCUMENT.replace('1.0', '0.5')).latin1Slice()],
    ['JSON.NUMMULTBY', 'doc', '$.2', '2'],
    ['PEXPIREAT', 'doc', String(Date.now() + 9_000_000)],
  ];
  writeFileSync(aof, Buffer.concat(log.map(encode)));

  for (const args of [
    ['restore', backups, target.admin],
    ...[rdb, aof, source.url].map((from) => ['import', from, `--to=${target.url}`]),
  ]) {
    await run(...args);
    expect(await target.redis.call('JSON.GET', 'doc'), args[1]).toBe(DOCUMENT);
    expect(await target.redis.persist('doc'), args[1]).toBe(1);
    await target.redis.del('doc');
  }
});
