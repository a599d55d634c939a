/**
 * Each node has an ext4 of its own, in a file that is mounted in a namespace of the node's process and goes with it. Needs root on
 * Linux.
 */

import { spawn, spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import cassandra from 'cassandra-driver';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { RespError } from '../../src/clients/redis/resp-connection.ts';
import { freeAddresses } from '../../src/node/launch/addresses.ts';
import { fill, free, whileFilled } from '../support/ballast.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { Load, print, untilReplicated, verify } from '../support/load.ts';
import { works } from '../support/probes.ts';

const DISK_BYTES = 160 * 1024 * 1024;
/** In memory where there is room for them: filling a disk is much to write. */
const IMAGES = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();
const MOUNT = 'mkdir -p "$1" && mount -o loop "$0" "$1" && shift && exec "$@"';

const canMount = ((): boolean => {
  const folder = mkdtempSync(join(IMAGES, 'folkmoot-mount-'));
  const image = join(folder, 'image');
  try {
    makeDisk(image);
    return works('unshare', '-m', 'sh', '-c', MOUNT, image, join(folder, 'at'), 'true');
  } catch {
    return false;
  } finally {
    rmSync(folder, { recursive: true });
  }
})();

function makeDisk(image: string, bytes = DISK_BYTES): void {
  writeFileSync(image, '');
  truncateSync(image, bytes);
  if (spawnSync('mkfs.ext4', ['-q', '-F', '-m', '0', image]).status !== 0) throw new Error('mkfs.ext4 failed');
}

async function clusterOnSmallDisks(
  nodes: number,
  flushInterval_ms = 200,
  disk_bytes: readonly number[] = [],
  options: Record<string, number> = {},
): Promise<Cluster> {
  const folder = mkdtempSync(join(IMAGES, 'folkmoot-full-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const addresses = (await freeAddresses(nodes, 0)).map((address, index) => {
    const image = join(folder, `disk-${index + 1}`);
    makeDisk(image, disk_bytes[index]);
    const at = join(folder, `node-${index + 1}`);
    return { ...address, launcher: ['unshare', '-m', 'sh', '-c', MOUNT, image, at] };
  });
  const cluster = await createCalmCluster({
    nodes,
    tablets: 6,
    addresses,
    dataFolder: folder,
    options: {
      postgres: 'off',
      'wal-segment-bytes': 8 * 1024 * 1024,
      'flush-interval-ms': flushInterval_ms,
      ...options,
    },
  });
  onTestFinished(() => cluster.close());
  return cluster;
}

async function untilWritten(load: Load, count: number): Promise<void> {
  while (load.count('acknowledged') < count) await new Promise((resolve) => setTimeout(resolve, 50));
}

/** Of so many characters, which do not compress. */
const randomText = (length: number): string => randomBytes(length).toString('base64').slice(0, length);

/** A node that sees its disk fill up flushes while it can. */
function fillAtOnce(node: ClusterNode): Promise<void> {
  const folder = join(`/proc/${node.pid}/root`, node.dataFolder);
  const { bavail, bsize } = statfsSync(folder);
  const length = String(bavail * bsize - 1024 * 1024);
  // Where the node has taken some meanwhile, this takes all that is left and fails.
  const { error } = spawnSync('fallocate', ['-l', length, join(folder, 'taken')]);
  if (error !== undefined) throw error;
  return fill(node);
}

async function metric({ host, ports }: ClusterNode, name: string): Promise<number> {
  const text = await (await fetch(`http://${host}:${ports.admin}/metrics`)).text();
  return Number(new RegExp(`^${name}\\S* (\\S+)`, 'm').exec(text)?.[1]);
}

const isFull = (cluster: Cluster, node: ClusterNode) => async (): Promise<boolean> =>
  (await cluster.status(node)).nodes.find(({ id }) => id === node.id)?.diskFull === true;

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

describe('data that is deleted', () => {
  test.runIf(canMount)(
    'a volume that data has filled is emptied, also after a restart, and takes writes again',
    async () => {
      const running = await clusterOnSmallDisks(1, 200, [DISK_BYTES / 2]);
      const node = running.nodes[0] as ClusterNode;
      const connect = () => connectRedis({ host: node.host, port: node.ports.redisSingle }, 60_000);
      let client = connect();
      onTestFinished(() => client.close());
      const send = (...command: string[]): Promise<string> =>
        client.send(...command).then((reply) => (reply instanceof RespError ? reply.text : String(reply)));
      const value = randomText(20_000);
      /** Returns how many were written before the disk stayed full for a while: a store that is only behind catches up. */
      const fillWith = async (write: (number: number) => Promise<string>): Promise<number> => {
        let count = 0;
        for (let refusals = 0; refusals < 15;) {
          const replies = await Promise.all(Array.from({ length: 50 }, (_, at) => write(count + at)));
          if (replies.includes('OK')) count += 50;
          refusals = replies.some((reply) => reply.includes('disk is full')) ? refusals + 1 : 0;
          if (refusals > 0) await new Promise((resolve) => setTimeout(resolve, 100));
        }
        return count;
      };
      const fillWithKeys = () => fillWith((number) => send('SET', `k${number}`, value));
      const untilWritable = () => expect.poll(() => send('SET', 'x', 'y')).toBe('OK');

      const moving = "redis.call('del', KEYS[1]); redis.pcall('set', KEYS[1], 'x')";
      let count = 0;
      for (;;) {
        await send('HSET', 'hash', 'a', '1', 'b', '2', 'c', '3');
        count = await fillWithKeys();
        expect(await send('DEL', 'k0')).toBe('1');
        expect(await send('HDEL', 'hash', 'a')).toBe('1');
        expect(await send('EVAL', "return redis.call('del', KEYS[1])", '1', 'k3')).toBe('1');
        const moved = await send('EVAL', moving, '1', 'k1');
        await send('MULTI');
        await send('HDEL', 'hash', 'b');
        expect(await send('EXEC')).toBe('1');
        if (moved.startsWith('MISCONF')) break;
        // The script may write only if the store has caught up, and there is room again. Then the disk is filled anew.
        expect(await send('SET', 'x', 'y')).toBe('OK');
        expect(await send('FLUSHALL')).toBe('OK');
        await untilWritable();
      }
      await running.kill(node);
      await running.start(node);
      client = connect();
      expect([await send('EXISTS', 'k0'), await send('HKEYS', 'hash'), await send('GET', 'k1')]).toEqual([
        '0',
        'c',
        value,
      ]);
      const removed = await send('UNLINK', ...Array.from({ length: count / 2 }, (_, at) => `k${2 * at}`));
      expect(Number(removed)).toBeGreaterThan(count / 4);
      await untilWritable();

      await fillWithKeys();
      expect(await send('FLUSHALL')).toBe('OK');
      await untilWritable();
      // Entries of more than a batch, until the WAL has gone through its segments.
      const large = randomText(2_000_000);
      for (let times = 0; times < 10; times++) await expect.poll(() => send('SET', 'large', large)).toBe('OK');
      await expect.poll(() => metric(node, 'folkmoot_wal_segments')).toBe(1);
      expect(await send('DEL', 'large')).toBe('1');
      await untilWritable();

      const driver = new cassandra.Client({
        contactPoints: [`${node.host}:${node.ports.cql}`],
        localDataCenter: 'datacenter1',
        credentials: { username: 'cassandra', password: 'cassandra' },
        socketOptions: { readTimeout: 60_000 },
      });
      onTestFinished(() => driver.shutdown());
      await driver.execute(
        "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
      );
      await driver.execute('CREATE TABLE ks.t (k int PRIMARY KEY, v text)');
      const insert = (number: number): Promise<string> =>
        driver
          .execute('INSERT INTO ks.t (k, v) VALUES (?, ?)', [number, value], { prepare: true })
          .then(() => 'OK', String);
      for (const statement of ['TRUNCATE ks.t', 'DROP TABLE ks.t']) {
        expect(await fillWith(insert)).toBeGreaterThan(100);
        await driver.execute('DELETE FROM ks.t WHERE k = 1');
        await driver.execute(statement);
        await untilWritable();
      }
      expect(node.crashes).toEqual([]);
    },
    300_000,
  );

  test.runIf(canMount)(
    'a node starts without a free byte',
    async () => {
      const running = await clusterOnSmallDisks(1, 200);
      const node = running.nodes[0] as ClusterNode;
      const connect = () => connectRedis({ host: node.host, port: node.ports.redisSingle }, 60_000);
      let client = connect();
      onTestFinished(() => client.close());
      const value = randomText(100_000);
      const keys = Array.from({ length: 50 }, (_, number) => `k${number}`);
      for (const key of keys) expect(await client.send('SET', key, value)).toBe('OK');
      const folder = join(`/proc/${node.pid}/root`, node.dataFolder);
      const hasReserve = () => readdirSync(join(folder, 'store')).some((name) => name.endsWith('.reserve'));
      await expect.poll(hasReserve).toBe(true);
      // The mount has to outlive the node, which gives up files when its disk fills.
      const holder = spawn('nsenter', ['-m', '-t', String(node.pid), 'sh', '-c', 'echo && exec cat']);
      onTestFinished(() => void holder.kill());
      await once(holder.stdout, 'data');
      await running.kill(node);
      const mounted = join(`/proc/${holder.pid}/root`, node.dataFolder);
      rmSync(join(mounted, 'process.lock'), { force: true });
      spawnSync('sync', ['-f', mounted]);
      spawnSync('fallocate', ['-l', String(DISK_BYTES), join(mounted, 'taken')]);
      expect(statfsSync(mounted).bavail).toBeLessThan(16);
      holder.kill();
      await once(holder, 'exit');
      await running.start(node);
      client = connect();
      expect([await client.send('EXISTS', ...keys), String(await client.send('GET', 'k7')) === value]).toEqual([
        50,
        true,
      ]);
    },
    180_000,
  );

  test.runIf(canMount)(
    'data fills one node and then all, and deleting it, as the doctor advises, brings all back without a restart',
    async () => {
      const running = await clusterOnSmallDisks(3, 200, [DISK_BYTES, DISK_BYTES, DISK_BYTES / 2]);
      const [first, second, small] = running.nodes as [ClusterNode, ClusterNode, ClusterNode];
      const client = connectRedis({ host: first.host, port: first.ports.redisSingle }, 60_000);
      onTestFinished(() => client.close());
      const send = (...command: string[]): Promise<string> =>
        client.send(...command).then((reply) => (reply instanceof RespError ? reply.text : String(reply)));
      const fullNodes = async () =>
        (await running.status(first)).nodes.filter(({ diskFull }) => diskFull).map(({ id }) => id);
      const value = randomText(50_000);
      let count = 0;
      /** Returns the nodes as they were seen, since a flush can give one of them room again at once. */
      const writeUntilFull = async (nodes: number): Promise<number[]> => {
        for (;;) {
          const full = await fullNodes();
          if (full.length >= nodes) return full;
          await Promise.all(Array.from({ length: 20 }, () => send('SET', `k${count++}`, value)));
        }
      };

      expect(await writeUntilFull(1)).toEqual([small.id]);
      await writeUntilFull(2);
      // The last one would have room for good, now that nothing is written.
      await whileFilled([first, second], async () => {
        await expect.poll(fullNodes).toHaveLength(3);
        expect(await send('SET', 'x', 'y')).toMatch(/^MISCONF/);
        const doctor = await folkmoot('doctor', `--host=${first.host}:${first.ports.admin}`);
        expect(doctor.stdout).toMatch(/the disk of node-3 is full.*delete data: DEL, FLUSHALL/s);
        expect(doctor.stdout).toMatch(/before production:.*node-3 has only [^,]*MB of disk/s);
      });

      expect(await send('FLUSHALL')).toBe('OK');
      await expect.poll(fullNodes).toEqual([]);
      await untilReplicated(running);
      // From here on no write commits without the node that was full first.
      await running.stop(second);
      for (let key = 0; key < 50; key++) await expect.poll(() => send('SET', `after${key}`, value)).toBe('OK');
      expect(await send('DBSIZE')).toBe('50');
      for (const { crashes } of running.nodes) expect(crashes).toEqual([]);
    },
    180_000,
  );
});
