/** What a move from a running PostgreSQL brings, and when its cutover refuses. */
import { readFileSync } from 'node:fs';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { ask, importing, logsOf, MovingSource, READY, SOURCE_PASSWORD, targetUrl } from '../support/moving-source.ts';
import { isWhole, untilGroup } from '../support/postgres-load.ts';
import { GATEWAY_POSTGRES_BIN, hasPostgres, needsPostgres } from '../support/probes.ts';

const SHOP = `CREATE EXTENSION citext; CREATE SCHEMA "Odd ""one"; GRANT ALL ON SCHEMA public TO keeper;
  CREATE TYPE mood AS ENUM ('low', 'high');
  CREATE TABLE names (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name text, mail citext, how mood, at timestamptz DEFAULT now(),
    share float8 DEFAULT 0.1, cost money DEFAULT 1.5, gone int, twice int GENERATED ALWAYS AS (id * 2) STORED);
  ALTER TABLE names DROP gone, OWNER TO keeper; GRANT SELECT ON names TO readers;
  CREATE TABLE "Odd ""one"."it's :a $$" ("é b" text, n int[]); ALTER TABLE "Odd ""one"."it's :a $$" REPLICA IDENTITY FULL;
  CREATE TABLE audit (id serial PRIMARY KEY, what text);
  CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.audit (what) VALUES (TG_OP); RETURN NULL; END';
  CREATE TRIGGER note AFTER INSERT ON names FOR EACH ROW EXECUTE FUNCTION note();
  CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY RANGE (id); CREATE TABLE parts_1 PARTITION OF parts FOR VALUES FROM (0) TO (10);
  CREATE TABLE secrets (id int PRIMARY KEY); ALTER TABLE secrets OWNER TO keeper, ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
  CREATE UNLOGGED TABLE scratch (n int); CREATE SEQUENCE big START 9007199254740993;
  INSERT INTO names (name, how) VALUES ('B', 'low'), ('a', 'high'); INSERT INTO "Odd ""one"."it's :a $$" VALUES ('x', '{1}'), ('x', '{1}');
  INSERT INTO parts VALUES (1); INSERT INTO secrets VALUES (1); INSERT INTO scratch VALUES (7); SELECT lo_from_bytea(4711, 'large');
  CREATE MATERIALIZED VIEW z_inner AS SELECT name FROM names; CREATE MATERIALIZED VIEW a_outer AS SELECT count(*) FROM z_inner;
  CREATE FUNCTION note_ddl() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO public.audit (what) VALUES (TG_TAG); END';
  CREATE EVENT TRIGGER note_ddl ON ddl_command_end EXECUTE FUNCTION note_ddl();
  ALTER DATABASE shop SET search_path = public, "Odd ""one"; ALTER ROLE anna IN DATABASE shop SET work_mem = '7MB'`;
const NOTES = 'CREATE TABLE notes (id serial PRIMARY KEY, body text); INSERT INTO notes (body) VALUES (1), (2)';

