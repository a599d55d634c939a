/**
 * What those who have not logged in may send to any port: a search with seeds, in one process. `FUZZ_SECONDS=3600` searches for that long,
 * `FUZZ_SEED` says where it begins; a finding names its seed, and `FUZZ_SEED=n FUZZ_RUNS=1` shows it again.
 */
import { once } from 'node:events';
import { connect } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { TestClock } from '../../src/base/test-clock.test-support.ts';
import { ClientMemory } from '../../src/doors/common/client-memory.ts';
import { adminSurface } from './admin.test-support.ts';
import { cqlSurface } from './cql.test-support.ts';
import { openRedis } from './doors.test-support.ts';
import { datagramSurface, peerSurface } from './peers.test-support.ts';
import { postgresSurface } from './postgres.test-support.ts';
import { redisSurface, sentinelSurface } from './redis.test-support.ts';
import { type Finding, Search } from './search.test-support.ts';
import type { Surface } from './surface.test-support.ts';
import { tlsSurface } from './tls.test-support.ts';
import { withUsers } from './users.test-support.ts';

const SECONDS = Number(process.env['FUZZ_SECONDS'] ?? 0);
const RUNS = Number(process.env['FUZZ_RUNS'] ?? 300);
const SEED = Number(process.env['FUZZ_SEED'] ?? 1);

const surfaces: readonly [string, () => Surface | Promise<Surface>][] = [
  ['the Redis ports', redisSurface],
  ['the sentinel port', sentinelSurface],
  ['the Cassandra port', cqlSurface],
  ['the PostgreSQL ports', postgresSurface],
  ['the admin port', adminSurface],
  ['ports with TLS', tlsSurface],
  ['the port of peers', peerSurface],
  ['the datagrams of peers', datagramSurface],
];

test.each(surfaces)('%s take anything from strangers', { timeout: 60_000 + 2_000 * SECONDS }, async (_name, open) => {
  const surface = await open();
  const search = new Search(surface);
  const findings: Finding[] = [];
  const end_ms = Date.now() + (SECONDS * 1_000) / surfaces.length;
  let seed = SEED;
  for (; (SECONDS === 0 ? seed < SEED + RUNS : Date.now() < end_ms) && findings.length < 10; seed += 1) {
    const finding = await search.run(seed);
    if (finding === null) continue;
    findings.push(finding);
    if (SECONDS > 0) process.stdout.write(`${JSON.stringify(finding)}\n`);
  }
  await surface.stop();
  // For who lets it run long.
  if (SECONDS > 0) {
    const { seed: slowest, cpu_ms } = search.slowest;
    process.stdout.write(`${surface.name}: ${seed - SEED} seeds; the slowest, ${slowest}, took ${cpu_ms} ms\n`);
  }
  expect(findings).toEqual([]);
  if (RUNS >= 300) expect([...search.missing]).toEqual([]);
});

/** Announces a megabyte, which a user may send and a stranger has no use for. */
const LONG: readonly [string, () => Surface | Promise<Surface>, string, string][] = [
  ['the Redis ports', redisSurface, '*2\r\n$4\r\nAUTH\r\n$1048576\r\n', 'unauthenticated bulk length'],
  ['the sentinel port', sentinelSurface, '*2\r\n$4\r\nAUTH\r\n$20000\r\n', 'unauthenticated bulk length'],
  ['the Cassandra port', cqlSurface, '\x04\0\0\x01\x01\0\x10\0\0', 'Request is too big'],
  ['the PostgreSQL ports', postgresSurface, '\0\x10\0\0\0\x03\0\0', 'invalid length'],
  ['the admin port', adminSurface, `GET / HTTP/1.1\r\nX: ${'x'.repeat(20_000)}`, '400 Bad Request'],
];

test.each(LONG)('%s take nothing long from strangers', async (_name, open, bytes, answer) => {
  const surface = await open();
  const wire = surface.connect();
  wire.deliver(Buffer.from(bytes, 'latin1'));
  while (!wire.received.includes(answer)) await surface.turn();
  await surface.stop();
});

test('a connection to a Redis port that never logs in is closed', async () => {
  const surface = await redisSurface();
  const wire = surface.connect();
  wire.deliver(Buffer.from('PING\r\n'));
  while (!wire.received.includes('NOAUTH')) await surface.turn();
  // Each connection of this surface lets a second go by.
  for (let second = 0; second < 61; second += 1) surface.connect();
  while (!wire.destroyed) await surface.turn();
  await surface.stop();
});

test('a pipeline at the sentinel port lets the event loop go on, and is answered to its end', async () => {
  const surface = await sentinelSurface();
  const wire = surface.connect();
  const answered = (): number => wire.received.toString().split('NOAUTH').length - 1;
  for (let chunk = 0; chunk < 10; chunk += 1) wire.deliver(Buffer.from(`PING ${'x'.repeat(400)}\r\n`.repeat(100)));
  wire.deliver(null);
  await surface.turn();
  expect(answered()).toBeLessThan(100);
  while (!wire.destroyed) await surface.turn();
  expect(answered()).toBe(1_000);
  await surface.stop();
});

test('a full sentinel port hears each newcomer before others push it out', async () => {
  const clients_max = 10;
  const door = await openRedis(await withUsers('secret'), {
    sentinel: { port: 0, names: ['mymaster'] },
    configuration: { maxclients: `${clients_max}` },
  });
  onTestFinished(() => door.stop());
  const isHeard = async (): Promise<boolean> => {
    const client = connect(door.ports.sentinel ?? 0, '127.0.0.1');
    client.write('PING\r\n');
    return Promise.race([once(client, 'data').then(() => true), once(client, 'close').then(() => false)]).catch(
      () => false,
    );
  };
  for (let count = 0; count < clients_max; count += 1) await isHeard();
  expect(await Promise.all(Array.from({ length: 100 }, isHeard))).not.toContain(false);
});

test('one request at the sentinel port cannot ask for thousands of replies', async () => {
  const surface = await sentinelSurface();
  const wire = surface.connect();
  wire.deliver(Buffer.from(`AUTH admin right\r\nUNSUBSCRIBE${' a'.repeat(20_000)}\r\nQUIT\r\n`));
  while (!wire.destroyed) await surface.turn();
  expect(wire.received.toString().slice(0, 100)).toMatch(/^\+OK\r\n-ERR .*\r\n\+OK\r\n$/);
  await surface.stop();
});

test('what strangers leave at the sentinel port counts as client buffers', async () => {
  const surface = await sentinelSurface({ memory: new ClientMemory(new TestClock(), 200_000) });
  const wires = Array.from({ length: 20 }, () => surface.connect());
  for (const wire of wires) {
    wire.deliver(Buffer.alloc(60_000, 'x'));
    await surface.turn();
  }
  expect(wires.filter(({ destroyed }) => !destroyed)).toHaveLength(3);
  await surface.stop();
});
