/** `folkmoot recover`: a cluster that has lost its majority for good goes on with the folders that are left. */
import { existsSync } from 'node:fs';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import cassandra from 'cassandra-driver';
import type { Cluster, ClusterNode, ClusterOptions } from 'folkmoot/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../src/base/log.ts';
import { hasPostgres, needsPostgres } from '../../src/doors/postgres/real-servers.test-support.ts';
import { openStore } from '../../src/node/open-store.ts';
import { encodeLostMeta, metaKey, readMetas } from '../../src/tablet/tablet-meta.ts';
import { createCalmCluster } from '../support/calm.ts';
import { folkmoot } from '../support/command.ts';
import { connectRedis } from '../support/connect-redis.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { tagIn, untilKnown, untilReplicated } from '../support/load.ts';
import { isWhole, runSql, untilGroup } from '../support/postgres-load.ts';

const POLL = { timeout: DEADLINE_MS / 2, interval: 100 };
const LONG = { timeout: 3 * DEADLINE_MS };

type Five = [ClusterNode, ClusterNode, ClusterNode, ClusterNode, ClusterNode];

async function clusterOf(options: ClusterOptions): Promise<[Cluster, ...Five]> {
  const cluster = await createCalmCluster({ options: { postgres: 'off' }, ...options });
  onTestFinished(() => cluster.close(), DEADLINE_MS);
  return [cluster, ...(cluster.nodes as Five)];
}

async function redis({ host, ports }: ClusterNode, ...command: [string, ...string[]]): Promise<string> {
  const client = connectRedis({ host, port: ports.redisSingle }, DEADLINE_MS);
  return String(await client.send(...command).finally(() => client.close()));
}

async function set(node: ClusterNode, key: string, value: string): Promise<void> {
  await expect.poll(() => redis(node, 'SET', key, value), POLL).toBe('OK');
}

/** The rows of the last statement. */
async function cql({ host, ports }: ClusterNode, ...statements: string[]): Promise<unknown[]> {
  const client = new cassandra.Client({
    contactPoints: [`${host}:${ports.cql}`],
    localDataCenter: 'datacenter1',
    credentials: { username: 'cassandra', password: 'cassandra' },
    socketOptions: { readTimeout: DEADLINE_MS, connectTimeout: DEADLINE_MS },
  });
  try {
    let rows: unknown[] = [];
    for (const statement of statements) {
      rows = ((await untilKnown(() => client.execute(statement))).rows ?? []).map((row) => row.values()[0]);
    }
    return rows;
  } finally {
    await client.shutdown();
  }
}

const recover = (node: ClusterNode, ...args: string[]) => folkmoot('recover', ...args, `--data=${node.dataFolder}`);
const ask = ({ host, ports }: ClusterNode, ...args: string[]) => folkmoot(...args, `--host=${host}:${ports.admin}`);
const identityFile = (node: ClusterNode): string => join(node.dataFolder, 'node.json');

/** As release 0.5 leaves a folder after a failed read of its metadata. */
async function markAllLost({ dataFolder }: ClusterNode): Promise<void> {
  const { store } = await openStore(join(dataFolder, 'store'), false, silentLogger);
  const marks = [...readMetas(store).metas].map(([id, meta]) => [metaKey(id), encodeLostMeta(meta)] as const);
  await store.write([], [], marks).finally(() => store.close());
}

describe('with marks', () => {
  test('three folders whose replicas are all marked as lost, and read well, serve their data again', LONG, async () => {
    const [cluster, first] = await clusterOf({ nodes: 3, tablets: 2 });
    const { nodes } = cluster;
    await set(first, 'key', 'before');
    await Promise.all(nodes.map((node) => cluster.kill(node)));
    for (const node of nodes) {
      await markAllLost(node);
      expect(await recover(node, ...nodes.map(({ name }) => name), '--yes')).toMatchObject({
        code: 0,
        stdout: expect.stringContaining('2 of 2 tablets keep every acknowledged write'),
      });
    }
    await Promise.all(nodes.map((node) => cluster.start(node)));
    for (const node of nodes) await expect.poll(() => redis(node, 'GET', 'key'), POLL).toBe('before');
  });
});

