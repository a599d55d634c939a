import { connect } from 'node:net';
import type { ClusterNode } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { sharedMemoryLevels } from '../../src/base/process-memory.ts';
import type { RespConnection } from '../../src/clients/redis/resp-connection.ts';
import { freeAddresses } from '../../src/node/launch/addresses.ts';
import { createCalmCluster } from '../support/calm.ts';
import { until } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { hasPrlimit } from '../support/probes.ts';

const MIB = 1_024 * 1_024;

async function nodeUnder(...launcher: string[]): Promise<{ node: ClusterNode; client: RespConnection }> {
  const cluster = await createCalmCluster({
    nodes: 1,
    addresses: (await freeAddresses(1)).map((address) => ({ ...address, launcher })),
    options: { postgres: 'off', auth: 'off', 'wal-segment-bytes': MIB, 'request-timeout-ms': DEADLINE_MS },
  });
  onTestFinished(() => cluster.close());
  const [node] = cluster.nodes as [ClusterNode];
  const client = connectRedis({ host: node.host, port: node.ports.redisSingle }, DEADLINE_MS);
  onTestFinished(() => client.close());
  await client.send('PING');
  return { node, client };
}

test.runIf(hasPrlimit())(
  'with few files and 512 GiB of addresses, clients are refused before the log lacks a file',
  async () => {
    const { node, client } = await nodeUnder('prlimit', '--nofile=256', `--as=${2 ** 39}`);
    let heard = '';
    const open = (port: number) =>
      connect(port, node.host)
        .on('error', () => undefined)
        .on('data', (bytes) => {
          heard += bytes.toString('latin1');
        });
    const crowd = Array.from({ length: 300 }, () => open(node.ports.redis));
    await until('a refusal', () => heard.includes('max number of clients'), DEADLINE_MS);
    crowd.push(open(node.ports.cql));
    await until('a refusal at another door', () => heard.includes('limit of connections'), DEADLINE_MS);
    // Each of these needs another file of the log.
    for (let n = 0; n < 6; n++) expect(await client.send('SET', `key:${n}`, 'v'.repeat(MIB))).toBe('OK');
    expect(node.logTail(50)).toContain('limit of open files');

    for (const socket of crowd) socket.destroy();
    await until(
      'a new client is served',
      () => {
        open(node.ports.redis).end('PING\r\n');
        return heard.includes('+PONG');
      },
      DEADLINE_MS,
    );
    expect(node.crashes).toEqual([]);
  },
);

test('with a small heap, more keys are written than fit into it', { timeout: 3 * DEADLINE_MS }, async () => {
  const { node, client } = await nodeUnder(
    'env',
    'NODE_OPTIONS=--max-old-space-size=96',
    `FOLKMOOT_PROTO_MAX_BULK_LEN=${512 * MIB}`,
  );
  // A limit that was set is not lowered, even if it equals the default.
  expect(String(await client.send('CONFIG', 'GET', 'proto-max-bulk-len'))).toContain(String(512 * MIB));
  const [rounds, keys] = [200, 1_000];
  for (let round = 0; round < rounds; round++) {
    const pairs = Array.from({ length: keys }, (_, n) => [`{${round}}${n}`.padEnd(300, '.'), 'v']);
    expect(await client.send('MSET', ...pairs.flat())).toBe('OK');
  }
  expect(await client.send('DBSIZE')).toBe(rounds * keys);
  expect(node.crashes).toEqual([]);
});

const metricOf = async (node: ClusterNode, name: string): Promise<number> => {
  const text = await (await fetch(`http://${node.host}:${node.ports.admin}/metrics`)).text();
  return Number(new RegExp(`^folkmoot_${name}\\S* (\\S+)$`, 'm').exec(text)?.[1]);
};

test('--memory-bytes sets the budget, also of limits that modules derive as they load', async () => {
  const { node, client } = await nodeUnder('env', 'FOLKMOOT_MEMORY_BYTES=384mb');
  expect(await metricOf(node, 'memory_budget_bytes')).toBe(384 * MIB);
  expect(await metricOf(node, 'memory_read_cache_limit_bytes')).toBe(12 * MIB);
  // A script may use a sixth.
  const script = client.send('EVAL', "return #string.rep('x', 100 * 1024 * 1024)", '0');
  expect(JSON.stringify(await script)).toMatch(/memory/);
});

/** The read cache borrows only what the machine has to spare. */
const hasSpareMemory = sharedMemoryLevels().every((level) => level.left_bytes > level.total_bytes / 4 + 1_024 * MIB);

test.runIf(hasSpareMemory).each([
  ['grows with the data', 'FOLKMOOT_MEMORY_BYTES=0', true],
  ['keeps a size that was given', 'FOLKMOOT_READ_CACHE_BYTES=64mb', false],
])('the read cache %s', { timeout: 3 * DEADLINE_MS }, async (_, variable, grows) => {
  const { node, client } = await nodeUnder('env', variable, 'FOLKMOOT_FLUSH_INTERVAL_MS=200');
  const batches = Array.from({ length: 60 }, (_, batch) => Array.from({ length: 100 }, (_, n) => `{${batch}}${n}`));
  for (const keys of batches) await client.send('MSET', ...keys.flatMap((key) => [key, 'v'.repeat(15_000)]));
  const cached = async (): Promise<number> => {
    for (const keys of batches) await client.send('MGET', ...keys);
    return metricOf(node, 'memory_read_cache_bytes');
  };
  await expect.poll(cached, { timeout: DEADLINE_MS }).toBeGreaterThan((grows ? 80 : 48) * MIB);
  expect((await metricOf(node, 'memory_read_cache_limit_bytes')) > 64 * MIB).toBe(grows);
});

test('clients that buffer the most are closed, whatever their door, and others are served', async () => {
  const { node, client } = await nodeUnder('env', `FOLKMOOT_MAX_CLIENT_BUFFER_BYTES=${8 * MIB}`);
  const send = (port: number, ...pieces: (string | Buffer)[]) => {
    const socket = connect(port, node.host).on('error', () => undefined);
    onTestFinished(() => void socket.destroy());
    for (const piece of pieces) socket.write(piece);
    return socket;
  };
  const evictions = () => node.logTail(100).split('memory for client buffers is used up').length - 1;
  const options = { timeout: DEADLINE_MS };

  // Each stays below the limit by itself: a Redis command and a CQL query that are never completed.
  const redis = send(node.ports.redis, `*2\r\n$4\r\nECHO\r\n$${16 * MIB}\r\n`, Buffer.alloc(6 * MIB)).resume();
  const [startup, query] = ['0400000001000000020000', '040000010701000000'];
  const cql = send(node.ports.cql, Buffer.from(startup + query, 'hex'), Buffer.alloc(3 * MIB)).resume();
  await expect.poll(() => [redis.destroyed, cql.destroyed, evictions()], options).toEqual([true, false, 1]);
  cql.write(Buffer.alloc(6 * MIB));
  await expect.poll(() => [cql.destroyed, evictions()], options).toEqual([true, 2]);

  await client.send('SET', 'large', 'v'.repeat(MIB));
  // It does not read its reply.
  send(node.ports.redis, `MGET${' large'.repeat(64)}\r\n`);
  await expect.poll(evictions, options).toBe(3);
  expect(await client.send('STRLEN', 'large')).toBe(MIB);
  expect(node.crashes).toEqual([]);
});
