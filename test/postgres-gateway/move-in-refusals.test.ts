/** Moves from a running PostgreSQL that are refused, taken back or given up. */
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { postgresProgram } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands, type RunningCommand, until } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { ask, importing, logsOf, MovingSource, READY, SOURCE_PASSWORD, targetUrl } from '../support/moving-source.ts';
import { isWhole, untilGroup } from '../support/postgres-load.ts';
import { GATEWAY_POSTGRES_BIN, hasPostgres, needsPostgres } from '../support/probes.ts';

const NOTES = 'CREATE TABLE notes (id serial PRIMARY KEY); INSERT INTO notes DEFAULT VALUES';

describe.skipIf(!hasPostgres)(`a move from PostgreSQL${needsPostgres}`, { timeout: DEADLINE_MS }, () => {
  let cluster: Cluster;
  let node: ClusterNode;
  let source: MovingSource;

  beforeAll(async () => {
    source = await MovingSource.start();
    cluster = await createCalmCluster({
      nodes: 1,
      tablets: 1,
      options: { postgres: 'on', 'postgres-bin': GATEWAY_POSTGRES_BIN },
    });
    node = await untilGroup(cluster, 'a whole group', isWhole);
  }, DEADLINE_MS);
  afterEach(killCommands);
  afterAll(() => Promise.all([cluster?.close(), source?.server.stop()]), DEADLINE_MS);

  /** Resolves with all that it has printed. */
  async function refused(command: RunningCommand): Promise<string> {
    const { code, stdout, stderr } = await command.ended;
    expect(code, stdout + stderr).toBeGreaterThan(0);
    expect(stdout + stderr).not.toContain('hush');
    return stdout + stderr;
  }

  async function expectNoTrace(database: string): Promise<void> {
    expect(source.leftovers(database)).toBe('');
    const traces = `SELECT datname FROM pg_database WHERE datname = '${database}' UNION ALL SELECT subname FROM pg_subscription`;
    expect(await ask(targetUrl(node, 'postgres'), traces)).toBe('');
  }

  test('names every table that cannot follow, before anything is created', async () => {
    source.create(
      'unfit',
      `CREATE TABLE keyless (n int); CREATE TABLE deferred (n int PRIMARY KEY DEFERRABLE);
      CREATE TABLE nothing (n int PRIMARY KEY); ALTER TABLE nothing REPLICA IDENTITY NOTHING;
      CREATE TABLE documents (d json[]); ALTER TABLE documents REPLICA IDENTITY FULL;
      CREATE TABLE fine (v varchar(3), j jsonb, r int4range, c cidr, n name, b bit(2)[]); ALTER TABLE fine REPLICA IDENTITY FULL;
      CREATE TABLE computed (a int, b int GENERATED ALWAYS AS (a) STORED PRIMARY KEY);
      CREATE TABLE checked (n int PRIMARY KEY); INSERT INTO checked VALUES (-1);
      ALTER TABLE checked ADD CHECK (n > 0) NOT VALID; ALTER TABLE fine ADD CHECK (v > '') NOT VALID;
      CREATE TRIGGER t BEFORE UPDATE ON checked FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
      ALTER TABLE checked ENABLE ALWAYS TRIGGER t`,
    );
    const said = await refused(source.move(node, 'unfit', '--follow'));
    expect(said).toContain('no replica identity in public.deferred, public.keyless, public.nothing, so');
    expect(said).toContain('changed rows of public.documents cannot');
    expect(said).toContain('replica identity of public.computed.');
    expect(said).toContain('rows of public.checked break');
    expect(said).toContain('triggers of public.checked are');
    await expectNoTrace('unfit');
  });

  test('names a wal_level that is too low, too few slots, and that it would count as a synchronous standby', async () => {
    const other = await MovingSource.start(
      "wal_level = replica\nmax_replication_slots = 1\nsynchronous_commit = local\nsynchronous_standby_names = 'ANY 1 (*)'",
    );
    onTestFinished(() => other.server.stop());
    other.create('low', NOTES);
    expect(await refused(other.move(node, 'low', '--follow'))).toMatch(
      /wal_level is replica.*synchronous_standby_names has.*1 free replication slot,/s,
    );
  });

  test('names each missing right, and works for an owner who is no superuser', async () => {
    source.server.sql(`CREATE ROLE mover LOGIN PASSWORD $p$${SOURCE_PASSWORD}$p$; CREATE ROLE maker`);
    source.create('owned', `${NOTES}; ALTER TABLE notes OWNER TO maker`);
    await ask(targetUrl(node, 'postgres'), "CREATE ROLE plain LOGIN PASSWORD 'postgres'");
    const move = (user: string): RunningCommand =>
      importing([source.url('owned', 'mover'), `--to=${targetUrl(node, 'owned', user)}`, '--follow']);
    expect(await refused(move('plain'))).toMatch(
      /plain is no superuser.*REPLICATION.*CREATE on the database.*not own public.notes.*cannot read all/s,
    );
    await expectNoTrace('owned');
    source.server.sql('ALTER ROLE mover REPLICATION; GRANT maker TO mover; GRANT CREATE ON DATABASE owned TO mover');
    const command = move('postgres');
    await command.printed(READY);
    command.signal('SIGINT');
    expect(await command.ended).toMatchObject({ code: 0, stdout: expect.stringContaining('set them anew for: mover') });
    expect(source.leftovers('owned')).toBe('');
  });

  test('says what is wrong with a URL, a password, a flag or the programs', async () => {
    source.create('plain', NOTES);
    const [from, to] = [source.url('plain'), `--to=${targetUrl(node, 'plain')}`];
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-path-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    symlinkSync(postgresProgram('psql'), join(folder, 'psql'));
    const cases: [string[], Record<string, string>, RegExp][] = [
      [['postgres://a:hush@/plain', to, '--follow'], {}, /not the URL of a database/],
      [[from, '--follow'], {}, /Add --to/],
      [[from, to], {}, /one of --follow, --cutover and --abandon/],
      [[from, to, '--cutover'], {}, /no move from .* is ready/],
      [[source.url('missing'), to, '--follow'], {}, /the source .*"missing" does not exist/],
      [[from, to, '--follow'], { FOLKMOOT_SOURCE_PASSWORD: 'hush' }, /the source .*password authentication failed/],
      [[from, to, '--follow'], { FOLKMOOT_TARGET_PASSWORD: 'hush' }, /the target .*password authentication failed/],
      [[from, to, '--follow'], { PATH: folder }, /pg_dump cannot be run/],
    ];
    for (const [list, environment, text] of cases) expect(await refused(importing(list, environment))).toMatch(text);
    await expectNoTrace('plain');
  });

  test('finds out beforehand that the cluster cannot log in, and logs no password', async () => {
    // The role passes for one that may replicate, as at Amazon RDS.
    source.create(
      'barred',
      `CREATE ROLE rds_replication; CREATE ROLE barred LOGIN PASSWORD $p$${SOURCE_PASSWORD}$p$ IN ROLE rds_replication;
      ALTER DATABASE barred OWNER TO barred`,
    );
    await ask(
      targetUrl(node, 'postgres'),
      "CREATE ROLE logged LOGIN SUPERUSER PASSWORD 'postgres'; ALTER ROLE logged SET log_statement = 'all'",
    );
    const command = importing([
      source.url('barred', 'barred'),
      `--to=${targetUrl(node, 'barred', 'logged')}`,
      '--follow',
    ]);
    expect(await refused(command)).toContain('the cluster cannot connect to the source');
    await until('the error in the log', () => logsOf(node).includes('could not connect to the publisher'));
    expect(logsOf(node)).not.toMatch(new RegExp(`hush|${Buffer.from('hush').toString('hex')}`));
    await expectNoTrace('barred');
  });

  test('refuses a role that is a superuser only in the cluster', async () => {
    source.create(
      'clashing',
      `${NOTES}; CREATE ROLE cassandra; CREATE ROLE guest IN ROLE cassandra; GRANT SELECT ON notes TO guest`,
    );
    expect(await refused(source.move(node, 'clashing', '--follow'))).toContain('would gain rights: cassandra.');
    await expectNoTrace('clashing');
  });

  test('refuses a target that has tables or other settings', async () => {
    source.create('taken', `${NOTES}; ALTER DATABASE taken SET work_mem = '9MB'`);
    await ask(targetUrl(node, 'postgres'), 'CREATE DATABASE taken');
    expect(await refused(source.move(node, 'taken', '--follow'))).toMatch(/only the source has: .*work_mem/);
    await ask(targetUrl(node, 'taken'), 'CREATE TABLE mine ()');
    expect(await refused(source.move(node, 'taken', '--follow', '--force'))).toContain('it has public.mine');
    expect(source.leftovers('taken')).toBe('');
  });

  test('is taken back if the target refuses the schema', async () => {
    // pg_dump leaves out what is in pg_catalog.
    source.create(
      'unloadable',
      `CREATE ROLE passing; CREATE FUNCTION pg_catalog.own() RETURNS int RETURN 1;
      CREATE TABLE t (n int PRIMARY KEY DEFAULT own()); ALTER TABLE t OWNER TO passing`,
    );
    expect(await refused(source.move(node, 'unloadable', '--follow'))).toMatch(/taken back: .*own\(\) does not exist/);
    await expectNoTrace('unloadable');
    expect(await ask(targetUrl(node, 'postgres'), "SELECT to_regrole('passing')")).toBe('');
  });

  test('is cleaned up by one command in the middle of its first copy, and only for its own target', async () => {
    // The source's rows were checked before the function became slow.
    source.create(
      'slow',
      `CREATE FUNCTION slowly() RETURNS bool LANGUAGE sql AS 'SELECT true';
      CREATE TABLE t (n int PRIMARY KEY CHECK (slowly())); INSERT INTO t SELECT generate_series(1, 1000);
      CREATE OR REPLACE FUNCTION slowly() RETURNS bool LANGUAGE sql AS 'SELECT pg_catalog.pg_sleep(1) IS NOT NULL'`,
    );
    const command = source.move(node, 'slow', '--follow');
    await command.printed(/copying: 0 of 1 table done/);
    await until('the slot of the copy', () => source.leftovers('slow').includes('_sync_'));
    command.killGroup();
    const elsewhere = [source.url('slow'), `--to=${targetUrl(node, 'elsewhere')}`];
    for (const flags of [['--follow'], ['--abandon', '--force']]) {
      expect(await refused(importing([...elsewhere, ...flags]))).toContain('is being moved to another database');
    }
    expect(await source.move(node, 'slow', '--abandon', '--drop-copy').ended).toMatchObject({ code: 0, stderr: '' });
    await expectNoTrace('slow');
    expect((await source.move(node, 'slow', '--abandon').ended).stdout).toContain('There is no move');
  });

  test('does not go on with a new slot when the source has lost its own', async () => {
    source.create('lost', NOTES);
    const command = source.move(node, 'lost', '--follow');
    await command.printed(READY);
    const [name] = source
      .leftovers('lost')
      .split('\n')
      .filter((each) => each.startsWith('folkmoot'));
    await ask(targetUrl(node, 'lost'), `ALTER SUBSCRIPTION ${name} DISABLE`);
    await until('a free slot', () => source.server.sql('SELECT count(*) FROM pg_stat_replication') === '0');
    source.server.sql(`SELECT pg_drop_replication_slot('${name}')`);
    expect(await refused(command)).toContain('has lost the slot');
    expect(await refused(source.move(node, 'lost', '--follow'))).toContain('has lost the slot');
    expect((await source.move(node, 'lost', '--abandon', '--drop-copy').ended).code).toBe(0);
    await expectNoTrace('lost');
  });

  test('frees the source when the cluster is gone, and the cluster when it is back', async () => {
    source.create('orphan', NOTES);
    const command = source.move(node, 'orphan', '--follow');
    await command.printed(READY);
    command.killGroup();
    await cluster.stop(node);
    expect(await refused(source.move(node, 'orphan', '--abandon'))).toContain('nothing was changed');
    expect(await refused(source.move(node, 'orphan', '--abandon', '--force'))).toContain('not cleaned up: the target');
    expect(source.leftovers('orphan')).toBe('');
    await cluster.start(node);
    await untilGroup(cluster, 'a whole group', isWhole);
    expect((await source.move(node, 'orphan', '--abandon').ended).stdout).toContain('subscription removed');
  });
});