describe.skipIf(!hasPostgres)(`a move from PostgreSQL${needsPostgres}`, { timeout: DEADLINE_MS }, () => {
  let cluster: Cluster;
  let node: ClusterNode;
  let source: MovingSource;

  beforeAll(async () => {
    source = await MovingSource.start("timezone = 'Asia/Tokyo'");
    cluster = await createCalmCluster({
      nodes: 1,
      tablets: 1,
      options: { postgres: 'on', 'postgres-bin': GATEWAY_POSTGRES_BIN },
    });
    node = await untilGroup(cluster, 'a whole group', isWhole);
  }, DEADLINE_MS);
  afterEach(killCommands);
  afterAll(() => Promise.all([cluster?.close(), source?.server.stop()]), DEADLINE_MS);

  async function following(database: string, schema = NOTES): Promise<void> {
    source.create(database, schema);
    const command = source.move(node, database, '--follow');
    await command.printed(READY);
    command.killGroup();
  }

  async function cutover(database: string, ...flags: string[]): Promise<string> {
    const { code, stdout, stderr } = await source.move(node, database, '--cutover', ...flags).ended;
    return `${stdout}${stderr}exit ${code}`;
  }

  test('brings schema, rows, settings, collation, roles and all that cannot follow, and shows its password to nobody', async () => {
    source.server.sql(`CREATE ROLE keeper; CREATE ROLE readers; CREATE ROLE anna LOGIN PASSWORD 'annas' IN ROLE readers;
      ALTER ROLE anna SET application_name = 'a;b'; CREATE ROLE stranger LOGIN SUPERUSER`);
    source.create('shop', SHOP, "TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de' OWNER keeper");
    await ask(targetUrl(node, 'postgres'), 'CREATE ROLE watcher LOGIN PASSWORD $$w$$ IN ROLE pg_monitor');
    const url = source.url('shop').replace('@', `:${encodeURIComponent(SOURCE_PASSWORD)}@`);
    const target = targetUrl(node, 'store');
    const command = importing([url, `--to=${target}`, '--follow'], { FOLKMOOT_SOURCE_PASSWORD: '' });
    await command.printed(/following: .* behind; the source retains .* of WAL/);
    expect(command.stdout).toMatch(
      /left out.*: stranger\n.*unlogged.*public.scratch\n.*large objects.*\n.*views.*a_outer/s,
    );
    if (process.platform === 'linux')
      expect(readFileSync(`/proc/${command.pid}/cmdline`, 'utf8')).not.toContain('hush');
    const watcher = targetUrl(node, 'store', 'watcher');
    await expect(ask(watcher, 'SELECT subconninfo FROM pg_subscription', 'w')).rejects.toThrow('permission denied');
    expect(await ask(watcher, 'SELECT query FROM pg_stat_activity', 'w')).not.toContain('hush');

    source.server.sql(
      `INSERT INTO names (name) VALUES ('ä'); UPDATE secrets SET id = 2; SELECT nextval('big');
      DELETE FROM "it's :a $$" WHERE ctid = '(0,1)'; ALTER DATABASE shop SET default_transaction_read_only = on`,
      'shop',
    );
    command.signalGroup('SIGINT');
    const { code, stdout, stderr } = await command.ended;
    expect({ code, stderr }, stdout).toEqual({ code: 0, stderr: '' });
    expect(stdout + logsOf(node)).not.toContain('hush');
    expect(source.leftovers('shop')).toBe('');
    expect(source.server.sql('SELECT DISTINCT what FROM audit', 'shop')).toBe('INSERT');
    const facts = `SELECT (SELECT string_agg(name, '' ORDER BY name) FROM names), (SELECT count(*) FROM audit), (TABLE scratch), (TABLE a_outer),
      (TABLE secrets), (SELECT count(*) FROM "it's :a $$"), encode(lo_get(4711), 'escape'), nextval('big'), nextval('names_id_seq'),
      current_setting('TimeZone'), (SELECT count(*) FROM pg_subscription), to_regrole('stranger')`;
    expect(await ask(target, facts)).toBe('aäB|3|7|3|2|1|large|9007199254740994|4|Asia/Tokyo|0|');
    const own = "SELECT count(*), current_setting('work_mem') FROM names";
    expect(await ask(targetUrl(node, 'store', 'anna'), own, 'annas')).toBe('3|7MB');
  });

  test('is not finished while the source has clients, open writes, or rows that keep changing', async () => {
    await following('busy');
    const client = new pg.Client({ host: source.server.folder, user: 'postgres', database: 'busy' });
    await client.connect();
    onTestFinished(() => client.end());
    expect(await cutover('busy')).toMatch(/still has clients: postgres .*exit 1/s);
    await client.query("BEGIN; UPDATE notes SET body = 'open'");
    expect(await cutover('busy', '--allow-clients')).toMatch(/has not committed.*exit 1/s);
    await client.query('COMMIT');
    for (const [write, sign] of [
      ['UPDATE notes SET body = body', 'rows have changed'],
      ["SELECT nextval('notes_id_seq')", 'a sequence'],
    ] as const) {
      // The index's lock holds the comparison up until the write is done, but not pg_dump.
      const holder = new pg.Client(targetUrl(node, 'busy').replace('@', ':postgres@'));
      await holder.connect();
      await holder.query('BEGIN; REINDEX INDEX notes_pkey');
      const command = source.move(node, 'busy', '--cutover', '--allow-clients');
      await command.printed(/comparing the tables/);
      await client.query(write);
      await holder.query('COMMIT').finally(() => holder.end());
      expect((await command.ended).stderr).toContain(`still written to: ${sign}`);
    }
    expect(await cutover('busy', '--allow-clients', '--count-only')).toMatch(/equal in number: 2 rows.*exit 0/s);
  });

  test('is not finished while a table differs, and leaves the sequences of a target that is in use', async () => {
    await following('spoilt');
    const target = targetUrl(node, 'spoilt');
    await ask(target, "UPDATE notes SET body = 'other' WHERE id = 1; SELECT setval('notes_id_seq', 50)");
    expect(await cutover('spoilt')).toMatch(/public.notes: 2 on both sides, but with other values.*exit 1/s);
    expect(await ask(target, 'SELECT last_value FROM notes_id_seq')).toBe('50');
    expect((await source.move(node, 'spoilt', '--abandon').ended).code).toBe(0);
    expect(await ask(target, 'SELECT count(*) FROM notes')).toBe('2');
  });

  test('names changes of the schema, and is finished once the target has them too', async () => {
    await following('changing');
    const target = targetUrl(node, 'changing');
    const tables = 'ALTER TABLE notes ADD extra int; CREATE TABLE later (n int)';
    const index = 'CREATE INDEX by_body ON notes (body)';
    source.server.sql(
      `${tables}; ${index}; UPDATE notes SET extra = 5; INSERT INTO later VALUES (1); UPDATE later SET n = 2`,
      'changing',
    );
    const watching = source.move(node, 'changing', '--follow');
    await watching.printed(/warning: only the source has the column extra integer in the table public.notes/);
    await watching.printed(READY);
    watching.signal('SIGINT');
    expect((await watching.ended).stdout).toContain('difference: only the source has the table public.later');
    await ask(target, tables);
    expect(await cutover('changing')).toMatch(/difference: INDEX public.by_body\n.*exit 1/s);
    await ask(target, index);
    expect(await cutover('changing')).toMatch(/exit 0$/);
    expect(await ask(target, 'SELECT sum(extra), (TABLE later) FROM notes')).toBe('10|2');
  });

  test('is not finished while the target lacks an index, and is not held up by a check that is printed otherwise', async () => {
    const index = 'CREATE UNIQUE INDEX by_body ON notes (body)';
    await following(
      'hurried',
      `${NOTES}; ${index}; CREATE TABLE states (s varchar(9) PRIMARY KEY CHECK (s IN ('a', 'b')))`,
    );
    const target = targetUrl(node, 'hurried');
    await ask(target, 'DROP INDEX by_body');
    expect(await cutover('hurried')).toMatch(/^difference: INDEX public.by_body\nfolkmoot.*exit 1/s);
    await ask(target, `${index}; ALTER TABLE notes ADD extra int`);
    source.server.sql('ALTER TABLE notes ADD extra int', 'hurried');
    expect(await cutover('hurried')).toMatch(/exit 0$/);
  });
});
