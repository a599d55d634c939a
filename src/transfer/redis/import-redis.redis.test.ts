import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { freePorts } from '../../../test/support/ports.ts';
import { hasRedisSource } from '../../../test/support/probes.ts';
import { startRedis } from '../../doors/redis/differential/redis-server.test-support.ts';
import { startDoors, type TestDoors } from '../../doors/redis/door.test-support.ts';
import { homeSlot, slotOfDatabase } from '../../doors/redis/keys/databases.ts';
import type { RawClient } from '../../doors/redis/raw-client.test-support.ts';
import { Outcome } from '../../tablet/operation.ts';
import { exportRdbFile } from './export-file.ts';
import { importRedisFile } from './import-file.ts';
import { importRedis, type RedisImport } from './import-redis.ts';
import { parseRedisUrl, RedisServer } from './server.ts';

const at = ({ socket }: RawClient, path = '', login = '') =>
  parseRedisUrl(`redis://${login}127.0.0.1:${socket.remotePort}${path}`, 0);
const send = (client: RawClient, lines: string) => Promise.all(lines.split('|').map((line) => client.line(line)));
const names = (length: number) => Array.from({ length }, (_, index) => `k${index}`);
const PATIENCE = { timeout: 20_000 };

describe.skipIf(!hasRedisSource())('import from redis-server (skipped where it is not installed)', () => {
  let doors: TestDoors;
  let redis: Awaited<ReturnType<typeof startRedis>>;
  let source: RawClient;
  let target: RawClient;
  let printed: string[];
  beforeEach(async () => {
    doors = await startDoors(3);
    doors.clock.standStill = true;
    redis = await startRedis();
    [source, target, printed] = [redis.client, await doors.single(), []];
  });
  afterEach(async () => {
    redis.server.kill('SIGKILL');
    await doors.stop();
  });
  const run = (job: Partial<RedisImport> = {}) =>
    importRedis({
      source: at(source),
      target: at(target),
      follow: undefined,
      print: (line) => printed.push(line),
      ...job,
    });

  test('copies every type, database and function; a second run writes only what differs', async () => {
    await source.call('MSET', ...Array.from({ length: 1_200 }, (_, index) => index));
    await source.call('FUNCTION', 'LOAD', "#!lua name=lib\nredis.register_function('one', function() return 1 end)");
    await send(
      source,
      `SET \xff\0 ${'\xfe'.repeat(300_000)}|RPUSH l a b|HSET h f v|SADD s 1 2|ZADD z -inf a 0.5 b|SELECT 4|SET t v EX 900`,
    );
    await send(source, 'XADD x 1 f v|XGROUP CREATE x g 0|XREADGROUP GROUP g c STREAMS x >');
    doors.cluster.nextOutcome = Outcome.unknown;
    expect(await run()).toBe(true);
    const reads =
      'SELECT 0|DBSIZE|GET \xff\0|LRANGE l 0 -1|HGETALL h|SMEMBERS s|ZRANGE z 0 -1 WITHSCORES|FCALL one 0|SELECT 4|XPENDING x g|PERSIST t';
    expect(await send(target, reads)).toEqual(await send(source, reads));
    await target.line('SET t other');
    expect(await run()).toBe(true);
    expect(printed).toContain('copy: 607 keys compared, 1 written, 0 left out');
  });

  test('follows changes into another database until it is told to stop', async () => {
    await send(source, 'MSET a 1 b 2|XADD x 1 f v|XGROUP CREATE x g 0|XREADGROUP GROUP g c STREAMS x >');
    const stop = { asked: false };
    const done = run({ source: at(source, '/0'), target: at(target, '/1'), follow: () => stop });
    await expect.poll(() => printed.join(), PATIENCE).toContain('Following');
    await send(source, 'RENAME a c');
    await target.line('SELECT 1');
    await expect.poll(() => target.line('MGET a c'), PATIENCE).toEqual([null, '1']);
    await send(source, 'DEL b|XACK x g 1');
    stop.asked = true;
    expect(await done).toBe(true);
    expect(await send(target, 'EXISTS b|XPENDING x g - + 9')).toEqual([0, []]);
  });

  test('following deletes no key that only the target has', async () => {
    await send(source, 'MSET copied 1 kept 1');
    await send(target, 'SET own mine');
    const stop = { asked: false };
    const done = run({ follow: () => stop });
    await expect.poll(() => printed.join(), PATIENCE).toContain('Following');
    await send(source, 'DEL copied');
    await expect.poll(() => target.line('EXISTS copied'), PATIENCE).toBe(0);
    await send(target, 'SET copied mine');
    await send(source, 'SELECT 2|MSET own other copied other');
    stop.asked = true;
    expect(await done).toBe(true);
    expect(await target.line('MGET own copied')).toEqual(['mine', 'mine']);
    expect(printed.at(-1)).toContain('database 0: 2 keys are only in the target');
  });

  /** Resolves when the first copy is complete. */
  async function follow(job: Partial<RedisImport> = {}) {
    const stop = { asked: false };
    const done = run({ follow: () => stop, ...job });
    done.catch(() => undefined);
    await expect.poll(() => printed.join(), PATIENCE).toContain('Following');
    const cutOver = (): Promise<boolean> => {
      stop.asked = true;
      return done;
    };
    return { done, cutOver };
  }
  const fill = (client: RawClient) =>
    send(client, Array.from({ length: 40 }, (_, index) => `SET k${index} v`).join('|'));

  test('a flush of the source is not copied, nor are the writes after it', async () => {
    await fill(source);
    const { done } = await follow();
    await send(source, 'MULTI|FLUSHALL|SET k1 new|EXEC');
    await expect(done).rejects.toThrow(/database 0 have vanished/);
    expect(await send(target, 'DBSIZE|GET k1')).toEqual([40, 'v']);
  });

  test('a flush is not copied when the only key has just changed', async () => {
    await source.line('RPUSH busy 1');
    const { done } = await follow();
    await send(source, 'MULTI|RPUSH busy 2|FLUSHALL|EXEC');
    await expect(done).rejects.toThrow(/vanished/);
    expect(await target.line('LLEN busy')).toBe(1);
  });

  test('a flush is not copied when most keys are written again at once', async () => {
    await fill(source);
    const { done, cutOver } = await follow();
    await send(source, `MULTI|FLUSHALL|MSET ${names(30).join(' new ')} new|EXEC`);
    void cutOver();
    await expect(done).rejects.toThrow(/vanished/);
    expect(await send(target, 'DBSIZE|GET k1')).toEqual([40, 'v']);
  });

  test.each(['FLUSHDB', 'a new view'])('the only key of a cluster has just changed before %s', async (event) => {
    await send(target, 'SELECT 1|RPUSH busy 1');
    const { cutOver } = await follow({ source: at(await doors.single(2)), target: at(source) });
    if (event === 'FLUSHDB') {
      await send(target, 'MULTI|RPUSH busy 2|FLUSHDB|EXEC');
      await expect(cutOver()).rejects.toThrow(/vanished/);
    } else {
      await target.line('LPOP busy');
      doors.cluster.version += 1;
      expect(await cutOver()).toBe(true);
    }
    expect(await source.last('SELECT 1|LLEN busy')).toBe(event === 'FLUSHDB' ? 1 : 0);
  });

  test('a cluster that lists no database for want of a leader is not taken to be empty', async () => {
    await send(target, 'SWAPDB 0 15|SET k v');
    const rig = doors.cluster;
    const { tablets } = rig;
    const home = homeSlot(slotOfDatabase(15));
    const lost = tablets.find(({ slotFirst, slotLast }) => home < slotFirst || home > slotLast) as (typeof tablets)[0];
    const { leader } = lost;
    rig.setLeader(lost.id, 0);
    let isOver = false;
    const done = run({ source: at(target), target: at(source) }).finally(() => (isOver = true));
    const asked = async () =>
      Number(/cmdstat_dbsize:calls=(\d+)/.exec(String(await target.line('INFO commandstats')))?.[1]);
    await expect.poll(async () => isOver || (await asked()) > 1, PATIENCE).toBe(true);
    rig.setLeader(lost.id, leader);
    expect(await done).toBe(true);
    expect(await source.line('GET k')).toBe('v');
  });

  test('the cutover notices that the target has lost keys that expire', async () => {
    await send(source, 'SET a v EX 900|SET b v EX 900');
    const { cutOver } = await follow();
    await target.line('FLUSHALL');
    expect(await cutOver()).toBe(true);
    expect(await target.line('DBSIZE')).toBe(2);
  });

  test('the cutover notices evictions in a target that has keys of its own', async () => {
    await fill(source);
    await target.line('SET session v EX 900');
    const { cutOver } = await follow({ source: at(target), target: at(source) });
    await source.line('CONFIG SET maxmemory-policy volatile-lru maxmemory 1');
    await expect.poll(() => source.line('EXISTS session'), PATIENCE).toBe(0);
    await source.line('CONFIG SET maxmemory 0');
    expect(await cutOver()).toBe(true);
    expect(await source.line('GET session')).toBe('v');
  });

  test.each([
    [40, 'SWAPDB 2 3'],
    [40, 'CLIENT KILL TYPE normal'],
    [10, 'SELECT 1|FLUSHDB'],
  ])('goes on when %i of 40 keys are deleted just before %s', async (count, lines) => {
    await fill(source);
    const { cutOver } = await follow({ source: at(source, '/0') });
    await send(source, `MULTI|DEL ${names(count).join(' ')}|${lines}|EXEC`);
    expect(await cutOver()).toBe(true);
    expect(await target.line('DBSIZE')).toBe(40 - count);
  });

  test('notices SWAPDB, of which Redis reports nothing', async () => {
    await send(source, 'SET k zero|SELECT 1|SET k one');
    const { cutOver } = await follow();
    await source.line('SWAPDB 0 1');
    expect(await cutOver()).toBe(true);
    expect(await send(target, 'GET k|SELECT 1|GET k')).toEqual(['one', 'OK', 'zero']);
  });

  test.each(['with its AOF', 'from an older snapshot', 'with an AOF that is empty'])(
    'the source restarts %s',
    async (way) => {
      const [folder, empty] = [0, 1].map(() => mkdtempSync(join(tmpdir(), 'folkmoot-restart-'))) as [string, string];
      onTestFinished(() => {
        for (const each of [folder, empty]) rmSync(each, { recursive: true, maxRetries: 5 });
      });
      const log = ['--appendonly', way.includes('AOF') ? 'yes' : 'no', '--appendfsync', 'always'];
      const first = await startRedis('--dir', folder, ...log);
      onTestFinished(() => void first.server.kill('SIGKILL'));
      const address = at(first.client);
      await fill(first.client);
      await send(first.client, 'SAVE|SET k1 newer');
      const { done, cutOver } = await follow({ source: address });
      first.server.kill('SIGKILL');
      await once(first.server, 'exit');
      const flags = [
        '--port',
        String(address.port),
        '--bind',
        '127.0.0.1',
        '--dir',
        way.includes('empty') ? empty : folder,
      ];
      const second = spawn('redis-server', [...flags, ...log], { stdio: 'ignore' });
      onTestFinished(() => void second.kill('SIGKILL'));
      if (way === 'with its AOF') {
        await expect.poll(() => printed.join(), PATIENCE).toContain('Ready');
        expect(await cutOver()).toBe(true);
      } else await expect(done).rejects.toThrow(way.includes('empty') ? /vanished/ : /restarted without an AOF/);
      expect(await send(target, 'DBSIZE|GET k1')).toEqual([40, 'newer']);
    },
  );

  test('the cutover notices a target that was flushed, and a lifetime that was extended a little', async () => {
    await fill(source);
    const { cutOver } = await follow();
    await target.line('FLUSHALL');
    await source.line('SET lock v PX 900000');
    await expect.poll(() => target.line('PTTL lock'), PATIENCE).toBeGreaterThan(0);
    await source.line('PEXPIRE lock 904000');
    await expect.poll(() => target.line('PTTL lock'), PATIENCE).toBeGreaterThan(900_000);
    expect(await cutOver()).toBe(true);
    expect(await target.line('DBSIZE')).toBe(41);
  });

  test('a key that could not be copied is not deleted, and fails the cutover only while it exists', async () => {
    await send(source, 'MSET open 1 own 2');
    await send(target, 'SET own mine|ACL SETUSER writer on >secret +@all ~open %R~own');
    const job = { target: at(target, '', 'writer:secret@') };
    expect(await (await follow(job)).cutOver()).toBe(false);
    printed.length = 0;
    const { cutOver } = await follow(job);
    await source.line('DEL own');
    expect(await cutOver()).toBe(true);
    expect(await target.line('GET own')).toBe('mine');
  });

  test('names a large key that keeps changing, and fails a cutover while a client writes', async () => {
    await source.call('SET', 'large', randomBytes(1_200_000));
    const { cutOver } = await follow();
    let isWriting = true;
    const writing = (async () => {
      while (isWriting) await source.line('APPEND large x');
    })();
    await expect.poll(() => printed.join(), PATIENCE).toMatch(/warning: "large" of database 0 has 1\.\d MB/);
    expect(await cutOver()).toBe(false);
    isWriting = false;
    await writing;
    expect(printed.at(-1)).toContain('still being written to');
  });

  test('follows a Redis Cluster to the replica that takes over', { timeout: 120_000 }, async () => {
    const node = async () => {
      const folder = mkdtempSync(join(tmpdir(), 'folkmoot-failover-'));
      const { peer } = await freePorts();
      const flags = ['--cluster-enabled', 'yes', '--cluster-port', String(peer), '--repl-diskless-sync-delay', '0'];
      const started = await startRedis('--dir', folder, ...flags);
      onTestFinished(() => {
        started.server.kill('SIGKILL');
        rmSync(folder, { recursive: true, maxRetries: 5 });
      });
      return { ...started, peer };
    };
    const [primary, replica] = [await node(), await node()];
    await send(
      primary.client,
      `CLUSTER ADDSLOTSRANGE 0 16383|CLUSTER MEET 127.0.0.1 ${at(replica.client).port} ${replica.peer}`,
    );
    const id = await primary.client.line('CLUSTER MYID');
    await expect.poll(() => replica.client.line(`CLUSTER REPLICATE ${id}`), PATIENCE).toBe('OK');
    await expect.poll(() => primary.client.line('SET gone v'), PATIENCE).toBe('OK');
    await fill(primary.client);
    await expect.poll(() => replica.client.line('DBSIZE'), PATIENCE).toBe(41);
    const slots = async () => String(await primary.client.line('CLUSTER SLOTS'));
    await expect.poll(slots, PATIENCE).toContain(String(at(replica.client).port));
    const { cutOver } = await follow({ source: at(primary.client) });
    primary.server.kill('SIGKILL');
    await replica.client.line('CLUSTER FAILOVER TAKEOVER');
    await expect.poll(() => replica.client.line('DEL gone'), PATIENCE).toBe(1);
    await replica.client.line('SET k1 newer');
    expect(await cutOver()).toBe(true);
    expect(await send(target, 'DBSIZE|GET k1')).toEqual([40, 'newer']);
  });

  test.each([true, false])('on the way back, the cutover compares all keys if SYNC fails: %s', async (isSlow) => {
    if (isSlow) {
      const { batch } = RedisServer.prototype;
      const spy = vi.spyOn(RedisServer.prototype, 'batch');
      spy.mockImplementation(function (this: RedisServer, database, commands) {
        return batch.call(this, database, commands[0]?.[2] === 'SYNC' ? [['CLIENT', 'UNKNOWN']] : commands);
      });
      onTestFinished(() => spy.mockRestore());
    }
    await fill(target);
    const { cutOver } = await follow({ source: at(target), target: at(source) });
    await target.line('DEL k1');
    expect(await cutOver()).toBe(true);
    expect(await source.line('DBSIZE')).toBe(39);
    expect(printed.join().includes('cannot confirm')).toBe(isSlow);
  });

  test('reads each primary of a cluster', async () => {
    const cluster = await startDoors(3);
    onTestFinished(() => cluster.stop());
    await send(await cluster.single(), [...'abcdefghij'].map((key) => `SET ${key} v`).join('|'));
    expect(await run({ source: at(await cluster.clustered()) })).toBe(true);
    expect(await target.line('DBSIZE')).toBe(10);
  });

  test('redis-server loads an export, and what it saves is imported unless it is damaged', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-rdb-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const path = join(folder, 'dump.rdb');
    const print = (line: string) => printed.push(line);
    await target.call('FUNCTION', 'LOAD', "#!lua name=lib\nredis.register_function('one', function() return 1 end)");
    await send(target, `SET \xff ${'\xfe'.repeat(1_500_000)}|ZADD z 1 a|SELECT 4|SET t v EX 900|SET u v|XADD x 1 f v`);
    expect(await exportRdbFile(at(target), path, print)).toBe(true);
    const loaded = await startRedis('--dir', folder, '--rdbcompression', 'no');
    onTestFinished(() => void loaded.server.kill('SIGKILL'));
    await loaded.client.line('SAVE');
    const reads = 'SELECT 0|STRLEN \xff|ZSCORE z a|FCALL one 0|SELECT 4|XLEN x|PERSIST t|PERSIST u';
    const expected = ['OK', 1_500_000, '1', 1, 'OK', 1, 1, 0];
    expect(await send(loaded.client, reads)).toEqual(expected);

    await send(target, 'FLUSHALL|FUNCTION FLUSH');
    const saved = readFileSync(path);
    for (const damaged of [saved.subarray(0, -20), Buffer.from(saved).fill(0, 9_000, 9_001), '']) {
      writeFileSync(path, damaged);
      await expect(importRedisFile(path, at(target), print)).rejects.toThrow(/cut off|checksum/);
    }
    expect(doors.cluster.entries().size).toBe(0);
    writeFileSync(path, saved);
    expect(await importRedisFile(path, at(target), print)).toBe(true);
    expect(await send(target, reads)).toEqual(expected);
  });

  test('says what it cannot do', async () => {
    await expect(run({ target: at(await doors.clustered()) })).rejects.toThrow(/cluster port/);
    await send(source, 'MSET open 1 hidden 2|ACL SETUSER reader on >secret +@all ~open');
    await expect(run({ source: at(source, '', 'reader:wrong@') })).rejects.toThrow(/WRONGPASS/);
    expect(await run({ source: at(source, '', 'reader:secret@') })).toBe(false);
    expect(printed.join()).toContain('left out: "hidden": NOPERM');
  });
});
