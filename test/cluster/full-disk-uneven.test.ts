import type { ClusterNode } from 'folkmoot/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { RespError } from '../../src/clients/redis/resp-connection.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { untilReplicated } from '../support/load.ts';
import { canMount, clusterOnSmallDisks, DISK_BYTES, fillAtOnce, isFull, randomText } from '../support/small-disks.ts';

describe('one full disk of three', () => {
  test.runIf(canMount).each([
    ['data fills it', false],
    ['another program fills it', true],
  ])('fails no write, and keeps the order of a pipeline: %s', async (_, isTaken) => {
    const disks = [4 * DISK_BYTES, 4 * DISK_BYTES, 64 * 1024 * 1024];
    const running = await clusterOnSmallDisks(3, 10_000, disks, { 'wal-segment-bytes': 16 * 1024 * 1024 });
    const [first, , small] = running.nodes as [ClusterNode, ClusterNode, ClusterNode];
    const leads = async () => (await running.status(first)).tablets.some(({ leader }) => leader === small.id);
    await expect.poll(leads).toBe(true);
    const client = connectRedis({ host: first.host, port: first.ports.redisSingle }, 60_000);
    onTestFinished(() => client.close());
    const value = randomText(250_000);
    let count = 0;
    const writeSome = async (): Promise<void> => {
      const keys = Array.from({ length: 100 }, () => `k${count++}`);
      const replies = keys.flatMap((key) => [client.send('SET', key, value), client.send('APPEND', key, '!')]);
      const texts = (await Promise.all(replies)).map((reply) => (reply instanceof RespError ? reply.text : `${reply}`));
      expect(texts).toEqual(keys.flatMap(() => ['OK', `${value.length + 1}`]));
    };
    if (isTaken) await Promise.all([writeSome(), fillAtOnce(small)]);
    while (!(await isFull(running, small)()) || (await leads())) await writeSome();
    await writeSome();
    expect(await client.send('DBSIZE')).toBe(count);
    for (const { crashes } of running.nodes) expect(crashes).toEqual([]);
  });
});

describe('a value that only its leader has room for', () => {
  test.runIf(canMount)(
    'does not stand in the way of a deletion',
    async () => {
      const running = await clusterOnSmallDisks(3, 200, [4 * DISK_BYTES, 64 * 1024 * 1024, 64 * 1024 * 1024]);
      const [roomy] = running.nodes as [ClusterNode];
      await untilReplicated(running);
      const direct = connectRedis({ host: roomy.host, port: roomy.ports.redis }, 60_000);
      const client = connectRedis({ host: roomy.host, port: roomy.ports.redisSingle }, 60_000);
      onTestFinished(() => void [direct.close(), client.close()]);
      let tag = 0;
      while ((await direct.send('SET', `{${tag}}old`, 'value')) instanceof RespError) tag += 1;
      expect(await client.send('SET', `{${tag}}kept`, 'value')).toBe('OK');

      expect(await client.send('SET', `{${tag}}huge`, randomText(20_000_000))).toBeInstanceOf(RespError);
      await expect.poll(() => client.send('DEL', `{${tag}}old`)).toBeTypeOf('number');
      await expect.poll(() => client.send('SET', `{${tag}}new`, 'value')).toBe('OK');
      const exists = (name: string) => client.send('EXISTS', `{${tag}}${name}`);
      expect(await Promise.all(['old', 'kept', 'huge', 'new'].map(exists))).toEqual([0, 1, 0, 1]);
      for (const { crashes } of running.nodes) expect(crashes).toEqual([]);
    },
    300_000,
  );
});