describe('with SQL', () => {
  test.skipIf(!hasPostgres)(
    `one survivor of three keeps all kinds of data, and grows${needsPostgres}`,
    LONG,
    async () => {
      const options = { postgres: 'on', 'support-duration-ms': 2_000, 'drain-timeout-ms': 500 };
      const [cluster] = await clusterOf({ nodes: 3, tablets: 2, options });
      const primary = await untilGroup(cluster, 'a whole group', isWhole);
      const [survivor, other] = cluster.nodes.filter((node) => node !== primary) as Five;
      await runSql(primary, 'CREATE TABLE notes (note text)');
      await cql(
        survivor,
        "CREATE KEYSPACE IF NOT EXISTS shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
        'CREATE TABLE IF NOT EXISTS shop.items (id int PRIMARY KEY)',
        'INSERT INTO shop.items (id) VALUES (1)',
      );
      expect(await redis(survivor, 'ACL', 'SETUSER', 'ada', 'on', '>lovelace', '+@all')).toBe('OK');
      await untilReplicated(cluster);
      // From here on nothing is acknowledged without the survivor, which may not hear that it has committed.
      await cluster.kill(other);
      await runSql(primary, "INSERT INTO notes VALUES ('before')");
      await set(primary, 'key', 'before');
      await cluster.kill(primary);

      await expect.poll(async () => (await ask(survivor, 'status')).stdout, POLL).toContain('folkmoot recover');
      const [removal, early] = await Promise.all([
        ask(survivor, 'remove', other.name),
        recover(survivor, survivor.name, '--yes'),
      ]);
      expect(removal.stderr).toContain('folkmoot recover');
      expect(early.stderr).toMatch(/process|in use/);
      await cluster.kill(survivor);
      const before = await readFile(identityFile(survivor), 'utf8');
      expect(await recover(survivor, survivor.name, '--dry-run')).toMatchObject({
        code: 0,
        stdout: expect.stringMatching(/2 of 2 tablets may lack.*PostgreSQL may lack/s),
      });
      expect(await recover(survivor, survivor.name)).toMatchObject({
        code: 1,
        stderr: expect.stringContaining('--yes'),
      });
      expect((await recover(survivor, other.name, '--yes')).stderr).toContain('not among the survivors');
      expect((await recover(survivor, 'nobody', '--yes')).stderr).toContain('means no node');
      expect(await readFile(identityFile(survivor), 'utf8')).toBe(before);
      expect((await recover(survivor, survivor.name, '--yes')).code).toBe(0);
      expect((await recover(survivor, survivor.name, '--yes')).stdout).toContain('already');

      await cluster.start(survivor);
      await untilGroup(cluster, 'SQL to be served', isWhole);
      await runSql(survivor, "INSERT INTO notes VALUES ('after')");
      expect((await ask(survivor, 'status')).stdout).toMatch(/recovered .* from nodes \d alone/);
      for (const old of [primary, other]) {
        await expect(cluster.start(old)).rejects.toThrow(/recovered without node/);
        await rename(old.dataFolder, `${old.dataFolder}.old`);
      }
      await Promise.all([cluster.start(primary), cluster.start(other)]);
      await cluster.waitFor(({ nodes, underReplicated }) => nodes.length === 3 && underReplicated === 0, {
        timeout_ms: DEADLINE_MS,
      });
      await untilGroup(cluster, 'three servers', (group) => isWhole(group) && group.servers.length === 3);
      await cluster.stop(survivor);
      await expect.poll(() => redis(other, 'GET', 'key'), POLL).toBe('before');
      expect(await redis(other, 'AUTH', 'ada', 'lovelace')).toBe('OK');
      await expect
        .poll(() => runSql(other, 'SELECT note FROM notes ORDER BY note'), POLL)
        .toEqual([{ note: 'after' }, { note: 'before' }]);
      const rows = await cql(other, 'INSERT INTO shop.items (id) VALUES (2)', 'SELECT id FROM shop.items');
      expect(rows.sort()).toEqual([1, 2]);
    },
  );
});

