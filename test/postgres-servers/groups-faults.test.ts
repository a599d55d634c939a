/** Databases that move while nodes are killed, a move that is given up, and the backup of several groups. */
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { type Cluster, type ClusterNode, type ClusterStatus, createCluster } from 'folkmoot/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { postgresProgram } from '../../src/doors/postgres/real-servers.test-support.ts';
import {
  BankAndList,
  commandAt,
  connectTo,
  connectToServer,
  SETTLE_MS,
  untilAllWhole,
  valueIn,
} from '../support/postgres-groups.ts';
import { hasPostgres, NEWEST_POSTGRES_BIN, needsPostgres } from '../support/probes.ts';

type Move = NonNullable<ClusterStatus['postgresMove']>;

const WAIT = { timeout: SETTLE_MS, interval: 100 };
const PHASES = ['copying', 'holding', 'splitting', 'opening', 'cleaning', 'done'];

async function startCluster(nodes: number, more: Record<string, string> = {}): Promise<[Cluster, ClusterNode]> {
  const cluster = await createCluster({
    nodes,
    tablets: 1,
    options: { postgres: 'on', ...more },
    startTimeout_ms: SETTLE_MS,
  });
  onTestFinished(() => cluster.close(), SETTLE_MS);
  await untilAllWhole(cluster);
  return [cluster, cluster.nodes[0] as ClusterNode];
}

async function startLoad(cluster: Cluster): Promise<BankAndList> {
  await valueIn(cluster.nodes[0] as ClusterNode, 'postgres', 'CREATE DATABASE shop');
  const load = await BankAndList.start(cluster, 'shop');
  onTestFinished(() => load.stop().then(String, String).then());
  await load.more(5);
  return load;
}

/** Each look costs all nodes a request. */
async function untilMove(cluster: Cluster, is: (move: Move) => boolean, interval_ms = 25): Promise<Move> {
  for (; ; await pause(interval_ms)) {
    const move = (await cluster.status()).postgresMove;
    if (move !== undefined && is(move)) return move;
  }
}

/** The groups in whose primary a client could write to the database, past all gateways. */
async function writableIn(cluster: Cluster): Promise<number[]> {
  const { postgres, postgresGroups = [{ id: 1, primary: postgres?.primary }] } = await cluster.status();
  const found = [];
  for (const { id, primary } of postgresGroups) {
    const node = cluster.nodes.find((each) => each.id === primary) as ClusterNode;
    const client = await connectToServer(node, id, 'shop').catch(() => null);
    if (client !== null) found.push(id);
    await client?.end();
  }
  return found;
}

