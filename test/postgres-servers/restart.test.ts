/** `folkmoot pg restart` on real clusters, under a load that checks itself. */
import { chmod } from 'node:fs/promises';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { BankAndList, commandAt, SETTLE_MS, untilAllWhole, valueIn } from '../support/postgres-groups.ts';
import { askServer, isWhole, untilGroup } from '../support/postgres-load.ts';

const WAIT = { timeout: DEADLINE_MS, interval: 100 };

async function start(nodes: number): Promise<Cluster> {
  const cluster = await createCalmCluster({
    nodes,
    tablets: 1,
    options: { postgres: 'on' },
    startTimeout_ms: SETTLE_MS,
  });
  await untilAllWhole(cluster);
  return cluster;
}

async function pg(node: ClusterNode, ...words: string[]): Promise<string> {
  const result = await commandAt(node, 'pg', ...words);
  expect(result).toMatchObject({ code: 0, stderr: '' });
  return result.stdout;
}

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
    cluster = await start(3);
    node = cluster.nodes[0] as ClusterNode;
  }, SETTLE_MS);
  afterAll(() => cluster?.close(), SETTLE_MS);

  test('a setting that is taken back is not pending, and nothing restarts', async () => {
    expect(await pg(node, 'set', 'max_files_per_process', '500')).toContain('folkmoot pg restart');
    await expect.poll(() => pg(node, 'status'), WAIT).toMatch(/max_files_per_process waits .* on \S+, \S+, \S+\n/);
    expect(await pg(node, 'reset', 'max_files_per_process')).toBe('max_files_per_process is reset\n');
    expect(await pg(node, 'restart')).toBe('no setting is pending\n');
  });

  test('a limit rises on the standbys first and falls on the primary first, and no client notices', async () => {
    const load = await BankAndList.start(cluster, 'postgres');
    onTestFinished(() => void load.stop());
    const [primary, first, second] = await roles();
    await pg(node, 'set', 'max_connections', '120');
    expect(stepsIn(await pg(node, 'restart'))).toEqual([
      `restart ${first.name}`,
      `restart ${second.name}`,
      `switchover ${primary.name}`,
    ]);
    expect(await shown('max_connections')).toEqual(['120', '120', '120']);
    await load.more(5);

    const [successor] = await roles();
    await pg(node, 'set', 'max_connections', '110');
    expect(stepsIn(await pg(node, 'restart'))[0]).toBe(`switchover ${successor.name}`);
    expect(await shown('max_connections')).toEqual(['110', '110', '110']);
    await load.more(5);
    expect(await load.stop()).toEqual([]);
    expect(load.errors).toEqual([]);
    expect(await pg(node, 'status')).not.toContain('waits');
  });

  test('an obstacle to the switchover refuses the first restart', async () => {
    await valueIn(node, 'postgres', 'CREATE UNLOGGED TABLE scratch AS SELECT 1');
    await pg(node, 'set', 'shared_buffers', '32MB');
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
    expect(stepsIn(await pg(node, 'restart', '--force'))).toEqual([
      `restart ${second.name}`,
      `switchover ${primary.name}`,
    ]);
    expect(await shown('shared_buffers')).toEqual(['32MB', '32MB', '32MB']);
  });
});

test.skipIf(!hasPostgres)(
  `groups of one server restart in turn, and keep their unlogged tables${needsPostgres}`,
  async () => {
    const cluster = await start(1);
    onTestFinished(() => cluster.close());
    const node = cluster.nodes[0] as ClusterNode;
    await pg(node, 'groups', 'add');
    await valueIn(node, 'postgres', 'CREATE UNLOGGED TABLE scratch AS SELECT 7');
    const load = await BankAndList.start(cluster, 'postgres');
    onTestFinished(() => void load.stop());
    await pg(node, 'set', 'max_connections', '90', '--group=2');
    for (const limit of ['120', '80']) {
      await pg(node, 'set', 'max_connections', limit);
      expect(await pg(node, 'restart')).toMatch(/^group 1: restarting .*group 2: no setting is pending\n$/s);
      expect(await valueIn(node, 'postgres', 'SHOW max_connections')).toBe(limit);
      expect(await valueIn(node, 'postgres', 'TABLE scratch')).toBe(7);
      await load.more(3);
    }
    expect(await valueIn(node, 'postgres@2', 'SHOW max_connections')).toBe('90');
    expect(await load.stop()).toEqual([]);
    expect(load.errors).toEqual([]);
  },
);
