/** Programs for one Redis and for Sentinel: database 0 on one tablet, and unmodified clients that find their node by the sentinel port. */
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { RespConnection } from '../../src/clients/redis/resp-connection.ts';
import { startRedis } from '../../src/doors/redis/differential/redis-server.test-support.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { command } from '../support/asking.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot, killCommands, RunningCommand } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { print } from '../support/load.ts';
import { freePorts } from '../support/ports.ts';
import { CURRENT, GO_SENTINEL, hasCurrent, hasRedisSource, jarsOf, pythonWith } from '../support/probes.ts';
import { needs } from '../support/programs.ts';
import { StartedNodes } from '../support/started-nodes.ts';

const POLL = { timeout: DEADLINE_MS };
const PASSWORD = 'admin-secret';
const program = (name: string): string => fileURLToPath(new URL(`../support/sentinel/${name}`, import.meta.url));
const [python, jars] = [pythonWith('redis.sentinel'), jarsOf('examples/java')];
const hasClients = python !== undefined && jars !== undefined && GO_SENTINEL !== undefined;
const CLIENTS: Record<string, [string, ...string[]]> = {
  ioredis: [process.execPath, program('clients.js'), 'ioredis'],
  'node-redis': [process.execPath, program('clients.js'), 'node-redis'],
  'redis-py': [python ?? '', program('client.py')],
  'go-redis': [GO_SENTINEL ?? ''],
  Jedis: ['java', '-XX:TieredStopAtLevel=1', '-cp', `${jars}/*`, program('Client.java')],
};

function connect(host: string, port = 0, onPush?: (value: unknown) => void): RespConnection {
  const connection = new RespConnection(host, port, { timeout_ms: 30_000, onPush });
  onTestFinished(() => connection.close());
  return connection;
}

async function logIn(node: ClusterNode, port = node.ports.sentinel, onPush?: (value: unknown) => void) {
  const connection = connect(node.host, port, onPush);
  await connection.send('HELLO', onPush === undefined ? '2' : '3', 'AUTH', 'admin', PASSWORD);
  return connection;
}

