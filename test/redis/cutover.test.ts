/** `folkmoot import --follow` between a real Redis and a real cluster, in both directions, under writes and faults. */

import { connect, createServer, type Socket } from 'node:net';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { RespConnection, RespError, type RespValue } from '../../src/clients/redis/resp-connection.ts';
import { startRedis } from '../../src/doors/redis/differential/redis-server.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands, RunningCommand, until } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { hasRedisSource } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const PATIENT = { timeout: 240_000 };
const QUIET_KEYS = 1_500;
const BUSY_KEYS = 60;

/** A client that reconnects. */
class Client {
  readonly host: string;
  readonly port: number;
  #connection: RespConnection | undefined;

  constructor(host: string, port: number) {
    [this.host, this.port] = [host, port];
    onTestFinished(() => this.#connection?.close());
  }

  send(line: string): Promise<RespValue> {
    if (this.#connection?.lost !== false) this.#connection = new RespConnection(this.host, this.port);
    return this.#connection.send(...line.split(' '));
  }

  /** Until it is done, so only for what may be repeated. */
  async insist(line: string): Promise<RespValue> {
    let reply: RespValue = null;
    const isDone = async (): Promise<boolean> => {
      reply = await this.send(line).catch(() => new RespError('lost'));
      return !(reply instanceof RespError);
    };
    await until(line, isDone, DEADLINE_MS);
    return reply;
  }

  async content(): Promise<Record<string, unknown>> {
    const read = async (key: string) => {
      if (key === 'stream') return [await this.insist('XRANGE stream - +'), await this.insist('XPENDING stream group')];
      const value = await this.insist(key.startsWith('list') ? `LRANGE ${key} 0 -1` : `GET ${key}`);
      return [value, (await this.insist(`TTL ${key}`)) === -1];
    };
    const keys = (await this.insist('KEYS *')) as string[];
    return Object.fromEntries(await Promise.all(keys.map(async (key) => [key, await read(key)])));
  }
}

/** Between the import and a server. */
async function startRelay({ host, port }: Client) {
  const sockets = new Set<Socket>();
  let isCut = false;
  const server = createServer((near) => {
    if (isCut) return void near.destroy();
    const far = connect(port, host);
    for (const [from, to] of [[near, far] as const, [far, near] as const]) {
      sockets.add(from.setNoDelay(true));
      from.on('error', () => undefined).on('close', () => to.destroy());
      from.pipe(to);
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const setCut = (value: boolean): void => {
    isCut = value;
    if (isCut) for (const socket of sockets) socket.destroy();
  };
  onTestFinished(() => {
    setCut(true);
    server.close();
  });
  return { url: `redis://127.0.0.1:${(server.address() as { port: number }).port}`, setCut };
}

/** Resolves, when it is called, after the last write. */
function keepWriting(client: Client): () => Promise<void> {
  let isStopped = false;
  const writing = (async () => {
    for (let count = 0; !isStopped; count += 1) {
      const lines = [`SET busy${count % BUSY_KEYS} ${count}`, `DEL busy${(7 * count) % BUSY_KEYS}`];
      lines.push(
        `SET timed${count % 5} ${count} EX 900`,
        `RPUSH list${count % 3} ${count}`,
        `LTRIM list${count % 3} -9 -1`,
      );
      for (const line of lines) await client.insist(line);
      await new Promise((resolve) => setTimeout(resolve, 40));
    }
  })();
  const stop = (): Promise<void> => {
    isStopped = true;
    return writing;
  };
  onTestFinished(stop);
  return stop;
}

describe.skipIf(!hasRedisSource())(`a cutover${needs(hasRedisSource(), 'redis-server')}`, () => {
  let cluster: Cluster;
  beforeAll(async () => {
    cluster = await createCalmCluster({ nodes: 3, tablets: 3 });
  }, PATIENT.timeout);
  afterAll(() => cluster.close());
  const at = ({ host, ports }: ClusterNode): Client => new Client(host, ports.redisSingle);

  test.each(['into the cluster', 'back to Redis'])(
    '%s rides out faults and compares few keys',
    PATIENT,
    async (way) => {
      onTestFinished(killCommands);
      const [door, other, third] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
      const started = await startRedis();
      onTestFinished(() => void started.server.kill('SIGKILL'));
      const redis = new Client('127.0.0.1', started.client.socket.remotePort ?? 0);
      const isBack = way === 'back to Redis';
      const [source, target] = isBack ? [at(third), redis] : [redis, at(third)];
      const [atRedis, atCluster] = [await startRelay(redis), await startRelay(at(door))];
      const [from, to] = isBack ? [atCluster, atRedis] : [atRedis, atCluster];

      await at(third).insist('FLUSHALL');
      await Promise.all(Array.from({ length: QUIET_KEYS }, (_, index) => source.insist(`SET quiet${index} ${index}`)));
      for (const line of ['XADD stream 1 f v', 'XADD stream 2 f v', 'XGROUP CREATE stream group 0'])
        await source.insist(line);
      await target.insist('SET own mine');
      const stopWriting = keepWriting(source);
      const command = new RunningCommand(['import', from.url, `--to=${to.url}`, '--follow']);
      await command.printed(/^Following/m);

      let deleted = 0;
      const deleteOne = (): Promise<unknown> => source.insist(`DEL quiet${deleted++}`);
      const followed = async (): Promise<void> => {
        await deleteOne();
        const keys = Array.from({ length: deleted }, (_, index) => `quiet${index}`).join(' ');
        const isThere = async (): Promise<boolean> => {
          expect(command.process.exitCode, command.stdout + command.stderr).toBeNull();
          return (await target.insist(`EXISTS ${keys}`)) === 0;
        };
        await until('the deletions', isThere, DEADLINE_MS);
      };

      await cluster.split((await cluster.status()).tablets.at(isBack ? 0 : -1)?.id ?? 0);
      await followed();
      for (const victim of [other, door]) {
        await cluster.transfer(`quiet${deleted}`, victim);
        await cluster.kill(victim);
        await deleteOne();
        if (victim === door) await command.printed(/^waiting, lag \d/m);
        await cluster.start(victim);
        await followed();
      }
      for (const relay of [from, to]) {
        const before = command.stdout.length;
        relay.setCut(true);
        await deleteOne();
        await until('the wait', () => command.stdout.includes('waiting, lag', before), DEADLINE_MS);
        relay.setCut(false);
        await followed();
      }
      await command.printed(/^follow, lag \d+\.\d s: /m);
      const isReady = (): boolean => command.stdout.lastIndexOf('Ready') > command.stdout.lastIndexOf('Comparing');
      await until('the comparison', isReady, DEADLINE_MS);

      await stopWriting();
      await source.insist('XREADGROUP GROUP group consumer STREAMS stream >');
      await deleteOne();
      for (const each of isBack ? cluster.nodes.map(at) : [redis]) {
        await each.insist('CLIENT PAUSE 600000 WRITE');
        if (isBack) onTestFinished(async () => void (await each.insist('CLIENT UNPAUSE')));
      }
      command.signal('SIGINT');
      expect((await command.ended).code, command.stdout + command.stderr).toBe(0);
      expect(await target.content()).toEqual({ ...(await source.content()), own: ['mine', true] });
      expect(Number(/^check: (\d+) keys compared/m.exec(command.stdout)?.[1])).toBeLessThan(QUIET_KEYS / 2);
    },
  );

  test('a flush of the cluster through another node leaves the copy in Redis alone', PATIENT, async () => {
    onTestFinished(killCommands);
    const [door, other] = cluster.nodes.map(at) as [Client, Client];
    const { server, client: redis } = await startRedis();
    onTestFinished(() => void server.kill('SIGKILL'));
    await other.insist('FLUSHALL');
    await Promise.all(Array.from({ length: 100 }, (_, index) => other.insist(`SET quiet${index} ${index}`)));
    const to = `--to=redis://127.0.0.1:${redis.socket.remotePort}`;
    const command = new RunningCommand(['import', `redis://${door.host}:${door.port}`, to, '--follow']);
    await command.printed(/^Following/m);
    await other.insist('FLUSHALL');
    const { code, stderr } = await command.ended;
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining('have vanished from the source')]);
    expect(await redis.line('DBSIZE')).toBe(100);
  });
});
