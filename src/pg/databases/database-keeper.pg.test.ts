import { connect } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { silentLogger } from '../../base/log.ts';
import { RealClock } from '../../node/system/real-clock.ts';
import { ownParameters } from '../../postgres-rules/own-session.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { needsPostgres, oneValue, PATIENCE, until, useServers } from '../server/postgres.test-support.ts';
import { WireClient } from '../server/wire-client.ts';
import { DatabaseKeeper, type KeeperParts } from './database-keeper.ts';
import { MOVE_KEY, type Move } from './directory.ts';
import { MOVE } from './move-model.test-support.ts';
import type { MoveOutcome } from './move-rules.ts';

const NAMES = "SELECT string_agg(datname, ' ' ORDER BY datname) FROM pg_database WHERE NOT datistemplate";

const FENCE = "SELECT pid FROM pg_locks WHERE classid = 'pg_database'::regclass AND mode = 'AccessExclusiveLock'";

/** Ten seconds pass in one. */
class HastyClock extends RealClock {
  override monotonic_ms(): number {
    return super.monotonic_ms() * 10;
  }
}

describe.skipIf(needsPostgres !== '')(`the duties of a primary in a move${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  async function primary({ mayPrepare = false } = {}) {
    const server = await rig.primary('one');
    if (mayPrepare) {
      await server.setSettings({ max_prepared_transactions: '2' });
      await server.stop('fast');
      await server.startPrimary();
    }
    for (const name of ['shop', 'blog']) await server.query(`CREATE DATABASE ${name}`);
    const oid = await oneValue(server, "SELECT oid FROM pg_database WHERE datname = 'shop'");
    const run = async (sql: string) => {
      const client = await WireClient.open(connect(server.socketPath), { ...ownParameters(0), database: 'postgres' });
      onTestFinished(() => client.close());
      return (await client.query(sql))[0]?.[0];
    };
    const records = new Map<string, unknown>();
    const clock = new HastyClock();
    let report: (phase: string, outcome: MoveOutcome) => void = () => undefined;
    const keeperOf = (id: number): DatabaseKeeper => {
      const parts: KeeperParts = {
        clock,
        logger: silentLogger,
        records: () => records,
        change: async (request) => request.type === 'move-report' && report(request.phase, request.outcome),
        holdClients: async () => undefined,
        updateRoles: async () => undefined,
        noteRoles: async () => undefined,
      };
      const group = { id, record: { primary: 1 }, connect: () => connect(server.socketPath) };
      const keeper = new DatabaseKeeper(parts, group as unknown as PostgresGroup, 1);
      onTestFinished(() => keeper.end());
      return keeper;
    };
    /** Given a group, by a new keeper, as after a failover. */
    const duty = async (by: number | DatabaseKeeper, stage: Partial<Move>): Promise<MoveOutcome> => {
      records.set(MOVE_KEY, { ...MOVE, oid, to: 2, attempt: 1, cleaned: [], problem: '', ...stage });
      const outcomes: MoveOutcome[] = [];
      report = (phase, outcome) => phase === stage.phase && outcomes.push(outcome);
      const end_ms = clock.monotonic_ms() + 1_000_000;
      const keeper = typeof by === 'number' ? keeperOf(by) : by;
      await until(() => {
        if (outcomes.length === 0) keeper.look();
        return outcomes.length > 0 || clock.monotonic_ms() > end_ms;
      });
      if (keeper !== by) keeper.end();
      return outcomes[0] ?? Promise.reject(new Error(`no end of ${stage.phase}`));
    };
    /** Resolves when they wait for locks or have ended, with how they end. */
    const begin = async (...statements: string[]): Promise<Promise<string>[]> => {
      let ended = 0;
      const ends = statements.map((sql) =>
        run(sql)
          .then(
            () => 'acknowledged',
            () => 'failed',
          )
          .finally(() => ended++),
      );
      const waiting = 'SELECT count(*) FROM pg_locks WHERE NOT granted';
      await until(async () => Number(await oneValue(server, waiting)) + ended >= statements.length);
      return ends;
    };
    const enter = (database: string) => WireClient.open(connect(server.socketPath), { ...ownParameters(0), database });
    const reach = (phase: Move['phase']) =>
      records.set(MOVE_KEY, { ...MOVE, oid, to: 2, attempt: 1, cleaned: [], problem: '', phase });
    return { run, duty, keeperOf, begin, enter, reach };
  }

  test('cleaning drops only copies, however often it is done', async () => {
    const { run, duty } = await primary();
    await run('CREATE TABLE public.copied ()');
    const { is: _is, ...found } = await duty(2, { phase: 'splitting' });
    const cleaning = { ...found, phase: 'cleaning' } as const;
    await duty(2, cleaning);
    expect([await run(NAMES), await run("SELECT to_regclass('public.copied')")]).toEqual(['postgres shop', null]);
    await run('CREATE DATABASE blog');
    await run('CREATE TABLE public.own ()');
    await duty(2, cleaning);
    expect([await run(NAMES), await run('SELECT count(*) FROM public.own')]).toEqual(['blog postgres shop', '0']);
  });

  test('after a recovery it renames them instead', async () => {
    const { run, duty } = await primary();
    const { is: _is, ...found } = await duty(2, { phase: 'splitting' });
    for (const group of [2, 2, 1]) await duty(group, { ...found, phase: 'cleaning', keepsCopies: true });
    expect(await run(NAMES)).toMatch(/^kept_1_\d+_shop kept_2_\d+_blog postgres$/);
  });

  test('so it does where a recovery has cut the splitting short', async () => {
    const { run, duty } = await primary();
    await run('ALTER DATABASE shop ALLOW_CONNECTIONS false');
    const { is: _is, ...found } = await duty(2, { phase: 'opening', keepsCopies: true });
    expect(await run("SELECT datallowconn FROM pg_database WHERE datname = 'blog'")).toBe('f');
    await duty(2, { ...found, phase: 'cleaning', keepsCopies: true });
    expect(await run(NAMES)).toMatch(/^kept_2_\d+_blog postgres shop$/);
  });

  test('an opening that is repeated closes nothing that was made since', async () => {
    const { run, duty } = await primary();
    await run('ALTER DATABASE shop ALLOW_CONNECTIONS false');
    await duty(2, { phase: 'opening' });
    await run('CREATE DATABASE later');
    await duty(2, { phase: 'opening' });
    expect(await run(`${NAMES} AND datallowconn`)).toBe('later postgres shop');
  });

  test('a new group takes the database only when it could close its other copies', async () => {
    const { run, duty } = await primary({ mayPrepare: true });
    await run('ALTER DATABASE shop ALLOW_CONNECTIONS false');
    await run("BEGIN; GRANT CREATE ON DATABASE blog TO PUBLIC; PREPARE TRANSACTION 'copied'");
    let isTaken = false;
    const taken = duty(2, { phase: 'splitting' }).then(() => (isTaken = true));
    await until(async () => isTaken || (await run('SELECT 1 FROM pg_locks WHERE NOT granted')) === '1');
    expect(isTaken).toBe(false);
    await run("ROLLBACK PREPARED 'copied'");
    await taken;
  });

  test('one of its other copies may be of a database that was being dropped', async () => {
    const { run, duty } = await primary();
    await run('ALTER DATABASE shop ALLOW_CONNECTIONS false');
    await run("UPDATE pg_database SET datconnlimit = -2 WHERE datname = 'blog'");
    const { is: _is, ...found } = await duty(2, { phase: 'opening' });
    await duty(2, { ...found, phase: 'cleaning' });
    expect(await run(NAMES)).toBe('postgres shop');
  });

  test('its other copies are dropped though a prepared transaction of one has locked another', async () => {
    const { run, duty, enter } = await primary({ mayPrepare: true });
    await run("BEGIN; COMMENT ON DATABASE blog IS 'ours'; PREPARE TRANSACTION 'copied'");
    const client = await enter('shop');
    await client.query("BEGIN; PREPARE TRANSACTION 'own'").finally(() => client.close());
    const { is: _is, ...found } = await duty(2, { phase: 'splitting' });
    await duty(2, { ...found, phase: 'cleaning' });
    expect([await run(NAMES), await run('SELECT gid FROM pg_prepared_xacts')]).toEqual(['postgres shop', 'own']);
  });

  test('nothing alters the old copy once its log is handed over', async () => {
    const { run, duty, keeperOf, begin } = await primary();
    await run(
      'CREATE ROLE anna; CREATE ROLE berta; ALTER DATABASE shop OWNER TO anna; GRANT ALL ON DATABASE shop TO berta',
    );
    const keeper = keeperOf(1);
    expect(await duty(keeper, { phase: 'holding', voters: [] })).toMatchObject({ is: 'done' });
    const ends = await begin(
      'REASSIGN OWNED BY anna TO postgres',
      'DROP OWNED BY berta',
      "DO $$BEGIN EXECUTE 'REVOKE CONNECT ON DATABASE sh' || 'op FROM PUBLIC'; END$$",
      "ALTER DATABASE shop SET work_mem = '5MB'",
      "COMMENT ON DATABASE shop IS 'ours'",
    );
    await duty(keeper, { phase: 'cleaning' });
    expect(await Promise.all(ends)).toEqual(Array(5).fill('failed'));
    expect(await run(NAMES)).toBe('blog postgres');
  });

  test('nor while a deposed primary still runs', async () => {
    const { run, duty } = await primary();
    await duty(1, { phase: 'holding', voters: [] });
    await expect(run("SET lock_timeout = '500ms'; COMMENT ON DATABASE shop IS 'ours'")).rejects.toThrow('lock timeout');
  });

  test('a new primary that has to wait for its lock lets nobody into the old copy, until it is released', async () => {
    const { run, duty, keeperOf, enter, reach } = await primary();
    await run('ALTER DATABASE shop ALLOW_CONNECTIONS false');
    await run("BEGIN; COMMENT ON DATABASE shop IS 'as a prepared transaction would'");
    reach('splitting');
    const keeper = keeperOf(1);
    await until(() => keeper.mayOpen());
    await run('ALTER DATABASE shop ALLOW_CONNECTIONS true');
    let isIn = false;
    const entered = enter('shop').finally(() => (isIn = true));
    const waiting = "SELECT pid FROM pg_locks WHERE NOT granted AND mode = 'RowExclusiveLock'";
    await until(async () => isIn || (await run(waiting)) !== undefined);
    expect(isIn).toBe(false);
    expect(keeper.remark).toMatch(/"shop" is not locked: .*pg_prepared_xacts/);
    await duty(keeper, { phase: 'releasing' });
    (await entered).close();
  });

  test.each([false, true])('nor when that transaction opens the database; every renaming fails: %s', async (fails) => {
    const { run, duty, keeperOf, enter, reach } = await primary();
    await run('ALTER DATABASE shop ALLOW_CONNECTIONS false');
    const prepared = await enter('postgres');
    onTestFinished(() => prepared.close());
    await prepared.query('BEGIN; ALTER DATABASE shop ALLOW_CONNECTIONS true');
    if (fails) await prepared.query('ALTER DATABASE blog RENAME TO folkmoot_moved_database');
    reach('splitting');
    const keeper = keeperOf(1);
    await until(() => keeper.mayOpen());
    let isIn = false;
    const entered = enter('shop').then(
      () => (isIn = true),
      () => false,
    );
    await until(
      async () => (await run("SELECT 1 FROM pg_locks WHERE NOT granted AND mode = 'RowExclusiveLock'")) === '1',
    );
    await prepared.query('COMMIT');
    if (fails) {
      const tries = new Set<unknown>();
      const lastTry = "SELECT query_start FROM pg_stat_activity WHERE query = 'ROLLBACK TO pinned'";
      await until(async () => isIn || tries.add(await run(lastTry)).size > 3);
      expect(isIn).toBe(false);
      await run('ALTER DATABASE folkmoot_moved_database RENAME TO blog');
    }
    await until(async () => isIn || (keeper.remark === '' && (await run(FENCE)) !== undefined));
    expect(isIn).toBe(false);
    await duty(keeper, { phase: 'cleaning' });
    expect([await entered, await run(NAMES)]).toEqual([false, 'blog postgres']);
  });

  test.each([false, true])('an old copy that was entered is closed again; its row is held: %s', async (isHeld) => {
    const { run, keeperOf, enter, reach } = await primary();
    const [inside, holder] = [await enter('shop'), await enter('postgres')];
    onTestFinished(() => holder.close());
    if (isHeld) await holder.query('BEGIN; ALTER DATABASE shop CONNECTION LIMIT 5');
    reach('opening');
    const keeper = keeperOf(1);
    const isInside = (): boolean => {
      keeper.look();
      return inside.isOpen;
    };
    await expect.poll(isInside, { timeout: 30_000 }).toBe(false);
    if (isHeld) await until(async () => (await run(FENCE)) !== undefined);
    else expect(await run("SELECT datallowconn FROM pg_database WHERE datname = 'shop'")).toBe('f');
  });

  test('a new primary serves while the name for the old copy is taken, so that it can be freed', async () => {
    const { run, duty, keeperOf, reach } = await primary();
    await run('ALTER DATABASE shop ALLOW_CONNECTIONS false');
    await run('ALTER DATABASE blog RENAME TO folkmoot_moved_database');
    reach('opening');
    const keeper = keeperOf(1);
    await until(() => keeper.mayOpen() || keeper.remark.includes('already exists'));
    expect(keeper.mayOpen()).toBe(true);
    const remark = () => {
      keeper.look();
      return keeper.remark;
    };
    await expect.poll(remark).toContain('already exists');
    await run('ALTER DATABASE folkmoot_moved_database RENAME TO blog');
    await duty(keeper, { phase: 'cleaning' });
    expect(await run(NAMES)).toBe('blog postgres');
  });

  test('a primary that is deposed while it takes the fence says so, and throws nothing', async () => {
    const { keeperOf, reach } = await primary();
    reach('opening');
    const keeper = keeperOf(1);
    expect(keeper.mayOpen()).toBe(false);
    keeper.end();
    await expect.poll(() => keeper.remark).toContain('is not locked');
  });

  test('the old copy is dropped without PL/pgSQL', async () => {
    const { run, duty } = await primary();
    await run('DROP EXTENSION plpgsql');
    await duty(1, { phase: 'cleaning' });
    expect(await run(NAMES)).toBe('blog postgres');
  });

  test('no move goes on while a database has the name that its old copy would get', async () => {
    const { run, duty } = await primary();
    await run('ALTER DATABASE blog RENAME TO folkmoot_moved_database');
    const problem = expect.stringContaining('a name that moves need');
    expect(await duty(1, { phase: 'holding', voters: [] })).toMatchObject({ is: 'failed', problem });
  });

  test('a grant after the closing does not delay the release, nor after a failover', async () => {
    const { run, duty, keeperOf, begin } = await primary();
    const keeper = keeperOf(1);
    for (const releaser of [keeper, 1]) {
      await duty(keeper, { phase: 'holding', voters: [] });
      if (releaser !== keeper) {
        keeper.end();
        expect(await run(`SELECT pg_terminate_backend(pid, 60000) FROM (${FENCE}) fence`)).toBe('t');
      }
      const ends = await begin('BEGIN; SAVEPOINT a; GRANT CREATE ON DATABASE shop TO PUBLIC; RELEASE a');
      expect(await duty(releaser, { phase: 'releasing' })).toEqual({ is: 'done' });
      expect(await run("SELECT datallowconn FROM pg_database WHERE datname = 'shop'")).toBe('t');
      await Promise.all(ends);
    }
  });

  test.each(['GRANT CREATE ON DATABASE shop TO PUBLIC', "ALTER DATABASE shop SET work_mem = '5MB'"])(
    'an open transaction with %s ends the hold, and does not delay the release',
    async (sql) => {
      const { run, duty } = await primary();
      await run(`BEGIN; ${sql}`);
      expect(await duty(1, { phase: 'holding', voters: [] })).toMatchObject({ is: 'failed', isFinal: true });
      expect(await duty(1, { phase: 'releasing' })).toEqual({ is: 'done' });
    },
  );
});
