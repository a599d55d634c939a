/** What a move from a running PostgreSQL must not take from its user, on either side. */
import { execFileSync } from 'node:child_process';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import pg from 'pg';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { postgresProgram } from '../../src/doors/postgres/real-servers.test-support.ts';
import { createCalmCluster } from '../support/calm.ts';
import { killCommands } from '../support/command.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { ask, importing, MovingSource, READY, targetUrl } from '../support/moving-source.ts';
import { isWhole, untilGroup } from '../support/postgres-load.ts';
import { GATEWAY_POSTGRES_BIN, hasPostgres, needsPostgres } from '../support/probes.ts';

const NOTES = 'CREATE TABLE notes (id int PRIMARY KEY); INSERT INTO notes VALUES (1)';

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

  async function following(database: string): Promise<void> {
    source.create(database, NOTES);
    const command = source.move(node, database, '--follow');
    await command.printed(READY);
    command.killGroup();
  }

  test('leaves the copy with --force, which is advised when the source is gone and clients may use the copy', async () => {
    await following('rescued');
    await ask(targetUrl(node, 'rescued'), 'INSERT INTO notes VALUES (2)');
    expect((await source.move(node, 'rescued', '--abandon', '--force').ended).code).toBe(0);
    expect(await ask(targetUrl(node, 'rescued'), 'SELECT count(*) FROM notes')).toBe('2');
  });

  test('drops its slot although a client keeps the copy from being dropped', async () => {
    await following('visited');
    const client = new pg.Client(targetUrl(node, 'visited').replace('@', ':postgres@'));
    await client.connect();
    onTestFinished(() => client.end());
    await client.query('BEGIN; SELECT 1');
    const { stderr } = await source.move(node, 'visited', '--abandon', '--drop-copy').ended;
    expect(stderr).toContain('being accessed by other users');
    expect(source.server.sql("SELECT slot_name FROM pg_replication_slots WHERE database = 'visited'")).toBe('');
  });

  test('is neither taken over nor ended from a restored dump of its source', async () => {
    await following('original');
    const list = ['-h', source.server.folder, '-U', 'postgres', 'original'];
    source.create('staging', execFileSync(postgresProgram('pg_dump'), list, { encoding: 'utf8' }));
    const urls = [source.url('staging'), `--to=${targetUrl(node, 'original')}`];
    await importing([...urls, '--follow']).printed(/has lost the slot/);
    expect((await importing([...urls, '--abandon', '--drop-copy']).ended).code).toBe(0);
    expect(source.leftovers('staging')).toBe('');
    expect(await source.move(node, 'original', '--cutover').ended).toMatchObject({ code: 0, stderr: '' });
  });

  test('goes on when its command gets SIGTERM while the source has no client', async () => {
    source.create('idle', NOTES);
    const command = source.move(node, 'idle', '--follow');
    await command.printed(READY);
    command.signal('SIGTERM');
    await command.ended;
    source.server.sql('INSERT INTO notes VALUES (2)', 'idle');
    expect((await source.move(node, 'idle', '--cutover').ended).stdout).toContain('equal: 2 rows');
  });

  test("refuses a target with large objects or with rows in an extension's table, which the cutover would delete", async () => {
    source.create('filled', NOTES);
    await ask(targetUrl(node, 'postgres'), 'CREATE DATABASE filled');
    // As pg_cron has its jobs.
    await ask(
      targetUrl(node, 'filled'),
      `SELECT lo_create(0); CREATE TABLE jobs AS SELECT 1 AS id; ALTER EXTENSION plpgsql ADD TABLE jobs;
      UPDATE pg_extension SET extconfig = ARRAY['jobs'::regclass], extcondition = '{WHERE id > 0}' WHERE extname = 'plpgsql'`,
    );
    const command = source.move(node, 'filled', '--follow', '--force');
    await command.printed(/not empty|publication/);
    expect(command.stdout).toMatch(/not empty: it has large objects.*rows in public.jobs/);
  });

  test('warns when a table of the source loses its key, and with it its updates', async () => {
    await following('keyless');
    source.server.sql('ALTER TABLE notes DROP CONSTRAINT notes_pkey; CREATE TABLE later (n int)', 'keyless');
    const command = source.move(node, 'keyless', '--follow');
    await command.printed(/only the source has the table/);
    expect(command.stdout.match(/\S+(?= has lost its replica identity)/g)).toEqual(['public.notes']);
    await source.move(node, 'keyless', '--abandon').ended;
    expect(source.server.sql('UPDATE notes SET id = 2 RETURNING id', 'keyless')).toBe('2');
  });
});
