/** Search on real nodes: through failovers, splits and merges, and by every way out of a cluster and back. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';

const WAIT = { timeout: DEADLINE_MS };
const SCHEMA = 'PREFIX 1 doc: STOPWORDS 1 und SCHEMA n NUMERIC SORTABLE parity TAG SEPARATOR ; text AS t TEXT NOSTEM';

async function start(nodes: number) {
  const cluster = await createCalmCluster({ nodes, options: { postgres: 'off', tablets: 2, 'merge-after-ms': 0 } });
  onTestFinished(() => cluster.close());
  const { host, ports } = cluster.nodes[0] as (typeof cluster.nodes)[number];
  const redis = new Redis({ host, port: ports.redisSingle, protocol: 2 });
  // It connects anew during a restore, and is told LOADING.
  redis.on('error', () => undefined);
  onTestFinished(() => redis.disconnect());
  return { cluster, redis, url: `redis://${host}:${ports.redisSingle}`, admin: `--host=${host}:${ports.admin}` };
}

const line = (redis: Redis, text: string) => redis.call(...(text.split(' ') as [string, ...string[]]));
const write = (redis: Redis, key: number, n: number) =>
  redis.hset(`doc:${key}`, { n, parity: n % 2, text: `word${n}` });

async function infoOf(redis: Redis, name: string): Promise<unknown> {
  const info = (await line(redis, 'FT.INFO i')) as unknown[];
  return info[info.indexOf(name) + 1];
}

test('a search finds every acknowledged write, through splits, a merge and the death of a leader', async () => {
  const { cluster, redis } = await start(3);
  const KEYS = 6_000;
  await Promise.all(Array.from({ length: KEYS }, (_, key) => write(redis, key, key)));
  await line(redis, `FT.CREATE i ${SCHEMA}`);

  let [isWorking, rounds] = [true, 0];
  const work = async () => {
    for (let n = KEYS; isWorking; n += 1, rounds += 1) {
      // Its parity stays.
      const key = n % KEYS;
      const isWritten = () =>
        write(redis, key, n).then(
          () => true,
          () => false,
        );
      await expect.poll(isWritten, WAIT).toBe(true);
      const search = (query: string) => redis.call('FT.SEARCH', 'i', query, 'NOCONTENT', 'LIMIT', 0, 1, 'DIALECT', 2);
      expect(await search(`@n:[${n} +inf] | @t:word${n - KEYS}`)).toEqual([1, `doc:${key}`]);
      if (n % 10 === 0) expect(await search('@parity:{1}')).toEqual([KEYS / 2, 'doc:1']);
    }
  };
  const goOn = async () => {
    const before = rounds;
    await expect.poll(() => rounds, WAIT).toBeGreaterThan(before + 20);
  };
  const disturb = async () => {
    await expect.poll(() => infoOf(redis, 'indexing'), WAIT).toBe(0);
    const [first] = (await cluster.status()).tablets.filter(({ slots }) => slots[0] === 0 && slots[1] > 0);
    const [left] = await cluster.split(first?.id as number);
    // The halves had their parts before the split.
    expect([await infoOf(redis, 'indexing'), await infoOf(redis, 'num_docs')]).toEqual([0, KEYS]);
    await goOn();
    await cluster.split(await cluster.merge(left as number), 1_000);
    await goOn();
    const victim = cluster.nodes[1] as (typeof cluster.nodes)[number];
    await cluster.transfer('doc:1', victim);
    await cluster.kill(victim);
    await goOn();
  };
  await Promise.all([work(), disturb().finally(() => (isWorking = false))]);
  expect([await infoOf(redis, 'indexing'), await infoOf(redis, 'num_docs')]).toEqual([0, KEYS]);
}, 180_000);

test('indexes survive export, import, backup and restore', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-search-'));
  onTestFinished(() => rmSync(folder, { recursive: true, maxRetries: 5 }));
  onTestFinished(killCommands);
  const run = async (...args: string[]) => {
    const { code, stdout, stderr } = await new RunningCommand(args).ended;
    expect(code, stdout + stderr).toBe(0);
  };
  const [source, target] = [await start(1), await start(1)];
  const vectors = 'FT.CREATE empty ON JSON SCHEMA $.v AS v VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC IP M 8';
  await line(source.redis, `FT.CREATE i ${SCHEMA}`);
  await Promise.all([write(source.redis, 1, 1), write(source.redis, 2, 2)]);
  await source.redis.select(3);
  await line(source.redis, vectors);
  await line(source.redis, 'FT.ALIASADD current empty');
  const stateOf = async (redis: Redis) => {
    await redis.select(3);
    const other = await line(redis, 'FT.INFO current');
    await redis.select(0);
    return [other, await line(redis, 'FT.INFO i'), await line(redis, 'FT.SEARCH i @parity:{1}')];
  };
  const state = await stateOf(source.redis);
  expect(state[2]).toEqual([1, 'doc:1', ['n', '1', 'parity', '1', 'text', 'word1']]);
  const [rdb, backups] = [join(folder, 'dump.rdb'), join(folder, 'backups')];
  await run('export', rdb, `--from=${source.url}`);
  await run('backup', backups, source.admin);

  for (const args of [
    ['restore', backups, target.admin],
    ...[rdb, source.url].map((from) => ['import', from, `--to=${target.url}`]),
  ]) {
    await run(...args);
    await expect.poll(() => stateOf(target.redis), { ...WAIT, message: args[1] as string }).toEqual(state);
    if (args[0] === 'import') await run(...args);
    await target.redis.flushall();
  }

  await line(target.redis, 'FT.CREATE i SCHEMA other TAG');
  const { code, stdout } = await new RunningCommand(['import', source.url, `--to=${target.url}`]).ended;
  expect([code, stdout]).toEqual([
    1,
    expect.stringContaining('left out: the search index "i": the target has another one'),
  ]);
}, 180_000);
