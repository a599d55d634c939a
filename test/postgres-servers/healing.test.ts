import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterNode, ClusterStatus } from 'folkmoot/testing';
import { expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { command, warningsOf } from '../support/asking.ts';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { groupOf, isWhole, PostgresWriters, runSql, untilGroup } from '../support/postgres-load.ts';

const POLL = { timeout: DEADLINE_MS, interval: 250 };
/** A second for each of the three databases, as with very many files. */
const SLOW_SIZES = `ALTER FUNCTION pg_catalog.pg_database_size(oid) RENAME TO quick_size;
  CREATE FUNCTION pg_catalog.pg_database_size(oid) RETURNS bigint LANGUAGE sql AS 'SELECT quick_size($1) FROM pg_sleep(1)'`;

test.skipIf(!hasPostgres)(
  `the server of a dead node is replaced once there is room, however slowly it is measured, and its data is freed when it returns${needsPostgres}`,
  async () => {
    const options = { postgres: 'on', 'heal-after-ms': 2_000, 'balance-after-ms': 0 };
    const cluster = await createCalmCluster({ nodes: 4, tablets: 2, options });
    onTestFinished(() => cluster.close());
    const primary = await untilGroup(cluster, 'a whole group', isWhole);
    const { voters = [] } = await groupOf(cluster);
    const spare = cluster.nodes.find(({ id }) => !voters.includes(id)) as ClusterNode;
    await runSql(primary, SLOW_SIZES);
    const writers = await PostgresWriters.start(cluster, 1);
    writers.hasLulls = true;
    onTestFinished(() => writers.stop());

    const { stdout } = await command(spare, 'drain', primary.name, '--dry-run');
    expect(stdout).toMatch(/the primary of PostgreSQL group 1 would move to node-\d\n/);
    expect((await groupOf(cluster)).primary).toBe(primary.id);

    await cluster.setDiskFull(spare, true);
    await cluster.kill(primary);
    await expect
      .poll(async () => warningsOf(spare), POLL)
      .toHaveProperty(
        'placement-waits',
        expect.stringMatching(`^PostgreSQL needs a new server.*no room on ${spare.name}$`),
      );
    expect((await groupOf(cluster)).servers.map(({ node }) => node)).toEqual(voters);

    await cluster.setDiskFull(spare, false);
    await untilGroup(
      cluster,
      'a group without the dead node',
      (group) => isWhole(group) && group.voters?.includes(primary.id) === false,
    );
    await expect.poll(async () => warningsOf(spare), POLL).not.toHaveProperty('placement-waits');
    const data = join(primary.dataFolder, 'postgres', 'data');
    expect(existsSync(data)).toBe(true);
    await cluster.start(primary);
    await expect.poll(() => existsSync(data), POLL).toBe(false);

    // It is a spare like any other now.
    await cluster.kill(spare);
    await untilGroup(
      cluster,
      'a group with the node that returned',
      (group) => isWhole(group) && group.voters?.join() === voters.join(),
    );
    await writers.more(10);
    expect(await writers.lost(primary)).toEqual([]);

    const isHealed = ({ tablets, metadata }: ClusterStatus): boolean =>
      [metadata?.voters ?? [], ...tablets.map(({ replicas, leaving = [] }) => [...replicas, ...leaving])].every(
        (nodes) => !nodes.includes(spare.id),
      );
    await expect.poll(async () => isHealed(await cluster.status(primary)), POLL).toBe(true);
    const other = cluster.nodes.find((node) => node.running && node !== primary) as ClusterNode;
    const reason = `PostgreSQL needs a new server on a node that does not answer: ${spare.name}`;
    expect((await command(other, 'remove', primary.name, '--dry-run')).stdout).toContain(`WOULD WAIT: ${reason}`);
    const { stderr } = await command(other, 'remove', primary.name, '--timeout-ms=4000');
    expect(stderr).toMatch(new RegExp(`is still being removed: 2 tablets need a new replica .*; ${reason}`));
    expect(stderr).toContain(`the metadata needs a voter on a node that does not answer: ${spare.name}`);
    expect((await command(other, 'status')).stdout).toContain(`WAITING: ${reason}`);
  },
  4 * DEADLINE_MS,
);
