/** A backup's capture, driven step by step against a real node whose tablets are split and merged between the steps. */
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { AdminClient } from '../../src/admin/admin-client.ts';
import { Capture } from '../../src/backup/capture.ts';
import { ClusterLink } from '../../src/backup/cluster-link.ts';
import { encodeMessage } from '../../src/cluster/backup/messages.ts';
import { writeBatchesOf } from '../../src/cluster/backup/stream.ts';
import { MemoryStore } from '../../src/storage/memory-store.test-support.ts';
import { decodeWriteBatch } from '../../src/storage/write-batch.ts';
import type { ClusterNode } from '../../src/testing/index.ts';
import { createCalmCluster } from '../support/calm.ts';

const PATIENT = { timeout: 120_000 };
/** More than one request for a base brings. */
const KEYS = 10_000;

async function begin() {
  const cluster = await createCalmCluster({ nodes: 1, tablets: 1, options: { postgres: 'off', 'split-bytes': 0 } });
  onTestFinished(() => cluster.close());
  const node = cluster.nodes[0] as ClusterNode;
  const write = async (prefix: string, count: number): Promise<void> => {
    const redis = new Redis({ host: node.host, port: node.ports.redisSingle });
    await Promise.all(Array.from({ length: count }, (_, i) => redis.set(`${prefix}:${i}`, i)));
    redis.disconnect();
  };
  const admin = new AdminClient({ host: node.host, port: node.ports.admin }, 60_000);
  const link = await ClusterLink.open({ first: admin, clientOf: () => admin });
  const puts: string[] = [];
  const lost: number[] = [];
  const capture = new Capture({
    cluster: link,
    name: 'test',
    tablets: link.tablets,
    findTablets: () => link.refresh().then(() => link.tablets),
    positions: [],
    write: async (records) => {
      for (const batch of writeBatchesOf(records, new MemoryStore()))
        decodeWriteBatch(batch, { range: () => undefined, put: (key) => puts.push(key), delete: () => undefined });
    },
    fellBehind: (tablet) => lost.push(tablet),
  });
  const seal = async (): Promise<void> => {
    while ((await capture.seal({ hold_ms: 1_000 })) === null) await capture.copy();
  };
  /** How often the stream has such a key, and how many different ones. */
  const counted = (prefix: string): number[] => {
    const keys = puts.filter((key) => key.includes(`${prefix}:`));
    return [keys.length, new Set(keys).size];
  };
  return { cluster, node, capture, write, seal, counted, lost };
}

test('an unfinished base goes on from the same key, three changes later', PATIENT, async () => {
  const { cluster, capture, write, seal, counted, lost } = await begin();
  await write('old', KEYS);
  while (capture.positions.every(({ next }) => next === null)) await capture.copy();
  await write('before', 100);
  const [first] = await cluster.split(2);
  await write('between', 100);
  const [, second] = await cluster.split(first as number);
  await cluster.merge(second as number);
  await write('after', 100);
  await seal();
  expect([lost, counted('old')]).toEqual([[], [KEYS, KEYS]]);
  expect(['before', 'between', 'after'].map((prefix) => counted(prefix)[1])).toEqual([100, 100, 100]);
});

test('successors are copied when a crash has taken the end of their source', PATIENT, async () => {
  const { cluster, node, write, seal, counted, lost } = await begin();
  await seal();
  await write('unread', 100);
  await cluster.split(2);
  await write('after', 100);
  await cluster.kill(node);
  await cluster.start(node);
  await seal();
  expect(lost).toContain(2);
  expect([counted('unread')[1], counted('after')[1]]).toEqual([100, 100]);
});

test('a seal that one leader refuses leaves no other holding', PATIENT, async () => {
  const cluster = await createCalmCluster({
    nodes: 2,
    tablets: 2,
    options: { postgres: 'off', 'balance-after-ms': 0 },
  });
  onTestFinished(() => cluster.close());
  const [first, second] = cluster.nodes as [ClusterNode, ClusterNode];
  await cluster.transfer('foo', first);
  await cluster.transfer('bar', second);
  const { clusterId } = await cluster.waitFor(
    ({ tablets }) => String(tablets.map(({ leader }) => leader)) === String([second.id, first.id]),
  );
  const ask = ({ host, ports }: ClusterNode, name: string, args: unknown) =>
    new AdminClient({ host, port: ports.admin }, 60_000).exchangeBytes(
      `/api/backup/${name}`,
      encodeMessage({ args, clusterId }),
    );
  const hold = { tablets: [], hold_ms: 5_000 };
  await ask(second, 'hold', hold);
  await expect(ask(first, 'seal', hold)).rejects.toThrow('another seal is under way');
  await ask(first, 'hold', hold);
});
