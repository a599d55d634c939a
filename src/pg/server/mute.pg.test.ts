import { connect } from 'node:net';
import { describe, expect, test } from 'vitest';
import { parseLsn } from '../../postgres-rules/lsn.ts';
import { binaries, needsPostgres, oneValue, PATIENCE, until, useServers } from './postgres.test-support.ts';
import type { PostgresServer } from './postgres-server.ts';
import { WireClient } from './wire-client.ts';

describe.skipIf(binaries === null)(`a standby that takes no connections${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  /** Both servers are killed while a client of the primary has left something open; nobody can be asked on the standby after that. */
  async function pair(open: (client: WireClient) => Promise<unknown>): Promise<PostgresServer> {
    const primary = await rig.primary('a');
    await primary.query('CREATE TABLE t AS SELECT 7 AS n');
    const standby = await rig.standby('b', primary);
    const socket = connect(primary.socketPath);
    const client = await WireClient.open(socket, { user: 'postgres', database: 'postgres' });
    // These sessions are there before nobody gets in any more.
    await Promise.all([primary.replication(), standby.query('SELECT 1')]);
    await client.query('SELECT pg_current_wal_insert_lsn()');
    await open(client);
    // What runs is in the log now, on the disk, and so are its locks.
    await client.query('CHECKPOINT');
    const [[end] = []] = await client.query('SELECT pg_current_wal_insert_lsn()');
    const lsn = parseLsn(end ?? '') ?? 0n;
    await until(async () => ((await primary.replication())[0]?.replayed ?? 0n) >= lsn);
    await standby.query('CHECKPOINT');
    await Promise.all([primary.fence(), standby.fence()]);
    socket.destroy();
    await standby.startStandby(null);
    expect((await standby.position()).replayed).toBeGreaterThanOrEqual(lsn);
    return standby;
  }

  async function takesOver(standby: PostgresServer): Promise<void> {
    const { replayed } = await standby.position();
    await standby.setSynchronous([], 0);
    const { timeline } = await standby.promote();
    // Exactly: others compare themselves with it.
    expect(await standby.forkOf(timeline)).toBe(replayed);
    await standby.query('INSERT INTO t VALUES (8)');
    expect(await oneValue(standby, 'SELECT sum(n) FROM t')).toBe('15');
  }

  test('since a transaction with many subtransactions was open, tells what it has, and takes over', async () => {
    const standby = await pair(async (client) => {
      await client.query('BEGIN');
      for (let part = 0; part < 200; part++) await client.query(`SAVEPOINT s${part}; INSERT INTO t VALUES (100)`);
    });
    await takesOver(standby);
  });

  test('since a catalog was locked, tells what it has, and takes over', async () => {
    const lock = 'BEGIN; LOCK TABLE pg_attribute IN ACCESS EXCLUSIVE MODE';
    await takesOver(await pair((client) => client.query(lock)));
  });

  test('since a catalog was locked while it ran, is cut off all the same', async () => {
    const primary = await rig.primary('a');
    await primary.query('CREATE TABLE t AS SELECT 7 AS n');
    const standby = await rig.standby('b', primary);
    await until(async () => (await standby.position().catch(() => null)) !== null);
    await primary.replication();
    const client = await WireClient.open(connect(primary.socketPath), { user: 'postgres', database: 'postgres' });
    await client.query('SELECT pg_current_wal_insert_lsn()');
    await client.query('BEGIN; LOCK TABLE pg_attribute IN ACCESS EXCLUSIVE MODE; CHECKPOINT');
    const { received } = await primary.position();
    await until(async () => ((await primary.replication())[0]?.replayed ?? 0n) >= received);
    await primary.fence();
    await standby.follow(null);
    expect((await standby.position()).replayed).toBeGreaterThanOrEqual(received);
    await takesOver(standby);
  });
});