describe('without SQL', () => {
  test('one survivor of two loses nothing, also when its first start is cut short', LONG, async () => {
    const [cluster, first, second] = await clusterOf({ nodes: 2, tablets: 2 });
    await untilReplicated(cluster);
    await set(first, 'key', 'before');
    await Promise.all([cluster.kill(first), cluster.kill(second)]);
    expect((await recover(second, second.name, '--yes')).stdout).toContain('2 of 2 tablets keep every');
    const marked = await readFile(identityFile(second));
    await cluster.start(second, { ready: false });
    await cluster.kill(second);
    // As after a crash between the new storage and the note that it is done.
    await writeFile(identityFile(second), marked);
    await cluster.start(second);
    expect(await redis(second, 'GET', 'key')).toBe('before');
    await set(second, 'key', 'after');
    await cluster.stop(second);
    expect((await recover(second, second.name, '--yes')).stdout).toContain('nothing to recover');
    expect((await recover(second, second.name, '--force', '--dry-run')).stdout).toContain('2 of 2 tablets keep every');
    await cluster.start(second);
    expect(await redis(second, 'GET', 'key')).toBe('after');
    expect((await cluster.status(second)).recoveries).toHaveLength(1);
  });

  test('two survivors of five go on with the best replica of each tablet, or with none', LONG, async () => {
    const [cluster, first, second, third, fourth, fifth] = await clusterOf({ nodes: 5, tablets: 5 });
    await untilReplicated(cluster);
    const { tablets } = await cluster.status();
    const keys = tablets.map((tablet) => `{${tagIn(tablet)}}`);
    for (const key of keys) await set(third, key, 'old');
    await untilReplicated(cluster);
    // The second survivor misses the last write to the tablets that both have.
    const shared = tablets.filter(({ replicas }) => replicas.includes(first.id) && replicas.includes(second.id));
    const newer = shared.map((tablet) => `{${tagIn(tablet)}}`);
    expect(newer).toHaveLength(2);
    await cluster.kill(second);
    for (const key of newer) await set(third, key, 'newer');
    await Promise.all([first, third, fourth, fifth].map((node) => cluster.kill(node)));

    const lost = tablets.filter(({ replicas }) => !replicas.includes(first.id) && !replicas.includes(second.id));
    const { stdout } = await recover(first, first.name, second.name, '--yes');
    expect(stdout).toMatch(new RegExp(`1 of 5 tablets have NO surviving replica.*tablet ${lost[0]?.id},`, 's'));
    const started = cluster.start(first);
    await expect.poll(() => first.logTail(50), POLL).toContain('waiting for survivors');
    await expect(cluster.start(second)).rejects.toThrow(/as a survivor, but not in this data folder/);
    expect((await recover(second, String(second.id), first.name, '--yes')).code).toBe(0);
    await Promise.all([started, cluster.start(second)]);
    await untilReplicated(cluster, DEADLINE_MS);
    const expected = tablets.map((tablet) =>
      lost.includes(tablet) ? 'null' : shared.includes(tablet) ? 'newer' : 'old',
    );
    expect(await Promise.all(keys.map((key) => redis(second, 'GET', key)))).toEqual(expected);
    for (const key of keys) await set(second, key, 'after');
    const { recoveries, nodes } = await cluster.status(second);
    expect(recoveries).toMatchObject([{ survivors: [1, 2], emptied: lost.map(({ id }) => id) }]);
    expect(nodes).toHaveLength(2);
  });

  test('a majority that was only cut off ends when it meets the recovered cluster', LONG, async () => {
    const [cluster, first, second, third] = await clusterOf({ nodes: 3, tablets: 1 });
    await untilReplicated(cluster);
    await cluster.kill(third);
    expect((await recover(third, third.name, '--yes')).code).toBe(0);
    await cluster.start(third);
    for (const old of [first, second])
      await expect.poll(() => old.logTail(50), POLL).toContain('recovered without node');
    await set(third, 'key', 'after');
  });

  test('a survivor that is lost during the recovery costs only what it alone had', LONG, async () => {
    const [cluster, first, second, third] = await clusterOf({ nodes: 3, tablets: 4 });
    await untilReplicated(cluster);
    const tags = (await cluster.status()).tablets.map((tablet) => `{${tagIn(tablet)}}`);
    const keys = tags.flatMap((tag) => [1, 2, 3].map((number) => `${tag}${number}`));
    const value = 'v'.repeat(1_200_000);
    // From here on nothing is acknowledged without the first, and the second has the later terms.
    await cluster.kill(third);
    for (const key of keys) await set(first, key, value);
    await cluster.kill(first);
    await cluster.start(third, { ready: false });
    for (const tag of tags) await set(second, tag, 'only on the second and third');
    await Promise.all([cluster.kill(second), cluster.kill(third)]);
    for (const node of [first, second]) expect((await recover(node, first.name, second.name, '--yes')).code).toBe(0);

    // The second tells its inventory while it looks for the first in vain, so it is lost before it has sent a replica.
    const identityOf = async (node: ClusterNode) => JSON.parse(await readFile(identityFile(node), 'utf8'));
    const { checksum: _checksum, ...identity } = await identityOf(second);
    const recovery = { ...identity.recovery, survivors: [...identity.recovery.survivors, 9] };
    await writeFile(identityFile(second), JSON.stringify({ ...identity, recovery }));
    const starts = [first, second].map((node) => cluster.start(node).catch(() => undefined));
    await expect.poll(async () => (await identityOf(first)).recovery.isDone, POLL).toBe(true);
    await Promise.all([cluster.kill(first), cluster.kill(second), ...starts]);

    expect((await recover(first, first.name, '--yes')).stdout).not.toContain('NO surviving replica');
    await cluster.start(first);
    for (const key of keys) expect((await redis(first, 'GET', key)).length, key).toBe(value.length);
    await expect.poll(() => existsSync(join(first.dataFolder, 'store.spare')), POLL).toBe(false);
  });
});