describe('a cluster with sentinel ports, and database 0 on one tablet', () => {
  let cluster: Cluster;
  let first: ClusterNode;

  const masterAt = async (node: ClusterNode) =>
    (await logIn(node)).send('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster');
  const addressOf = ({ host, ports }: ClusterNode): string[] => [host, String(ports.redisSingle)];
  async function agreedMaster(): Promise<ClusterNode> {
    const running = cluster.nodes.filter((node) => node.running);
    let master: ClusterNode | undefined;
    await cluster.waitFor(async () => {
      const answers = (await Promise.all(running.map(masterAt))).map(String);
      master = running.find((node) => answers.every((answer) => answer === addressOf(node).join()));
      return master !== undefined;
    });
    return master as ClusterNode;
  }

  beforeAll(async () => {
    const login = { auth: 'on', superuser: 'admin', 'superuser-password': PASSWORD };
    const options = { ...login, postgres: 'off', 'redis-keys': 'together', 'sentinel-names': 'mymaster,other' };
    cluster = await createCalmCluster({ tablets: 3, sentinel: true, options });
    first = cluster.nodes[0] as ClusterNode;
  });

  afterAll(async () => {
    await killCommands();
    await cluster?.close();
  });

  test('any keys of database 0 are used together through every node, and status says so', async () => {
    for (const node of cluster.nodes) {
      const redis = await logIn(node, node.ports.redisSingle);
      expect(await redis.send('MSET', 'a', node.name, 'b', '2')).toBe('OK');
      const replies = ['MULTI', 'RENAME a c', 'INCR b', 'EXEC'].map((line) => redis.send(...line.split(' ')));
      expect((await Promise.all(replies)).at(-1)).toEqual(['OK', 3]);
    }
    const seeds = [{ host: first.host, port: first.ports.redis }];
    const clustered = new Redis.Cluster(seeds, { redisOptions: { username: 'admin', password: PASSWORD } });
    onTestFinished(() => clustered.disconnect());
    expect([await clustered.get('b'), await clustered.get('c')]).toEqual(['3', 'node-3']);
    expect((await command(first, 'status')).stdout).toContain('Redis database 0 is together on one tablet');
  });

  test('a sentinel tells nothing before a login, and ends the connection of a user who is removed', async () => {
    const redis = await logIn(first, first.ports.redisSingle);
    await redis.send('ACL', 'SETUSER', 'reader', 'on', '>reader-secret');
    const sentinel = connect(first.host, first.ports.sentinel);
    expect(await sentinel.send('SENTINEL', 'MASTERS')).toMatchObject({ prefix: 'NOAUTH' });
    expect(await sentinel.send('AUTH', 'reader', 'wrong')).toMatchObject({ prefix: 'WRONGPASS' });
    expect(String(await redis.send('ACL', 'LOG', '1'))).toMatch(
      new RegExp(`reason,auth,.*username,reader,.* laddr=\\S+:${first.ports.sentinel} `),
    );
    const replies = [sentinel.send('AUTH', 'reader', 'reader-secret'), sentinel.send('ROLE')];
    expect(await Promise.all(replies)).toEqual(['OK', ['sentinel', ['mymaster', 'other']]]);
    await redis.send('ACL', 'DELUSER', 'reader');
    await expect(sentinel.send('PING')).rejects.toThrow();
  });

  test.skipIf(!hasCurrent)(`replies are those of redis-sentinel${needs(hasCurrent, 'REDIS_8_BIN')}`, async () => {
    const folder = await mkdtemp(join(tmpdir(), 'folkmoot-sentinel-'));
    const { server, client } = await startRedis();
    const { peer: port } = await freePorts();
    const monitor = `sentinel monitor mymaster 127.0.0.1 ${client.socket.remotePort} 1`;
    await writeFile(join(folder, 'sentinel.conf'), `bind 127.0.0.1\nport ${port}\n${monitor}\n`);
    const real = new RunningCommand(['--sentinel'], {}, [CURRENT.redis], join(folder, 'sentinel.conf'));
    onTestFinished(async () => {
      server.kill('SIGKILL');
      real.killGroup();
      await rm(folder, { recursive: true, maxRetries: 5 });
    });
    await real.printed(/\+monitor/);
    const [ours, theirs] = [await logIn(first), connect('127.0.0.1', port)];
    const both = (line: string) => Promise.all([ours, theirs].map((each) => each.send(...line.split(' '))));
    const equal = `PING,PING x,GET a,SELECT 0,SENTINEL,SENTINEL foo,SENTINEL MASTER,SENTINEL MASTER x,SENTINEL SENTINELS x,
      SENTINEL get-master-addr-by-name x,SENTINEL REPLICAS mymaster,SENTINEL SLAVES mymaster,CLIENT SETNAME x,HELLO 4,SUBSCRIBE,
      SUBSCRIBE +sdown,PING,UNSUBSCRIBE,PUNSUBSCRIBE`;
    for (const line of equal.split(/,\s*/)) {
      const [our, their] = await both(line);
      expect(our, line).toEqual(their);
    }
    const namesOf = (reply: unknown): unknown[] => (reply as unknown[]).filter((_, at) => at % 2 === 0);
    const [ourHello, theirHello] = (await both('HELLO 2')).map(namesOf);
    expect(ourHello).toEqual(theirHello);
    const [ourFields = [], theirFields] = (await both('SENTINEL MASTER mymaster')).map(namesOf);
    expect(theirFields).toEqual(expect.arrayContaining(ourFields));
    const shapes = (await both('INFO sentinel')).map((text) =>
      /^master0:.*/m.exec(String(text))?.[0].replace(/\d/g, ''),
    );
    expect(shapes[0]).toBe(shapes[1]);
  });

  test('a drain is announced, and no client can announce anything', async () => {
    const before = await agreedMaster();
    const heard: unknown[] = [];
    const sentinel = await logIn(before, undefined, (push) => heard.push(push));
    void sentinel.send('SUBSCRIBE', '+switch-master').catch(() => undefined);
    await expect.poll(() => heard).toHaveLength(1);
    expect(await (await logIn(first, first.ports.redisSingle)).send('PUBLISH', '+switch-master', 'x')).toBe(0);
    expect(await command(before, 'drain', before.name)).toMatchObject({ code: 0 });
    const change = [...addressOf(before), ...addressOf(await agreedMaster())].join(' ');
    await expect.poll(() => heard).toContainEqual(['message', '+switch-master', `other ${change}`]);
    await command(before, 'drain', before.name, '--undo');
  });

  test('a node that is cut off names no master, and lets its subscribers go', async () => {
    const sentinel = await logIn(first);
    const subscriber = await logIn(first);
    await subscriber.send('SUBSCRIBE', '+switch-master');
    await cluster.partition([first], cluster.nodes.slice(1));
    await expect.poll(() => sentinel.send('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster'), POLL).toBeNull();
    expect(await sentinel.send('SENTINEL', 'MASTER', 'mymaster')).toContain('s_down,master');
    await expect(logIn(first)).rejects.toThrow();
    await expect.poll(() => subscriber.send('PING').catch(() => 'closed'), POLL).toBe('closed');
    await cluster.heal();
    await agreedMaster();
  });

  test.skipIf(!hasClients)(
    `five clients go on when their node dies${needs(hasClients, 'what .ci/install release installs')}`,
    async () => {
      const addresses = cluster.nodes.map(({ host, ports }) => `${host}:${ports.sentinel}`);
      const clients = Object.entries(CLIENTS).map(([name, launcher]) => {
        const running = new RunningCommand(addresses, {}, launcher, PASSWORD);
        const times: number[] = [];
        running.process.stdout?.on('data', () => times.push(performance.now()));
        return { name, running, times };
      });
      const untilAllWrite = async (): Promise<void> => {
        const since_ms = performance.now();
        const idle = () => clients.filter(({ times }) => times.filter((at_ms) => at_ms > since_ms).length < 20);
        await expect
          .poll(() => idle().map(({ name, running }) => `${name}: ${running.stderr.slice(-500)}`), POLL)
          .toEqual([]);
      };
      await untilAllWrite();
      for (let round = 0; round < 2; round++) {
        const master = await agreedMaster();
        const killed_ms = performance.now();
        await cluster.kill(master);
        await untilAllWrite();
        const gapOf = (times: number[]) =>
          Math.max(...times.map((at_ms, i) => (at_ms > killed_ms ? at_ms - (times[i - 1] ?? 0) : 0)));
        print(`gaps in ms: ${clients.map(({ name, times }) => `${name} ${Math.round(gapOf(times))}`).join(', ')}`);
        await cluster.start(master);
      }
      await killCommands();
      const redis = await logIn(first, first.ports.redisSingle);
      for (const { name, running } of clients) {
        const counts = running.stdout.trim().split('\n').map(Number);
        expect(new Set(counts).size, name).toBe(counts.length);
        expect(Number(await redis.send('GET', name)), name).toBeGreaterThanOrEqual(Math.max(...counts));
      }
    },
  );
});

