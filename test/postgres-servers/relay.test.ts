/** Clients of one node and a server on another, under TLS: the relay thread, and the read port. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import pg from 'pg';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { askServer, isWhole, untilGroup } from '../support/postgres-load.ts';
import { hasPostgres, NEWEST_POSTGRES_BIN, needsPostgres } from '../support/probes.ts';
import { needs, run } from '../support/programs.ts';

const MIB = 1_024 * 1_024;

describe.skipIf(!hasPostgres)(`SQL through another node${needsPostgres}`, () => {
  let cluster: Cluster;
  let primary: ClusterNode;
  let other: ClusterNode;

  async function open({ host, ports }: ClusterNode, port = ports.postgres): Promise<pg.Client> {
    const ssl = { ca: readFileSync(cluster.ca ?? ''), checkServerIdentity: () => undefined };
    const client = new pg.Client({ host, port, user: 'postgres', password: 'postgres', ssl });
    client.on('error', () => undefined);
    await client.connect();
    onTestFinished(() => client.end());
    return client;
  }

  beforeAll(async () => {
    cluster = await createCalmCluster({ tablets: 1, tls: true, options: { postgres: 'on' }, startTimeout_ms: 240_000 });
    primary = await untilGroup(cluster, 'a whole group', isWhole, 240_000);
    other = cluster.nodes.find((node) => node !== primary) as ClusterNode;
  });

  afterAll(() => cluster?.close());

  test.runIf(process.platform === 'linux')("passes by the serving thread of the primary's node", async () => {
    const read_bytes = () =>
      Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${primary.pid}/task/${primary.pid}/io`, 'utf8'))?.[1]);
    const client = await open(other);
    const text = 'abcdefg'.repeat(3 * MIB);
    const before = read_bytes();
    expect((await client.query('SELECT $1::text AS text', [text])).rows[0].text === text).toBe(true);
    expect(read_bytes() - before).toBeLessThan(text.length / 4);
  });

  const hasNewest = NEWEST_POSTGRES_BIN !== '';
  test.runIf(hasNewest)(
    `libpq reaches a node with sslnegotiation=direct${needs(hasNewest, 'NEWEST_POSTGRES_BIN')}`,
    async () => {
      const place = `host=${other.host} port=${other.ports.postgres} user=postgres password=postgres sslmode=require sslnegotiation=direct`;
      expect(await run(join(NEWEST_POSTGRES_BIN, 'psql'), ['-XAt', place, '-c', 'SELECT 1'])).toMatchObject({
        stdout: '1\n',
      });
    },
  );

  test('a client that does not read stops its own backend, and no other client', async () => {
    const [slow, quick] = [await open(other), await open(other)];
    slow.connection.stream.pause();
    const result = slow.query(`SELECT repeat('x', ${MIB}) FROM generate_series(1, 64)`);
    const stopped = "SELECT FROM pg_stat_activity WHERE wait_event = 'ClientWrite' AND now() - query_start > '1 s'";
    await expect.poll(async () => (await quick.query(stopped)).rowCount).toBe(1);
    slow.connection.stream.resume();
    expect((await result).rowCount).toBe(64);
  });

  test.each(['SELECT', 'BEGIN'])('after %s, every read port sees each acknowledged write', async (first) => {
    const writer = await open(primary);
    await writer.query('CREATE TABLE IF NOT EXISTS ledger (id serial)');
    const readers = await Promise.all(cluster.nodes.map((node) => open(node, node.ports.postgresRead)));
    for (const reader of readers) await reader.query(first);
    for (let count = 0; count < 100; count += 1) {
      const { rows } = await writer.query('INSERT INTO ledger DEFAULT VALUES RETURNING id');
      const reads = await Promise.all(readers.map((reader) => reader.query('SELECT max(id) AS id FROM ledger')));
      expect(reads.map((read) => read.rows)).toEqual([rows, rows, rows]);
    }
    const asked =
      "SELECT count(*)::int FROM pg_stat_activity WHERE query = 'SELECT pg_catalog.pg_current_wal_flush_lsn()'";
    expect(await askServer(primary, asked)).toBe(0);
  });

  test("a node that stands still loses its clients' locks, and serves again when it goes on", async () => {
    await (await open(other)).query('BEGIN; SELECT pg_advisory_xact_lock(1)');
    cluster.pause(other);
    await expect.poll(() => askServer(primary, 'SELECT pg_try_advisory_xact_lock(1)')).toBe(true);
    await cluster.resume(other);
    await expect.poll(async () => (await (await open(other)).query('SELECT')).rowCount).toBe(1);
  });
});
