/** `urls`, `snapshot` and `restore` of `folkmoot/testing`, with the usual drivers, which stay connected throughout. */
import { readFileSync } from 'node:fs';
import cassandra from 'cassandra-driver';
import type { Cluster, Snapshot } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { hasPostgres, needsPostgres, PACKAGED_POSTGRES } from '../support/probes.ts';

const SQL_SEED = `
  CREATE TYPE mood AS ENUM ('sad', 'glad');
  CREATE SCHEMA "Odd 'schema'";
  CREATE TABLE "Odd 'schema'"."t ""1""" (t text, gone int, "A b" bytea, f float8, j json, at timestamptz, m mood[], twice float8 GENERATED ALWAYS AS (f * 2) STORED);
  ALTER TABLE "Odd 'schema'"."t ""1""" DROP gone;
  INSERT INTO "Odd 'schema'"."t ""1""" VALUES (E'it''s \\\\ "ü" {,}\\n', '\\x00ff', 0.1::float8 + 0.2, '{"b":  1}', now(), '{sad,NULL}'), (NULL, NULL, NULL, NULL, NULL, NULL);
  CREATE TABLE users (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name text NOT NULL);
  CREATE TABLE orders (id serial PRIMARY KEY, buyer int REFERENCES users ON DELETE CASCADE);
  CREATE FUNCTION is_short(text) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT length($1) < 9';
  CREATE FUNCTION is_good(text) RETURNS boolean LANGUAGE sql IMMUTABLE AS 'SELECT is_short($1)';
  CREATE TABLE audit (what text CHECK (is_good(what)));
  CREATE TABLE events (day int PRIMARY KEY) PARTITION BY RANGE (day);
  CREATE TABLE early PARTITION OF events FOR VALUES FROM (0) TO (10);
  CREATE SEQUENCE tickets CACHE 20; SELECT nextval('tickets');
  CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO audit VALUES (TG_OP); RETURN NULL; END $$;
  CREATE TRIGGER noted AFTER INSERT OR DELETE ON users FOR EACH ROW EXECUTE FUNCTION note();
  ALTER TABLE users ENABLE ALWAYS TRIGGER noted;
  INSERT INTO users (name) VALUES ('ann'), ('bob'); INSERT INTO orders (buyer) VALUES (1); INSERT INTO events VALUES (1);
  CREATE MATERIALIZED VIEW head_count AS SELECT count(*) FROM users;
  CREATE MATERIALIZED VIEW later AS SELECT 1 WITH NO DATA;
  SELECT lo_from_bytea(4711, 'large');`;
const SQL_TABLES = [`"Odd 'schema'"."t ""1"""`, 'users', 'orders', 'audit', 'events', 'head_count', 'lo_get(4711)'];
const CQL_SEED = [
  "CREATE KEYSPACE \"Shop\" WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}",
  'CREATE TYPE "Shop".place (city text)',
  'CREATE TABLE "Shop"."Carts" (id int, at int, owner text STATIC, items list<text>, home place, PRIMARY KEY (id, at))',
  'CREATE TABLE "Shop".visits (id int PRIMARY KEY, n counter)',
  `INSERT INTO "Shop"."Carts" (id, at, owner, items, home) VALUES (1, 1, 'ann', ['a', 'b'], {city: 'Oulu'})`,
  'UPDATE "Shop".visits SET n = n + 3 WHERE id = 1',
  'CREATE TABLE "Shop".stock (id int PRIMARY KEY, n int)',
  'CREATE MATERIALIZED VIEW "Shop".by_n AS SELECT * FROM "Shop".stock WHERE id IS NOT NULL AND n IS NOT NULL PRIMARY KEY (n, id)',
  'INSERT INTO "Shop".stock (id, n) VALUES (1, 5)',
];
const LIBRARY = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
const newest = PACKAGED_POSTGRES[0].programs?.folder;

