/** Databases that move while nodes are killed, a move that is given up, and the backup of several groups. */
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Cluster, ClusterNode, ClusterStatus } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { postgresProgram } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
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
/** The phase, and the group whose primary loses its node in it. */
type Kill = readonly [Move['phase'], 'old' | 'new'];

const WAIT = { timeout: SETTLE_MS, interval: 100 };
const PHASES = ['copying', 'holding', 'splitting', 'opening', 'cleaning', 'done'];

function startCluster(nodes: number, more: Record<string, string> = {}): Promise<Cluster> {
  return createCalmCluster({ nodes, tablets: 1, options: { postgres: 'on', ...more }, startTimeout_ms: SETTLE_MS });
}

describe.skipIf(!hasPostgres)(`moves on three nodes${needsPostgres}`, { timeout: 2 * SETTLE_MS }, () => {
  let cluster: Cluster;
  let first: ClusterNode;
  /** The group that the move before was to make. */
  let lastGroup = 1;

  beforeAll(async () => {
    cluster = await startCluster(3);
    first = cluster.nodes[0] as ClusterNode;
    await untilAllWhole(cluster);
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

  async function startLoad(database: string): Promise<BankAndList> {
    await valueIn(first, 'postgres', `CREATE DATABASE ${database} STRATEGY file_copy`);
    const load = await BankAndList.start(cluster, database);
    onTestFinished(() => load.stop().then(String, String).then());
    await load.more(5);
    load.isSlow = true;
    return load;
  }

  /** Each look costs all nodes a request. `old`: the primary of the first group, or 0. */
  async function untilMove(is: (move: Move & { old: number }) => boolean, interval_ms = WAIT.interval) {
    for (; ; await pause(interval_ms)) {
      const { postgresMove, postgres } = await cluster.status();
      if (postgresMove === undefined || postgresMove.to <= lastGroup) continue;
      const move = { ...postgresMove, old: postgres?.primary ?? 0 };
      if (move.phase === 'cancelled' || is(move)) return move;
    }
  }

  async function untilEnded(): Promise<Move> {
    const end = await untilMove(({ phase }) => phase === 'done');
    lastGroup = end.to;
    return end;
  }

  async function openTransaction(database: string) {
    const client = await connectTo(cluster.nodes.find(({ running }) => running) as ClusterNode, database);
    onTestFinished(() => client.end());
    await client.query('BEGIN; SELECT');
    return client;
  }

  /** The groups in whose primary a client could write to the database, past all gateways. */
  async function writableIn(database: string): Promise<number[]> {
    const { postgres, postgresGroups = [{ id: 1, primary: postgres?.primary }] } = await cluster.status();
    const found = [];
    for (const { id, primary } of postgresGroups) {
      const node = cluster.nodes.find((each) => each.id === primary) as ClusterNode;
      const client = await connectToServer(node, id, database).catch(() => null);
      if (client !== null) found.push(id);
      await client?.end();
    }
    return found;
  }

  /** Resolves with what happened, in words. Kills that a move did not live to see are left to another one. */
  async function moveWithKills(database: string, load: BankAndList, kills: readonly Kill[]): Promise<string[]> {
    // An open transaction makes the hold last where the move is forced. Any other move waits for it with complete copies.
    const isForced = kills.some(([phase]) => phase === 'holding');
    const open = await openTransaction(database);
    const command = commandAt(first, 'pg', 'move', database, ...(isForced ? ['--force'] : []));
    if (!isForced) {
      await untilMove(({ phase, waiting }) => phase !== 'copying' || waiting !== undefined);
      load.isSlow = false;
      await open.end();
    }
    const events: string[] = [];
    for (const [phase, which] of kills) {
      const isDue = (move: Move & { old: number }): boolean => {
        if (move.phase !== 'copying') load.isSlow = false;
        const hasBegun = phase !== 'copying' || move.copies.some(({ copied_bytes }) => copied_bytes > 0);
        return PHASES.indexOf(move.phase) >= PHASES.indexOf(phase) && hasBegun && move.old !== 0;
      };
      // These last milliseconds.
      const seen = await untilMove(isDue, phase === 'splitting' || phase === 'opening' ? 1 : 50);
      if (seen.phase === 'cancelled') break;
      const victim = cluster.nodes.find(({ id }) => id === (which === 'old' ? seen.old : seen.copies[0]?.node));
      await cluster.kill(victim as ClusterNode);
      events.push(`killed in ${seen.phase}`);
      await load.more(20);
      load.isSlow = true;
      // The hold cannot begin while a copy is missing.
      if (phase === 'copying') await openTransaction(database);
      await cluster.start(victim as ClusterNode);
    }
    const end = await untilEnded();
    expect(events, end.problem).not.toEqual([]);
    await command;
    await untilAllWhole(cluster);
    expect(await writableIn(database)).toEqual([end.phase === 'done' ? end.to : 1]);
    const left = kills.slice(events.length);
    const more = left.length === 0 ? [] : await moveWithKills(database, load, left);
    return [...events, `${end.phase} ${end.problem}`, ...more];
  }

  test('a move is given up while clients wait, and its copies are deleted', async () => {
    const load = await startLoad('shop');
    const open = await openTransaction('shop');
    const command = commandAt(first, 'pg', 'move', 'shop', '--force');
    await untilMove(({ phase }) => phase === 'holding');
    load.isSlow = false;
    await expect(valueIn(first, 'postgres', 'DROP DATABASE shop')).rejects.toThrow('is being moved');
    expect((await commandAt(first, 'pg', 'cancel-move')).stdout).toContain('shop stays in group 1');
    expect((await command).stderr).toContain('it was cancelled');
    await untilEnded();
    await load.more(20);
    expect([await load.stop(), load.errors]).toEqual([[], []]);
    await expect
      .poll(() => cluster.nodes.some(({ dataFolder }) => existsSync(join(dataFolder, 'postgres.2'))), WAIT)
      .toBe(false);
    await open.end();
    // Each further move would copy it.
    await valueIn(first, 'postgres', 'DROP DATABASE shop WITH (FORCE)');
  });

  test.for([
    [['copying', 'holding', 'cleaning'], 'old'],
    [['splitting'], 'new'],
    [['opening'], 'new'],
    [['cleaning'], 'new'],
  ] as const)('%s: the node of the %s primary is killed', async ([phases, which], { annotate }) => {
    const database = `shop_${phases[0]}`;
    const load = await startLoad(database);
    const kills = phases.map((phase): Kill => [phase, which]);
    await annotate((await moveWithKills(database, load, kills)).join('; '));
    await load.more(20);
    expect(await load.stop()).toEqual([]);
  });
});

describe.skipIf(!hasPostgres)(`several groups on one node${needsPostgres}`, { timeout: 2 * SETTLE_MS }, () => {
  const hasNewest = NEWEST_POSTGRES_BIN !== '';
  let cluster: Cluster;
  let node: ClusterNode;

  const succeeds = async (...words: string[]) =>
    expect(await commandAt(node, 'pg', ...words)).toMatchObject({ code: 0 });

  beforeAll(async () => {
    const old = dirname(postgresProgram('postgres'));
    cluster = await startCluster(1, hasNewest ? { 'postgres-bin': `${old}:${NEWEST_POSTGRES_BIN}` } : {});
    node = cluster.nodes[0] as ClusterNode;
    await untilAllWhole(cluster);
    await valueIn(node, 'postgres', "CREATE ROLE anna LOGIN PASSWORD 'anna' IN ROLE pg_read_all_data");
    await valueIn(node, 'postgres', 'CREATE ROLE staff');
    await valueIn(node, 'postgres', 'CREATE DATABASE shop');
    await succeeds('move', 'shop');
  }, SETTLE_MS);

  afterAll(() => cluster?.close(), SETTLE_MS);

  test('a backup has one moment for all groups, and a restore makes the groups', async () => {
    const target = await mkdtemp(join(tmpdir(), 'folkmoot-groups-'));
    onTestFinished(() => rm(target, { recursive: true, force: true }));
    const clients = [await connectTo(node, 'postgres'), await connectTo(node, 'shop')];
    for (const client of clients) await client.query('CREATE TABLE counter AS SELECT 0 AS n');
    let isCounting = true;
    const counting = (async () => {
      while (isCounting) for (const client of clients) await client.query('UPDATE counter SET n = n + 1');
    })();
    expect(await commandAt(node, 'backup', target)).toMatchObject({ code: 0 });
    isCounting = false;
    await counting;
    await Promise.all(clients.map((client) => client.end()));

    const empty = await startCluster(1);
    onTestFinished(() => empty.close(), SETTLE_MS);
    await untilAllWhole(empty);
    const other = empty.nodes[0] as ClusterNode;
    expect(await commandAt(other, 'restore', target)).toMatchObject({ code: 0 });
    const read = async (database: string) =>
      Number(await valueIn(other, database, 'SELECT n FROM counter', { user: 'anna', password: 'anna' }));
    const [earlier, later] = [await read('postgres'), await read('shop')];
    expect(later).toBeGreaterThan(0);
    expect([0, 1]).toContain(earlier - later);
    expect((await commandAt(other, 'pg', 'groups')).stdout).toMatch(/2 +serving.*shop/);
    expect(await commandAt(other, 'restore', target, '--database=shop', '--as=again')).toMatchObject({ code: 0 });
    expect(await read('again')).toBe(later);
  });

  test.skipIf(!hasNewest)(
    'what a function does to roles right after an upgrade holds in all groups (needs NEWEST_POSTGRES_BIN)',
    async () => {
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

  test.skipIf(!hasNewest)(
    'groups are upgraded one by one and share their roles meanwhile (needs NEWEST_POSTGRES_BIN)',
    async () => {
      await valueIn(node, 'postgres', 'CREATE DATABASE blog');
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
      // The second group has been upgraded by the test before.
      await sharesRoles('shop', 'postgres@3');
      await succeeds('upgrade', '18');
      await sharesRoles('shop', 'postgres@3');
      await succeeds('move', 'blog');
      await cluster.restart(node);
      await sharesRoles('shop', 'postgres@3', 'blog');
    },
  );
});
