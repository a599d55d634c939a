import type { ClusterNode } from 'folkmoot/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { RespError } from '../../src/clients/redis/resp-connection.ts';
import { fill, free } from '../support/ballast.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { Load, print, untilReplicated, verify } from '../support/load.ts';
import {
  canMount,
  clusterOnSmallDisks,
  DISK_BYTES,
  fillAtOnce,
  isFull,
  metric,
  randomText,
} from '../support/small-disks.ts';

async function untilWritten(load: Load, count: number): Promise<void> {
  while (load.count('acknowledged') < count) await new Promise((resolve) => setTimeout(resolve, 50));
}

describe('disks that fill up', () => {
  test.runIf(canMount)(
    'under load, others take over from one full disk; with all full, writes are refused, reads go on, and nothing is lost',
    async () => {
      const running = await clusterOnSmallDisks(3, 200);
      const load = await Load.start(running, { pace_ms: 0 });
      const tablets = (await running.status()).tablets.map(({ id }) => id);
      await untilWritten(load, 300);
      const victim = running.nodes[1] as ClusterNode;
      await fill(victim);
      await running.waitFor(isFull(running, victim), { what: 'a full disk' });
      await running.waitFor((status) => status.tablets.every(({ leader }) => leader !== 0 && leader !== victim.id), {
        timeout_ms: 30_000,
        what: 'other leaders',
      });
      await load.untilAcknowledged(tablets, performance.now());

      await Promise.all(running.nodes.filter((node) => node !== victim).map(fill));
      for (const node of running.nodes) await running.waitFor(isFull(running, node), { what: 'a full disk' });
      const [first] = running.nodes;
      if (first === undefined) throw new Error('three nodes');
      const client = connectRedis({ host: first.host, port: first.ports.redisSingle }, 30_000);
      const refusal = await client.send('SET', 'x', 'y');
      expect(refusal instanceof RespError ? refusal.text : refusal).toMatch(/^MISCONF the disk is full/);
      expect(
        (
          await verify(
            running,
            load.writes.slice(0, 200).filter(({ ended_ms }) => ended_ms > 0),
          )
        ).lost,
      ).toEqual([]);
      const ready = await fetch(`http://${first.host}:${first.ports.admin}/readyz`);
      expect([ready.status, await ready.text()]).toEqual([200, expect.stringContaining('the disk is full on node-1')]);

      for (const node of running.nodes) free(node);
      await load.untilAcknowledged(tablets, performance.now());
      await load.stop();
      client.close();
      await untilReplicated(running);
      const verdict = await verify(running, load.writes);
      print(
        `${verdict.acknowledged} acknowledged, ${verdict.refused} refused, ${verdict.unknown} unknown; ${load.reasons()}`,
      );
      expect([verdict.lost, verdict.undead]).toEqual([[], []]);
      expect(verdict.refused).toBeGreaterThan(0);
      for (const { crashes } of running.nodes) expect(crashes).toEqual([]);
      for (const node of running.nodes) await running.stop(node);
    },
  );

  test.runIf(canMount)(
    'removals pass what waits for room in the stores of three nodes',
    async () => {
      const running = await clusterOnSmallDisks(3, 60_000, Array(3).fill(1.5 * DISK_BYTES));
      const [first] = running.nodes as [ClusterNode];
      const connect = () => connectRedis({ host: first.host, port: first.ports.redisSingle }, 60_000);
      let client = connect();
      onTestFinished(() => client.close());
      const value = randomText(50_000);
      const set = (from: number, count: number) =>
        Promise.all(Array.from({ length: count }, (_, at) => client.send('SET', `k${from + at}`, value)));
      await set(0, 500);
      client.close();
      // A node that stops flushes.
      for (const node of running.nodes) {
        await running.stop(node);
        await running.start(node);
      }
      await untilReplicated(running);
      client = connect();
      // Too little to be flushed before its time.
      await set(500, 240);
      await Promise.all(running.nodes.map(fillAtOnce));
      const refusal = () =>
        client.send('SET', 'x', 'y').then((reply) => (reply instanceof RespError ? reply.text : ''));
      await expect.poll(refusal).toMatch(/^MISCONF/);
      for (const node of running.nodes)
        await expect.poll(() => metric(node, 'folkmoot_store_flushes_aborted_total')).toBeGreaterThan(0);
      expect(String(await client.send('FLUSHALL'))).toBe('OK');
      await expect.poll(refusal).toBe('');
      expect(await client.send('DBSIZE')).toBe(1);
      for (const { crashes } of running.nodes) expect(crashes).toEqual([]);
    },
    300_000,
  );

  test.runIf(canMount)(
    'a full node gives replicas to others that have room, and serves again without a restart',
    async () => {
      // Sparse, and with more room than a node must have left to be given a replica.
      const large = 4 * DISK_BYTES;
      const running = await clusterOnSmallDisks(4, 200, [large, large, large, DISK_BYTES / 2], {
        'balance-after-ms': 2_000,
      });
      const [first, , , small] = running.nodes as [ClusterNode, ClusterNode, ClusterNode, ClusterNode];
      const client = connectRedis({ host: first.host, port: first.ports.redisSingle }, 60_000);
      onTestFinished(() => client.close());
      const value = randomText(50_000);
      let count = 0;
      while (!(await isFull(running, small)())) {
        await Promise.all(Array.from({ length: 20 }, () => client.send('SET', `k${count++}`, value)));
      }
      const replicasOnSmall = async () =>
        (await running.status()).tablets.filter(({ replicas }) => replicas.includes(small.id)).length;
      const before = await replicasOnSmall();
      // It may only have been behind with its flushes.
      for (const end = count + 200; count < end;) await client.send('SET', `k${count++}`, value);
      await expect.poll(replicasOnSmall).toBeLessThan(before);
      await expect.poll(isFull(running, small)).toBe(false);
      await untilReplicated(running, 60_000);
      expect(await replicasOnSmall()).toBeGreaterThan(0);
      for (const { crashes } of running.nodes) expect(crashes).toEqual([]);
    },
    180_000,
  );
});