describe.skipIf(!hasPostgres)(`several groups${needsPostgres}`, { timeout: 2 * SETTLE_MS }, () => {
  test.for([
    ['copying', 'old'],
    ['holding', 'old'],
    ['splitting', 'new'],
    ['opening', 'new'],
    ['cleaning', 'new'],
    ['cleaning', 'old'],
  ] as const)('%s: the node of the %s primary is killed', async ([phase, which], { annotate }) => {
    const [cluster, first] = await startCluster(3);
    const load = await startLoad(cluster);
    // An open transaction makes the hold last, where force keeps the move from waiting for it.
    if (phase === 'holding') await (await connectTo(cluster.nodes[1] as ClusterNode, 'shop')).query('BEGIN');
    const old = (await cluster.status()).postgres?.primary;
    const command = commandAt(first, 'pg', 'move', 'shop', ...(phase === 'holding' ? ['--force'] : []));
    const isDue = (move: Move): boolean =>
      PHASES.indexOf(move.phase) >= PHASES.indexOf(phase) && move.copies.some(({ copied_bytes }) => copied_bytes > 0);
    // These last milliseconds, and cannot begin before the copies are complete.
    const isBrief = phase === 'splitting' || phase === 'opening';
    if (isBrief) await untilMove(cluster, ({ copies, bytes }) => copies.some((copy) => copy.copied_bytes > bytes / 2));
    const seen = await untilMove(cluster, isDue, isBrief ? 1 : undefined);
    const victim = cluster.nodes.find(({ id }) => id === (which === 'old' ? old : seen.copies[0]?.node)) as ClusterNode;
    await cluster.kill(victim);
    await load.more(20);
    await cluster.start(victim);
    const end = await untilMove(cluster, (move) => move.phase === 'done' || move.phase === 'cancelled', WAIT.interval);
    await annotate(`killed in ${seen.phase}; ${end.phase} ${end.problem}`);
    await command;
    await load.more(20);
    expect(await load.stop()).toEqual([]);
    await untilAllWhole(cluster);
    expect(await writableIn(cluster)).toEqual([end.phase === 'done' ? 2 : 1]);
  });

  test('a move is given up while clients wait, and its copies are deleted', async () => {
    const [cluster, first] = await startCluster(3);
    const load = await startLoad(cluster);
    await (await connectTo(first, 'shop')).query('BEGIN');
    const command = commandAt(first, 'pg', 'move', 'shop', '--force');
    await untilMove(cluster, ({ phase }) => phase === 'holding');
    await expect(valueIn(first, 'postgres', 'DROP DATABASE shop')).rejects.toThrow('is being moved');
    expect((await commandAt(first, 'pg', 'cancel-move')).stdout).toContain('shop stays in group 1');
    expect((await command).stderr).toContain('it was cancelled');
    await load.more(20);
    expect([await load.stop(), load.errors]).toEqual([[], []]);
    await expect
      .poll(() => cluster.nodes.some(({ dataFolder }) => existsSync(join(dataFolder, 'postgres.2'))), WAIT)
      .toBe(false);
  });

  test.skipIf(NEWEST_POSTGRES_BIN === '')(
    'groups are upgraded one by one and share their roles meanwhile (needs NEWEST_POSTGRES_BIN)',
    async () => {
      const old = dirname(postgresProgram('postgres'));
      const [cluster, node] = await startCluster(1, { 'postgres-bin': `${old}:${NEWEST_POSTGRES_BIN}` });
      const succeeds = async (...words: string[]) =>
        expect(await commandAt(node, 'pg', ...words)).toMatchObject({ code: 0 });
      for (const name of ['shop', 'blog']) await valueIn(node, 'postgres', `CREATE DATABASE ${name}`);
      await valueIn(node, 'postgres', 'CREATE ROLE staff');
      await succeeds('move', 'shop');
      await succeeds('groups', 'add');
      let count = 0;
      const sharesRoles = async (...databases: string[]): Promise<void> => {
        const user = `user${count++}`;
        const sql = "SELECT pg_has_role('staff', 'usage') || current_setting('work_mem')";
        const read = () =>
          Promise.all(databases.map((database) => valueIn(node, database, sql, { user, password: 'a' })));
        await valueIn(
          node,
          'postgres',
          `CREATE USER ${user} PASSWORD 'a' IN ROLE staff; ALTER ROLE ${user} SET work_mem = '7MB'`,
        );
        expect(new Set(await read())).toEqual(new Set(['true7MB']));
        await valueIn(node, 'postgres', `REVOKE staff FROM ${user}`);
        expect(new Set(await read())).toEqual(new Set(['false7MB']));
      };
      await succeeds('upgrade', '18', '--group=2');
      await sharesRoles('shop', 'postgres@3');
      await succeeds('upgrade', '18');
      await sharesRoles('shop', 'postgres@3');
      await succeeds('move', 'blog');
      await cluster.restart(node);
      await sharesRoles('shop', 'postgres@3', 'blog');
    },
  );

  test.skipIf(NEWEST_POSTGRES_BIN === '')(
    'what a function does to roles right after an upgrade holds in all groups (needs NEWEST_POSTGRES_BIN)',
    async () => {
      const old = dirname(postgresProgram('postgres'));
      const [, node] = await startCluster(1, { 'postgres-bin': `${old}:${NEWEST_POSTGRES_BIN}` });
      expect(await commandAt(node, 'pg', 'groups', 'add')).toMatchObject({ code: 0 });
      await valueIn(node, 'postgres', 'CREATE ROLE anna');
      const run = 'CREATE FUNCTION run(sql text) RETURNS void LANGUAGE plpgsql AS $$BEGIN EXECUTE sql; END$$';
      await valueIn(node, 'postgres@2', run);
      // No copy of the roles can be made meanwhile.
      const holder = await connectTo(node, 'postgres');
      await holder.query('BEGIN; LOCK pg_shdescription');
      expect(await commandAt(node, 'pg', 'upgrade', '18', '--group=2')).toMatchObject({ code: 0 });
      const limitIn = (database: string) =>
        valueIn(node, database, "SELECT rolconnlimit FROM pg_roles WHERE rolname = 'anna'");
      const change = valueIn(node, 'postgres@2', "SELECT run('ALTER ROLE anna CONNECTION LIMIT 2')");
      const server = await connectToServer(node, 2, 'postgres');
      const isChanged = async () => (await server.query('SELECT FROM pg_roles WHERE rolconnlimit = 2')).rowCount;
      await expect.poll(isChanged, WAIT).toBe(1);
      await Promise.all([holder.end(), server.end(), change]);
      await valueIn(node, 'postgres', 'CREATE ROLE later');
      expect([await limitIn('postgres'), await limitIn('postgres@2')]).toEqual([2, 2]);
    },
  );

  test('a backup has one moment for all groups, and a restore makes the groups', async () => {
    const target = await mkdtemp(join(tmpdir(), 'folkmoot-groups-'));
    onTestFinished(() => rm(target, { recursive: true, force: true }));
    const [cluster, source] = await startCluster(1);
    await valueIn(source, 'postgres', "CREATE ROLE anna LOGIN PASSWORD 'anna' IN ROLE pg_read_all_data");
    await valueIn(source, 'postgres', 'CREATE DATABASE shop');
    expect(await commandAt(source, 'pg', 'move', 'shop')).toMatchObject({ code: 0 });
    const clients = [await connectTo(source, 'postgres'), await connectTo(source, 'shop')];
    for (const client of clients) await client.query('CREATE TABLE counter AS SELECT 0 AS n');
    let isCounting = true;
    const counting = (async () => {
      while (isCounting) for (const client of clients) await client.query('UPDATE counter SET n = n + 1');
    })();
    expect(await commandAt(source, 'backup', target, '--copy-percent=100')).toMatchObject({ code: 0 });
    isCounting = false;
    await counting;
    await cluster.close();

    const [, node] = await startCluster(1);
    expect(await commandAt(node, 'restore', target)).toMatchObject({ code: 0 });
    const read = async (database: string) =>
      Number(await valueIn(node, database, 'SELECT n FROM counter', { user: 'anna', password: 'anna' }));
    const [earlier, later] = [await read('postgres'), await read('shop')];
    expect(later).toBeGreaterThan(0);
    expect([0, 1]).toContain(earlier - later);
    expect((await commandAt(node, 'pg', 'groups')).stdout).toMatch(/2 +serving.*shop/);
    expect(await commandAt(node, 'restore', target, '--database=shop', '--as=again')).toMatchObject({ code: 0 });
    expect(await read('again')).toBe(later);
  });
});
