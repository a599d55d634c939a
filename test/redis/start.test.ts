/** What clients are told while a node starts: it is there before it knows the cluster. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { RespError, type RespValue } from '../../src/clients/redis/resp-connection.ts';
import { createCalmCluster } from '../support/calm.ts';
import { connectRedis } from '../support/connect-redis.ts';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3 });
});
afterAll(() => cluster.close());

const textOf = (reply: RespValue | RespError): string =>
  reply instanceof RespError ? `-${reply.text}` : String(reply ?? 'nothing');

test('a node that starts lets nobody in without the password', async () => {
  const [first, second] = cluster.nodes as [ClusterNode, ClusterNode];
  const admin = connectRedis({ host: first.host, port: first.ports.redisSingle });
  expect(await admin.send('SET', 'k', 'v')).toBe('OK');
  expect(await admin.send('ACL', 'SETUSER', 'default', '>secret')).toBe('OK');
  await cluster.kill(second);
  const back = cluster.restart(second);
  let isBack = false;
  void back.then(() => {
    isBack = true;
  });
  const said = new Set<string>();
  while (!isBack) {
    const stranger = connectRedis({ host: second.host, port: second.ports.redisSingle }, 1_000);
    const user = connectRedis({ host: second.host, port: second.ports.redis }, 1_000);
    said.add(textOf(await stranger.send('GET', 'k').catch((error: unknown) => error as RespError)));
    said.add(textOf(await user.send('AUTH', 'secret').catch((error: unknown) => error as RespError)));
    stranger.close();
    user.close();
  }
  await back;
  // No value, no WRONGPASS for the right password.
  for (const text of said) expect(text).toMatch(/^(OK$|-LOADING|-NOAUTH|ConnectionLost)/);
  const user = connectRedis({ host: second.host, port: second.ports.redis });
  expect(await user.send('AUTH', 'secret')).toBe('OK');
  expect(await user.send('CLUSTER', 'NODES')).toContain('myself');
  user.close();
  admin.close();
});