describe.skipIf(!hasPostgres).each([
  { name: 'three nodes', nodes: 3, tls: false, options: {} },
  { name: 'one node with TLS', nodes: 1, tls: true, options: newest === undefined ? {} : { 'postgres-bin': newest } },
])(`$name${needsPostgres}`, ({ nodes, tls, options }) => {
  let cluster: Cluster;
  let sql: pg.Pool;
  let redis: Redis;
  let jobs: Redis;
  let cql: cassandra.Client;
  let seeded: unknown;
  let seed: Snapshot;
  let rolesAtFirst: string[] | undefined;

  const rows = async (text: string): Promise<unknown[]> => (await sql.query(text)).rows;
  const cqlRows = async (table: string): Promise<string[]> =>
    (await cql.execute(`SELECT JSON * FROM "Shop".${table}`, [], { prepare: true })).rows.map((row) => row['[json]']);
  const keysOf = async (client: Redis) =>
    Promise.all(
      (await client.keysBuffer('*')).sort(Buffer.compare).map(async (key) => [key, await client.dumpBuffer(key)]),
    );
  const everything = async () => ({
    sql: await Promise.all(SQL_TABLES.map((table) => rows(`SELECT (q.*)::text FROM (SELECT * FROM ${table}) q`))),
    redis: [await keysOf(redis), await keysOf(jobs), await redis.call('FUNCTION', 'LIST')],
    found: await redis.call('FT.SEARCH', 'towns', '*', 'NOCONTENT'),
    cql: await Promise.all(['"Carts"', 'visits', 'stock', 'by_n'].map(cqlRows)),
    schema: (await cql.execute('DESCRIBE SCHEMA')).rows.map((row) => row['create_statement']),
  });

  beforeAll(async () => {
    cluster = await createCalmCluster({ nodes, tls, options: { postgres: 'on', ...options } });
    rolesAtFirst = (await cluster.status()).postgres?.servers.map(({ role }) => role).sort();
    const { urls } = cluster;
    const secure = cluster.ca === undefined ? undefined : { ca: readFileSync(cluster.ca) };
    sql = new pg.Pool({ connectionString: urls.postgres });
    const redisOptions = { retryStrategy: () => null, ...(secure && { tls: secure }) };
    [redis, jobs] = [new Redis(urls.redis, redisOptions), new Redis(`${urls.redis}/2`, redisOptions)];
    const { host, hostname, username, password } = new URL(urls.cql);
    cql = new cassandra.Client({
      contactPoints: [host],
      localDataCenter: 'datacenter1',
      credentials: { username, password },
      ...(secure && { sslOptions: { ...secure, host: hostname } }),
    });
    await expect(cluster.restore()).rejects.toMatchObject({ code: 'NOT_FOUND' });
    await sql.query(SQL_SEED);
    for (const statement of CQL_SEED) await cql.execute(statement);
    await redis.set(Buffer.from([0xff, 0]), Buffer.from([0xfe]));
    await redis.set('session', 'ann', 'EX', 1_000);
    await redis.hset('city:1', 'name', 'Oulu');
    await redis.call('JSON.SET', 'doc', '$', '{"a":[1]}');
    await redis.call('FT.CREATE', 'cities', 'PREFIX', '1', 'city:', 'SCHEMA', 'name', 'TEXT');
    await redis.call('FT.ALIASADD', 'towns', 'cities');
    await redis.call('FUNCTION', 'LOAD', LIBRARY);
    await jobs.xadd('stream', '1-1', 'job', 'a');
    await jobs.xgroup('CREATE', 'stream', 'workers', '0');
    seeded = await everything();
    seed = await cluster.snapshot();
  });

  afterEach(() => void vi.useRealTimers());

  afterAll(async () => {
    for (const client of [redis, jobs]) client?.disconnect();
    await Promise.all([sql?.end(), cql?.shutdown()]);
    await cluster?.close();
  });

  test('every SQL standby has its copy when the cluster is handed over', () => {
    expect(rolesAtFirst).toEqual(['primary', 'standby', 'standby'].slice(0, nodes));
  });

  test('the data of all doors comes back, as often as needed', async () => {
    await cluster.restore();
    for (let round = 0; round < 3; round += 1) {
      expect(await rows("INSERT INTO users (name) VALUES ('eve') RETURNING id, nextval('tickets')")).toEqual([
        { id: 3, nextval: '21' },
      ]);
      await sql.query(`DELETE FROM users WHERE id = 1; TRUNCATE ${SQL_TABLES[0]}; INSERT INTO events VALUES (2);
        REFRESH MATERIALIZED VIEW later; DELETE FROM users WHERE id = 2; REFRESH MATERIALIZED VIEW head_count;
        SELECT lo_put(4711, 0, 'small'), lo_create(4712)`);
      await redis.del('session', Buffer.from([0xff, 0]));
      await redis.hset('city:2', 'name', 'Pori');
      await redis.call('JSON.ARRAPPEND', 'doc', '$.a', '2');
      await redis.call('FUNCTION', 'FLUSH');
      expect(await jobs.xreadgroup('GROUP', 'workers', 'w', 'STREAMS', 'stream', '>')).toHaveLength(1);
      if (round === 1) await redis.flushall();
      await cql.execute('DELETE FROM "Shop"."Carts" WHERE id = 1');
      await cql.execute('UPDATE "Shop".visits SET n = n + 1 WHERE id = 1');
      await cql.execute('UPDATE "Shop".stock SET n = 6 WHERE id = 1');
      await cluster.restore();
      expect(await everything()).toEqual(seeded);
      expect(await redis.ttl('session')).toBeGreaterThan(0);
      await expect(rows('TABLE later')).rejects.toThrow('not been populated');
    }
  });

  test('pinned sessions, listeners, subscribers and blocked clients go on', async () => {
    const pinned = await sql.connect();
    const [subscriber, waiter] = [redis.duplicate(), jobs.duplicate()];
    onTestFinished(() => {
      pinned.release(true);
      for (const client of [subscriber, waiter]) client.disconnect();
    });
    const heard: unknown[] = [];
    pinned.on('notification', ({ payload }) => heard.push(payload));
    subscriber.on('message', (_channel, message) => heard.push(message));
    await pinned.query('CREATE TEMP TABLE mine AS SELECT 1; PREPARE names AS SELECT name FROM users; LISTEN news');
    await subscriber.subscribe('news');
    const popped = waiter.blpop('queue', 0);
    await sql.query("UPDATE users SET name = 'x'");
    await pinned.query('BEGIN; TABLE users');

    await cluster.restore();

    await pinned.query('COMMIT');
    expect((await pinned.query('EXECUTE names')).rows).toEqual([{ name: 'ann' }, { name: 'bob' }]);
    expect((await pinned.query('TABLE mine')).rowCount).toBe(1);
    await Promise.all([sql.query("NOTIFY news, 'sql'"), redis.publish('news', 'redis'), jobs.rpush('queue', 'job')]);
    expect(await popped).toEqual(['queue', 'job']);
    await expect.poll(() => heard.toSorted()).toEqual(['redis', 'sql']);
  });

  test('what a test has created goes, and CQL and search schemas come back', async () => {
    for (let round = 0; round < 2; round += 1) {
      await sql.query(`CREATE SCHEMA extra; CREATE TYPE extra.pair AS (a int); CREATE DOMAIN small AS int CHECK (VALUE < 9);
        CREATE TABLE notes (id serial PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY, buyer int REFERENCES users, p extra.pair);
        CREATE VIEW names AS SELECT name FROM users; CREATE INDEX named ON users (name); CREATE TYPE span AS RANGE (subtype = int);
        CREATE TABLE late PARTITION OF events FOR VALUES FROM (10) TO (20); CREATE INDEX again ON events (day);
        ALTER TABLE orders ADD total small, ADD code int UNIQUE, ADD CONSTRAINT cheap CHECK (id < 9); ALTER TABLE events ADD what text;
        CREATE PROCEDURE nothing(a int) LANGUAGE sql AS 'SELECT 1'; CREATE POLICY own ON users USING (true);
        CREATE TRIGGER too AFTER INSERT ON orders EXECUTE FUNCTION note(); CREATE EXTENSION citext`);
      await sql.query('CREATE DATABASE scratch');
      await cql.execute('CREATE TABLE "Shop"."More" (id int PRIMARY KEY)');
      await cql.execute(round === 0 ? 'CREATE INDEX ON "Shop".stock (n)' : 'DROP TABLE "Shop".visits');
      await cql.execute(
        "CREATE KEYSPACE other WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
      );
      await redis.call('FT.CREATE', 'more', 'SCHEMA', 'name', 'TAG');
      await redis.call('FT.DROPINDEX', 'cities');
      await cluster.restore();
      expect(await everything()).toEqual(seeded);
    }
  });

  test('a SQL object that was altered is named, and no door is changed', async () => {
    await sql.query('ALTER TABLE audit RENAME TO diary');
    await redis.set('later', 1);
    await expect(cluster.restore()).rejects.toThrow(
      /nothing was restored: the table public.audit .* altered or dropped/,
    );
    expect(await redis.get('later')).toBe('1');
    await sql.query('ALTER TABLE diary RENAME TO audit');
    await cluster.restore();
    expect(await everything()).toEqual(seeded);
  });

  if (nodes === 1)
    test.each([
      ["CREATE TABLE x (a text, b text); INSERT INTO x VALUES ('a', 'b')", 'ALTER TABLE x DROP a, ADD a text'],
      ['CREATE TYPE x AS (a text, b text)', 'ALTER TYPE x DROP ATTRIBUTE a, ADD ATTRIBUTE a text'],
      ['CREATE DOMAIN x AS int CHECK (VALUE > 0)', 'ALTER DOMAIN x DROP CONSTRAINT x_check'],
      ['CREATE SEQUENCE x', 'ALTER SEQUENCE x INCREMENT 5'],
      [
        'CREATE TABLE p (n int) PARTITION BY LIST (n); CREATE TABLE x PARTITION OF p DEFAULT',
        'ALTER TABLE p DETACH PARTITION x',
      ],
      ['CREATE TABLE x (n int REFERENCES users)', 'ALTER TABLE x DISABLE TRIGGER ALL'],
      ['CREATE TABLE x (); ALTER TABLE x FORCE ROW LEVEL SECURITY', 'ALTER TABLE x NO FORCE ROW LEVEL SECURITY'],
      ['CREATE TABLE x (); CREATE POLICY p ON x USING (true)', 'ALTER POLICY p ON x TO postgres'],
      ['CREATE VIEW x WITH (security_invoker) AS SELECT 1', 'ALTER VIEW x RESET (security_invoker)'],
    ])('after %s, it does not overlook %s', async (create, alter) => {
      onTestFinished(() => cluster.restore(seed).then(async () => void (await cluster.snapshot())));
      await sql.query(create);
      await cluster.snapshot();
      await sql.query(alter);
      await expect(cluster.restore()).rejects.toThrow(/public\.x .*altered or dropped/);
    });

  if (nodes === 1)
    test('a lock that a test has left is named', async () => {
      await sql.query('INSERT INTO orders (buyer) VALUES (2)');
      const careless = await sql.connect();
      await careless.query('BEGIN; UPDATE orders SET buyer = 2');
      await expect(cluster.restore()).rejects.toThrow('an open transaction has held a lock');
      await careless.query('ROLLBACK');
      careless.release();
      await cluster.restore();
    });

  test('each of several snapshots can be restored, also under fake timers', async () => {
    await sql.query('CREATE DATABASE "Shop 2"');
    const url = cluster.urls.postgres.replace('/postgres?', '/Shop%202?');
    const other = new pg.Client({ connectionString: url });
    await other.connect();
    await other.query('CREATE TABLE t AS SELECT 1 AS n');
    await redis.set('step', 2);
    vi.useFakeTimers();
    const second = await cluster.snapshot();
    vi.useRealTimers();
    await other.query('DELETE FROM t');
    vi.useFakeTimers();
    await cluster.restore(second);
    vi.useRealTimers();
    expect((await other.query('TABLE t')).rows).toEqual([{ n: 1 }]);
    await other.end();
    await cluster.restore(seed);
    expect(await everything()).toEqual(seeded);
  });

  if (nodes === 3)
    test('under fake timers, it finds the successors of a primary and a leader, and restores through them', async () => {
      await sql.query('DELETE FROM orders');
      await Promise.all([sql.end(), cql.shutdown()]);
      for (const client of [redis, jobs]) client.disconnect();
      vi.useFakeTimers();
      const first = await cluster.sqlPrimary();
      await cluster.transfer('session', first).catch(() => undefined);
      await cluster.kill(first);
      expect(await cluster.leaderOf('session')).not.toBe(first);
      expect(await cluster.sqlPrimary()).not.toBe(first);
      await cluster.restore(seed);
      vi.useRealTimers();
      sql = new pg.Pool({ connectionString: cluster.urls.postgresRead });
      expect(await rows('TABLE orders')).toEqual([{ id: 1, buyer: 1 }]);
    });
});

test('without SQL and logins, the other doors are restored', async () => {
  await using cluster = await createCalmCluster({ nodes: 1, options: { auth: 'off' } });
  const redis = new Redis(cluster.urls.redis);
  onTestFinished(() => redis.disconnect());
  await cluster.snapshot();
  await redis.set('a', 1);
  await redis.call('FUNCTION', 'LOAD', LIBRARY);
  await cluster.restore();
  expect([await redis.dbsize(), await redis.call('FUNCTION', 'LIST')]).toEqual([0, []]);
  await expect(cluster.sqlPrimary()).rejects.toThrow('no SQL door');
});
