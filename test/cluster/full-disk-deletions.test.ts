import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, rmSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import cassandra from 'cassandra-driver';
import type { ClusterNode } from 'folkmoot/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { RespError } from '../../src/clients/redis/resp-connection.ts';
import { whileFilled } from '../support/ballast.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { untilReplicated } from '../support/load.ts';
import { canMount, clusterOnSmallDisks, DISK_BYTES, metric, randomText } from '../support/small-disks.ts';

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
