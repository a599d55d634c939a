/** `folkmoot pg restart` on real clusters, under a load that checks itself. */
import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { BankAndList, commandAt, connectTo, pgAt, SETTLE_MS, valueIn } from '../support/postgres-groups.ts';
import { askServer, groupOf, isWhole, untilGroup } from '../support/postgres-load.ts';

const WAIT = { timeout: DEADLINE_MS, interval: 100 };

/** The lines that announce a step, as `restart NAME` or `switchover NAME`. */
function stepsIn(output: string): string[] {
  const steps = output.matchAll(/(restarting )?PostgreSQL on (\S+) (?:for|has handed)/g);
  return [...steps].map(([, restarts, name]) => `${restarts ? 'restart' : 'switchover'} ${name}`);
}

describe.skipIf(!hasPostgres)(`a restart of three servers${needsPostgres}`, () => {
  let cluster: Cluster;
  let node: ClusterNode;

  const shown = (name: string) => Promise.all(cluster.nodes.map((each) => askServer(each, `SHOW ${name}`)));
  async function roles(): Promise<[ClusterNode, ClusterNode, ClusterNode]> {
    const primary = await untilGroup(cluster, 'a whole group', isWhole);
    const standbys = cluster.nodes.filter((each) => each !== primary).sort((a, b) => a.id - b.id);
    return [primary, ...standbys] as [ClusterNode, ClusterNode, ClusterNode];
  }

  beforeAll(async () => {
    cluster = await createCalmCluster({
      nodes: 3,
      tablets: 1,
      options: { postgres: 'on' },
      startTimeout_ms: SETTLE_MS,
    });
    node = await untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
  }, SETTLE_MS);
  afterAll(() => cluster?.close(), SETTLE_MS);

  test('a setting that is taken back is not pending, and nothing restarts', async () => {
    expect(await pgAt(node, 'set', 'max_files_per_process', '500')).toContain('folkmoot pg restart');
    await expect.poll(() => pgAt(node, 'status'), WAIT).toMatch(/max_files_per_process waits .* on \S+, \S+, \S+\n/);
    expect(await pgAt(node, 'reset', 'max_files_per_process')).toBe('max_files_per_process is reset\n');
    expect(await pgAt(node, 'restart')).toBe('no setting is pending\n');
  });

  test('a limit rises on the standbys first and falls on the primary first, and no client notices', async () => {
    const load = await BankAndList.start(cluster, 'postgres');
    onTestFinished(() => void load.stop());
    const [primary, first, second] = await roles();
    await pgAt(node, 'set', 'max_connections', '120');
    expect(stepsIn(await pgAt(node, 'restart'))).toEqual([
      `restart ${first.name}`,
      `restart ${second.name}`,
      `switchover ${primary.name}`,
    ]);
    expect(await shown('max_connections')).toEqual(['120', '120', '120']);
    await load.more(5);

    const [successor] = await roles();
    await pgAt(node, 'set', 'max_connections', '110');
    expect(stepsIn(await pgAt(node, 'restart'))[0]).toBe(`switchover ${successor.name}`);
    expect(await shown('max_connections')).toEqual(['110', '110', '110']);
    await load.more(5);
    expect(await load.stop()).toEqual([]);
    expect(load.errors).toEqual([]);
    expect(await pgAt(node, 'status')).not.toContain('waits');
  });

  test('a read that runs on a standby may finish', async () => {
    const reader = await connectTo(node, 'postgres', { port: node.ports.postgresRead });
    onTestFinished(() => reader.end());
    const isOnStandby = async () => (await reader.query('SELECT pg_is_in_recovery() AS is')).rows[0].is;
    await expect.poll(isOnStandby, WAIT).toBe(true);
    await pgAt(node, 'set', 'max_files_per_process', '500');
    await reader.query('BEGIN');
    const started = (await reader.query('SELECT pg_postmaster_start_time()::text AS at')).rows[0].at;
    const starts = await Promise.all(
      cluster.nodes.map((each) => askServer(each, 'SELECT pg_postmaster_start_time()::text')),
    );
    const { name } = cluster.nodes[starts.indexOf(started)] as ClusterNode;
    const restarted = pgAt(node, 'restart');
    const noteOfServer = async () =>
      (await groupOf(cluster, node)).servers.find((server) => server.name === name)?.note;
    await expect.poll(noteOfServer, WAIT).toContain('restarting');
    expect(await isOnStandby()).toBe(true);
    await reader.query('COMMIT');
    await restarted;
  });

  test('an obstacle to the switchover refuses the first restart', async () => {
    await valueIn(node, 'postgres', 'CREATE UNLOGGED TABLE scratch AS SELECT 1');
    await pgAt(node, 'set', 'shared_buffers', '32MB');
    expect(await commandAt(node, 'pg', 'restart')).toMatchObject({
      code: 1,
      stdout: '',
      stderr: expect.stringMatching(/unlogged.*scratch.*Nothing was changed.*--force/s),
    });
    expect(await shown('shared_buffers')).not.toContain('32MB');
  });

  test('a server that does not come back stops the command, and the next one goes on from there', async () => {
    const [primary, first, second] = await roles();
    // A running server can do without this file, and one that starts cannot.
    const rules = join(first.dataFolder, 'postgres', 'conf', 'pg_hba.conf');
    await chmod(rules, 0);
    const stopped = await commandAt(node, 'pg', 'restart', '--force', '--timeout-ms=10000');
    expect(stepsIn(stopped.stdout)).toEqual([`restart ${first.name}`]);
    expect(stopped.stderr).toMatch(new RegExp(`on ${first.name} is not up.*No further server`, 's'));
    await valueIn(node, 'postgres', 'CREATE TABLE meanwhile ()');
    await chmod(rules, 0o600);
    expect(stepsIn(await pgAt(node, 'restart', '--force'))).toEqual([
      `restart ${second.name}`,
      `switchover ${primary.name}`,
    ]);
    expect(await shown('shared_buffers')).toEqual(['32MB', '32MB', '32MB']);
  });
});