test('with TLS a client needs it at the sentinel port, too', async () => {
  const cluster = await createCalmCluster({
    nodes: 1,
    tablets: 1,
    tls: true,
    sentinel: true,
    options: { postgres: 'off' },
  });
  onTestFinished(() => cluster.close());
  const [{ host, ports }] = cluster.nodes as [ClusterNode];
  const tls = { ca: await readFile(cluster.ca ?? '') };
  const sentinels = [{ host, port: ports.sentinel ?? 0 }];
  const redis = new Redis({ name: 'mymaster', sentinels, tls, sentinelTLS: tls, enableTLSForSentinelMode: true });
  onTestFinished(() => redis.disconnect());
  expect(await redis.set('a', '1')).toBe('OK');
  expect(await connect(host, ports.sentinel).send('PING')).toMatchObject({ text: 'ERR this port takes TLS only' });
});

test.skipIf(!hasRedisSource())(
  `database 0 is spread by default, and errors and imports name the option${needs(hasRedisSource(), 'redis-server')}`,
  async () => {
    const cluster = await createCalmCluster({ nodes: 1, tablets: 2, options: { postgres: 'off' } });
    onTestFinished(() => cluster.close());
    const [node] = cluster.nodes as [ClusterNode];
    expect(node.ports.sentinel).toBeUndefined();
    expect(await cluster.status()).toMatchObject({ redisKeys: 'spread' });
    const text = expect.stringMatching(/^CROSSSLOT .*--redis-keys=together$/);
    expect(await connect(node.host, node.ports.redisSingle).send('MSET', 'a', '1', 'b', '2')).toMatchObject({ text });

    const { server, client } = await startRedis();
    onTestFinished(() => void server.kill('SIGKILL'));
    const imported = async (database = '') => {
      const urls = [
        `redis://127.0.0.1:${client.socket.remotePort}/0`,
        `--to=redis://${node.host}:${node.ports.redisSingle}${database}`,
      ];
      return (await folkmoot('import', ...urls)).stdout;
    };
    await client.line('SET a 1');
    expect(await imported()).not.toContain('warning');
    await client.line('MSET a 1 b 2');
    expect(await imported()).toMatch(/warning: database 0 .* has run MSET.*--redis-keys=together/);
    expect(await imported('/1')).not.toContain('warning');
  },
);

test('init chooses for the cluster that it forms', async () => {
  const nodes = await StartedNodes.make('--postgres=off', '--tablets=1');
  onTestFinished(() => nodes.close());
  const [address] = (await freeAddresses(1)) as [NodeAddress];
  nodes.autoInit = false;
  const node = nodes.start(0, address, [address]);
  await node.printed(/waiting/);
  expect(await command(address, 'init', '--redis-keys=together')).toMatchObject({ code: 0 });
  await node.ready();
  expect(await connect(address.host, address.ports.redisSingle).send('MSET', 'a', '1', 'b', '2')).toBe('OK');
});

test('a whole restore brings back the choice of the cluster that was backed up', async () => {
  const folder = await mkdtemp(join(tmpdir(), 'folkmoot-keys-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  for (const [step, formed] of ['together', 'spread', 'spread', 'together'].entries()) {
    const cluster = await createCalmCluster({
      nodes: 1,
      tablets: 2,
      options: { postgres: 'off', 'redis-keys': formed },
    });
    onTestFinished(() => cluster.close());
    const [node] = cluster.nodes as [ClusterNode];
    const ask = (...words: [string, ...string[]]) => connect(node.host, node.ports.redisSingle).send(...words);
    if (step % 2 === 0) {
      await ask('SET', 'a', formed);
      expect(await command(node, 'backup', join(folder, formed))).toMatchObject({ code: 0 });
    } else {
      const saved = formed === 'spread' ? 'together' : 'spread';
      expect(await command(node, 'restore', join(folder, saved))).toMatchObject({ code: 0 });
      expect(await ask('GET', 'a')).toBe(saved);
      expect((await ask('MSET', 'a', '1', 'b', '2')) === 'OK').toBe(saved === 'together');
      expect(await cluster.status()).toMatchObject({ redisKeys: saved });
    }
    await cluster.close();
  }
});
