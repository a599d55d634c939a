/** Logical replication from a PostgreSQL outside into the cluster. */
import { chmodSync } from 'node:fs';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasPostgres, needsPostgres, RealServer } from '../../src/doors/postgres/real-servers.test-support.ts';
import { LIST_VERSIONS } from '../../src/doors/postgres/sql/routines.ts';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { connectTo } from '../support/postgres-groups.ts';
import { connectPostgres, isWhole, runSql, untilGroup } from '../support/postgres-load.ts';

const SETTLE_MS = 240_000;
const WAIT = { timeout: DEADLINE_MS, interval: 50 };

describe.skipIf(!hasPostgres)(`a subscription into the cluster${needsPostgres}`, () => {
  let publisher: RealServer;
  let cluster: Cluster;
  let primary: ClusterNode;
  let source: string;

  beforeAll(async () => {
    publisher = await RealServer.primary(1);
    publisher.sql('ALTER SYSTEM SET wal_level = logical; CREATE TABLE t (n int PRIMARY KEY)');
    publisher.signal('SIGINT');
    await publisher.ended();
    await publisher.start();
    publisher.sql('CREATE PUBLICATION p FOR TABLE t');
    // The cluster's servers may run as another user.
    chmodSync(publisher.folder, 0o755);
    source = `CONNECTION 'host=${publisher.folder} user=postgres dbname=postgres' PUBLICATION p`;
    cluster = await createCalmCluster({
      nodes: 3,
      tablets: 2,
      options: { postgres: 'on' },
      startTimeout_ms: SETTLE_MS,
    });
    primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
  }, SETTLE_MS);

  afterAll(async () => {
    await cluster?.close();
    await publisher?.stop();
  }, SETTLE_MS);

  test('waits for standbys from its first transaction on, whatever it was told', async () => {
    const client = await connectPostgres(primary);
    const mode = async () => (await client.query('SELECT subsynccommit FROM pg_subscription')).rows[0].subsynccommit;
    await client.query(`BEGIN; CREATE SUBSCRIPTION idle ${source} WITH (connect = false, slot_name = NONE)`);
    await client.query("ALTER SUBSCRIPTION idle SET (slot_name = 'idle'); ALTER SUBSCRIPTION idle ENABLE");
    expect(await mode()).toBe('on');
    await client.query("ALTER SUBSCRIPTION idle SET (synchronous_commit = 'off', binary = true)");
    expect(await mode()).toBe('on');
    const weaken = 'BEGIN ALTER SUBSCRIPTION idle SET (synchronous_commit = local); END';
    await client.query(`DO '${weaken}' -- in a block`);
    expect(await mode()).toBe('on');
    const create = `CREATE SUBSCRIPTION made ${source} WITH (connect = false); ALTER SUBSCRIPTION made ENABLE`;
    const text = `DO LANGUAGE plpgsql $folkmoot$ BEGIN EXECUTE $$${create}$$; END $folkmoot$`;
    expect((await client.query({ name: 'create', text })).command).toBe('DO');
    expect((await client.query('SELECT subsynccommit FROM pg_subscription')).rows).toEqual([
      { subsynccommit: 'on' },
      { subsynccommit: 'on' },
    ]);
    await client.query('COMMIT');
    const detach = (name: string) =>
      client.query(`ALTER SUBSCRIPTION ${name} DISABLE; ALTER SUBSCRIPTION ${name} SET (slot_name = NONE)`);
    await detach('made');
    await client.query("DO 'BEGIN ALTER SUBSCRIPTION made SET (binary = true); COMMIT; DROP SUBSCRIPTION made; END'");
    await client.query(`CREATE FUNCTION weaken() RETURNS void LANGUAGE plpgsql AS '${weaken}'; SELECT weaken()`);
    await client.query('BEGIN; SELECT weaken()');
    expect(await mode()).toBe('on');
    await client.query('COMMIT');
    await detach('idle');
    await client.query('DROP SUBSCRIPTION idle; DROP FUNCTION weaken');
    await client.end();
  });

  test('so it does in a database that has no trigger', async () => {
    await runSql(primary, 'CREATE DATABASE bare TEMPLATE template0');
    const client = await connectTo(primary, 'bare');
    await client.query(`BEGIN; CREATE SUBSCRIPTION early ${source} WITH (connect = false)`);
    await client.query('ALTER SUBSCRIPTION early ENABLE');
    expect((await client.query('SELECT subsynccommit FROM pg_subscription')).rows).toEqual([{ subsynccommit: 'on' }]);
    await client.end();
  });

  test('a disabled trigger is enabled again before a statement about subscriptions', async () => {
    const client = await connectPostgres(primary);
    const disable = 'ALTER EVENT TRIGGER folkmoot_synchronous_subscriptions DISABLE';
    await client.query(disable);
    await client.query(`BEGIN; CREATE SUBSCRIPTION unseen ${source} WITH (connect = false); ROLLBACK`);
    expect((await client.query('SELECT evtenabled FROM pg_event_trigger')).rows).toEqual([{ evtenabled: 'A' }]);
    await client.end();
  });

  test('the guard has no rights of its own, slows no commit, and stays out of syntax errors', async () => {
    expect(await runSql(primary, 'SELECT proname FROM pg_proc WHERE prosecdef')).toEqual([]);
    expect(await runSql(primary, LIST_VERSIONS)).toEqual([]);
    await expect(runSql(primary, "CREATE SUBSCRIPTION half CONNECTION '';")).rejects.toThrow('at or near ";"');
  });

  test('loses no row that reached a primary which was cut off', async () => {
    const others = cluster.nodes.filter((node) => node !== primary) as [ClusterNode, ClusterNode];
    const count = async () => Number((await runSql(others[0], 'SELECT count(*) FROM t').catch(() => []))[0]?.['count']);
    let rows = 0;
    const publish = () => publisher.sql(`INSERT INTO t VALUES (${++rows})`);
    await runSql(primary, 'CREATE TABLE t (n int PRIMARY KEY)');
    await runSql(primary, `CREATE SUBSCRIPTION s ${source} WITH (copy_data = false)`);
    publish();
    await expect.poll(count, WAIT).toBe(1);
    await cluster.partition([primary], others);
    const hasFailedOver = async () => {
      publish();
      const { postgres } = await cluster.status(others[0]);
      return postgres?.availability === 'serving' && postgres.primary !== primary.id;
    };
    await expect.poll(hasFailedOver, WAIT).toBe(true);
    publish();
    await expect.poll(() => runSql(others[0], `SELECT FROM t WHERE n = ${rows}`), WAIT).toHaveLength(1);
    expect(await count()).toBe(rows);
  });
});
