/** What a cluster does with no set-up: it ranks SQL statements, and each new primary catches up on its upkeep. */
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { commandAt, SETTLE_MS, valueIn } from '../support/postgres-groups.ts';
import { groupOf, isWhole, untilGroup } from '../support/postgres-load.ts';

const WAIT = { timeout: DEADLINE_MS, interval: 250 };

describe.skipIf(!hasPostgres)(`a new cluster${needsPostgres}`, () => {
  let cluster: Cluster;
  let primary: ClusterNode;

  beforeAll(async () => {
    cluster = await createCalmCluster({
      nodes: 3,
      tablets: 1,
      options: { postgres: 'on' },
      startTimeout_ms: SETTLE_MS,
    });
    primary = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
    // Autovacuum then does not come before the change of the primary.
    await commandAt(primary, 'pg', 'set', 'autovacuum_naptime', '1d');
    await valueIn(primary, 'postgres', 'CREATE DATABASE shop');
  }, SETTLE_MS);
  afterAll(() => cluster?.close(), SETTLE_MS);

  test('ranks the statements of the primary and the standbys, and not those that watch them', async () => {
    await valueIn(primary, 'shop', "SELECT length('written')");
    await valueIn(primary, 'shop', "SELECT upper('read')", { port: primary.ports.postgresRead });
    const headers = { Authorization: `Basic ${btoa('folkmoot:folkmoot')}` };
    const url = `http://${primary.host}:${primary.ports.admin}/api/console/statements`;
    const ranking = async () => (await (await fetch(url, { headers })).json()) as { costs: { text: string }[] };
    const cost = (text: string) => expect.objectContaining({ database: 'shop', text, calls: 1 });
    await expect.poll(ranking, WAIT).toMatchObject({
      costs: expect.arrayContaining([cost('SELECT length($1)'), cost('SELECT upper($1)')]),
      uncountedPostgres: [],
    });
    expect((await ranking()).costs.filter(({ text }) => /pg_last_wal|pg_replication_slots/.test(text))).toEqual([]);
  });

  test.each(['switchover', 'kill'])('analyses and finds the dead rows after a %s', async (change) => {
    const { epoch } = await groupOf(cluster);
    await valueIn(
      primary,
      'shop',
      `CREATE TABLE ${change} AS SELECT n FROM generate_series(1, 900) n; DELETE FROM ${change} WHERE n > 300`,
    );
    if (change === 'kill') await cluster.kill(primary);
    else expect(await commandAt(primary, 'pg', 'switchover')).toMatchObject({ code: 0 });
    const isReady = change === 'kill' ? () => true : isWhole;
    primary = await untilGroup(
      cluster,
      'a new primary',
      (group) => group.epoch > epoch && group.availability === 'serving' && isReady(group),
    );
    const known = `SELECT reltuples || ' ' || pg_stat_get_dead_tuples(oid) FROM pg_class WHERE relname = '${change}'`;
    await expect.poll(() => valueIn(primary, 'shop', known), WAIT).toBe('300 600');
  });
});
