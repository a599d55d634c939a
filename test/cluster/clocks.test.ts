import { type ClusterNode, createCluster } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';

const HOUR_MS = 3_600_000;
const PATIENCE_MS = 60_000;

test('expiry goes on when a clock that was ahead for long is put right', async () => {
  const cluster = await createCluster({ nodes: 1, tablets: 1, options: { postgres: 'off' } });
  onTestFinished(() => cluster.close());
  const node = await cluster.leaderOf('session');
  const client = connectRedis({ host: node.host, port: node.ports.redis }, PATIENCE_MS);
  onTestFinished(() => client.close());
  const left_ms = async (): Promise<number> => Number(await client.send('PTTL', 'session'));
  await client.send('SET', 'session', 'anna', 'PX', String(3 * HOUR_MS));

  await cluster.shiftClock(node, 2 * HOUR_MS);
  await until('the only clock is followed', async () => (await left_ms()) <= HOUR_MS, PATIENCE_MS);
  await cluster.shiftClock(node, -2 * HOUR_MS);
  await until('it is followed back', async () => (await left_ms()) > 2 * HOUR_MS, PATIENCE_MS);

  await client.send('SET', 'lock', 'anna', 'PX', '100');
  await until('the lock expires', async () => (await client.send('GET', 'lock')) === null, PATIENCE_MS);
});

test('a leader whose clock is an hour ahead expires nothing early, and nothing late', async () => {
  const cluster = await createCluster({ tablets: 1, options: { postgres: 'off', 'request-timeout-ms': 30_000 } });
  onTestFinished(() => cluster.close());
  const node = await cluster.leaderOf('session');
  const client = connectRedis({ host: node.host, port: node.ports.redisSingle }, PATIENCE_MS);
  onTestFinished(() => client.close());
  expect(await client.send('SET', 'session', 'anna', 'PX', String(HOUR_MS / 2))).toBe('OK');

  await cluster.shiftClock(node, HOUR_MS);
  expect(await client.send('GET', 'session')).toBe('anna');
  await client.send('SET', 'lock', 'anna', 'PX', '500');
  await cluster.shiftClock(node, -HOUR_MS);

  await until('the lock expires', async () => (await client.send('GET', 'lock')) === null, PATIENCE_MS);
  expect(await client.send('GET', 'session')).toBe('anna');
});

test.each([2 * HOUR_MS, -2 * HOUR_MS])(
  'a clock that is off by %i ms after a power cut ends no key early',
  async (by_ms) => {
    const cluster = await createCluster({ nodes: 3, tablets: 3, options: { postgres: 'off' } });
    onTestFinished(() => cluster.close());
    const [right, wrong, late] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
    const onKeys = async (command: string, prefix: string, ...rest: string[]): Promise<Set<unknown>> => {
      const client = connectRedis({ host: right.host, port: right.ports.redisSingle }, PATIENCE_MS);
      const replies = Array.from({ length: 30 }, (_, key) => client.send(command, `${prefix}:${key}`, ...rest));
      return new Set(await Promise.all(replies).finally(() => client.close()));
    };
    expect(await onKeys('SET', 'before', 'there', 'EX', '3600')).toEqual(new Set(['OK']));
    await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));

    const shift = `--import=data:text/javascript,Date.now=(n=>()=>n()+${by_ms})(Date.now)`;
    await Promise.all([cluster.start(right), cluster.start(wrong, { launcher: ['env', `NODE_OPTIONS=${shift}`] })]);
    await cluster.transfer('before:0', wrong);
    await cluster.transfer('during:0', wrong);
    expect(await onKeys('GET', 'before')).toEqual(new Set(['there']));
    expect(await onKeys('SET', 'during', 'there', 'EX', '3600')).toEqual(new Set(['OK']));
    await cluster.start(late);
    await until('the time is confirmed', async () => {
      const client = connectRedis({ host: wrong.host, port: wrong.ports.redisSingle }, PATIENCE_MS);
      const [seconds] = (await client.send('TIME').finally(() => client.close())) as string[];
      return Math.abs(Number(seconds) * 1_000 - Date.now()) < HOUR_MS;
    });
    for (const prefix of ['before', 'during']) expect(await onKeys('GET', prefix)).toEqual(new Set(['there']));
  },
);
