/** An operator adds extensions by docs/operations/postgres.md to one cluster, one of whose machines gets the packages late. */
import { chmod, cp, mkdir, mkdtemp, readdir, rm, symlink } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { DoctorReport } from '../../src/admin/doctor/checkup.ts';
import type { ClusterStatus } from '../../src/index.ts';
import { createCalmCluster } from '../support/calm.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { Page } from '../support/manual-shell.ts';
import { commandAt, connectTo, SETTLE_MS, untilAllWhole, valueIn } from '../support/postgres-groups.ts';
import { groupOf, isWhole, untilGroup } from '../support/postgres-load.ts';
import { GATEWAY_POSTGRES_BIN, hasDebianExtensions } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const PROGRAMS = dirname(GATEWAY_POSTGRES_BIN);
const LATE_LIBRARIES = /^(?:postgis-3|pg_cron)\.so$/;
const DISTANCE = "SELECT ST_Distance('POINT(0 0)'::geometry, 'POINT(3 4)')";
/** pg_cron 1.4 has no shorter interval than a minute. This job runs whenever a server becomes the primary. */
const JOB = "SELECT cron.schedule_in_database('tick', '@reboot', 'INSERT INTO ticks DEFAULT VALUES', 'shop')";
const WAIT = { timeout: DEADLINE_MS, interval: 250 };

const canRun = hasDebianExtensions();

describe.skipIf(!canRun)(`extensions${needs(canRun, 'PostGIS and pg_cron from Debian')}`, () => {
  let cluster: Cluster;
  let late: ClusterNode;
  /** Stands for the root folder of its machine. PostgreSQL finds its files relative to its programs. */
  let root: string;

  async function installLibraries(isWanted: (file: string) => boolean): Promise<void> {
    for (const file of (await readdir(join(PROGRAMS, 'lib'))).filter(isWanted))
      await symlink(join(PROGRAMS, 'lib', file), join(root, PROGRAMS, 'lib', file));
  }

  async function restart(node: ClusterNode): Promise<void> {
    const folder = join(node === late ? root : '/', GATEWAY_POSTGRES_BIN);
    await cluster.stop(node);
    await cluster.start(node, { launcher: ['sh', '-c', 'exec "$@" "$0"', `--postgres-bin=${folder}`] });
    await untilAllWhole(cluster);
    // The commands go to that node, which chooses a successor among the standbys that it has heard of.
    const isWholeThere = ({ postgres }: ClusterStatus) => postgres !== undefined && isWhole(postgres);
    await expect.poll(async () => isWholeThere(await cluster.status(late)), WAIT).toBe(true);
  }

  async function succeeds(...words: string[]): Promise<string> {
    const result = await commandAt(late, ...words);
    expect(result).toMatchObject({ code: 0, stderr: '' });
    return result.stdout;
  }

  const primary = () => untilGroup(cluster, 'a whole group', isWhole, SETTLE_MS);
  const doctor = async () => (await commandAt(late, 'doctor')).stdout;
  const findings = async () =>
    (JSON.parse((await commandAt(late, 'doctor', '--json')).stdout) as DoctorReport).findings.map(({ code }) => code);
  /** Side by side, since each may wait for a server. */
  const bothReports = () => Promise.all([doctor(), findings()]);
  const ticks = async () => Number(await valueIn(late, 'shop', 'SELECT count(*) FROM ticks'));

  beforeAll(async () => {
    root = await mkdtemp(join(tmpdir(), 'fm-machine-'));
    await chmod(root, 0o755);
    await cp(GATEWAY_POSTGRES_BIN, join(root, GATEWAY_POSTGRES_BIN), { recursive: true });
    await mkdir(join(root, PROGRAMS, 'lib'));
    await symlink('/usr/share', join(root, 'usr/share'));
    await installLibraries((file) => !LATE_LIBRARIES.test(file));
    const options = { postgres: 'on', 'postgres-bin': GATEWAY_POSTGRES_BIN };
    cluster = await createCalmCluster({ nodes: 3, tablets: 1, options, startTimeout_ms: SETTLE_MS });
    const first = await primary();
    late = cluster.nodes.find((node) => node !== first) as ClusterNode;
  }, SETTLE_MS);

  afterAll(async () => {
    await cluster?.close();
    await rm(root, { recursive: true, force: true });
  }, SETTLE_MS);

  test('are added as the manual says, and a switchover passes over the server that lacks them', async () => {
    const [commands = '', statements = ''] = new Page('docs/operations/postgres.md').under('Add an extension');
    for (const line of commands.trim().split(/\n */)) await succeeds(...line.split(' ').slice(1));
    await succeeds('pg', 'set', 'wal_level', 'logical');
    const [text, codes] = await bothReports();
    expect.soft(text).toContain('has not loaded pg_cron');
    expect.soft(codes).toContain('postgres-library-unloaded');
    const first = await primary();
    for (const node of cluster.nodes) if (node !== first) await restart(node);
    expect(await succeeds('pg', 'switchover')).not.toContain(late.name);
    await restart(first);
    await valueIn(late, 'postgres', statements);
    await valueIn(late, 'postgres', 'CREATE DATABASE shop');
    await valueIn(late, 'shop', 'CREATE EXTENSION postgis; CREATE TABLE ticks ()');
    await valueIn(late, 'postgres', JOB);
    expect(await valueIn(late, 'shop', DISTANCE)).toBe(5);
    expect(await valueIn(late, 'postgres', "SELECT calls FROM pg_stat_statements WHERE query ~ '^SELECT ST_'")).toBe(
      '1',
    );
  });

  test('the console ranks the statements of all databases, also on the server that lacks another library', async () => {
    const headers = { Authorization: `Basic ${btoa('folkmoot:folkmoot')}` };
    const url = `http://${late.host}:${late.ports.admin}/api/console/statements`;
    await expect
      .poll(async () => (await fetch(url, { headers })).json(), WAIT)
      .toMatchObject({
        costs: expect.arrayContaining([
          expect.objectContaining({ database: 'shop', text: 'SELECT ST_Distance($1::geometry, $2)', calls: 1 }),
        ]),
        uncountedPostgres: [],
      });
  });

  test('doctor and a switchover name that server, until it has them', async () => {
    const lack = new RegExp(`on ${late.name} lacks the library pg_cron .*postgis-3 \\(for database shop\\)`);
    const [text, codes] = await bothReports();
    expect.soft(text).toMatch(lack);
    expect.soft(codes).toContain('postgres-extension-missing');
    expect
      .soft(await commandAt(late, 'pg', 'switchover', late.name))
      .toMatchObject({ code: 1, stderr: expect.stringMatching(lack) });
    await installLibraries((file) => LATE_LIBRARIES.test(file));
    await restart(late);
    expect(await doctor()).not.toMatch(/lacks|has not loaded|scheduler/);
    expect(await valueIn(late, 'shop', DISTANCE, { port: late.ports.postgresRead })).toBe(5);
  });

  test('doctor names a disabled trigger for subscriptions', async () => {
    const alter = (how: string) =>
      valueIn(late, 'shop', `ALTER EVENT TRIGGER folkmoot_synchronous_subscriptions ${how}`);
    await alter('DISABLE');
    const [text, codes] = await bothReports();
    expect(text).toContain('is disabled in shop');
    expect(codes).toContain('postgres-trigger-disabled');
    await alter('ENABLE ALWAYS');
    expect(await doctor()).not.toContain('is disabled');
  });

  test('doctor says which database it could not check', async () => {
    const client = await connectTo(late, 'shop');
    try {
      await client.query('BEGIN; LOCK pg_extension');
      const [text, codes] = await bothReports();
      expect(text).toContain('no answer in time from shop');
      expect(codes).toContain('postgres-unchecked');
    } finally {
      await client.end();
    }
    await expect.poll(findings, WAIT).not.toContain('postgres-unchecked');
  });

  test('jobs go on after a failover', async () => {
    const [lost, before, { epoch }] = [await primary(), await ticks(), await groupOf(cluster)];
    await cluster.kill(lost);
    await untilGroup(cluster, 'a new primary', (group) => group.epoch > epoch && group.availability === 'serving');
    await cluster.start(lost);
    await expect.poll(ticks, WAIT).toBeGreaterThan(before);
    await untilAllWhole(cluster);
  });

  test('a move is refused for jobs, and a forced one says what it leaves behind', async () => {
    expect(await commandAt(late, 'pg', 'move', 'shop')).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/pg_cron.*tick.*--force/s),
    });
    await valueIn(late, 'shop', "SELECT pg_create_logical_replication_slot('changes', 'pgoutput')");
    await valueIn(late, 'shop', 'CREATE UNLOGGED TABLE scratch AS SELECT 1');
    expect(await succeeds('pg', 'move', 'shop', '--force')).toMatch(
      /unlogged.*changes.*tick.*pg_dumpall.*is in group 2/s,
    );
    expect(await valueIn(late, 'shop', DISTANCE)).toBe(5);
    expect(await valueIn(late, 'shop', 'SELECT count(*) FROM scratch')).toBe('0');
  });

  test('the new group runs jobs of its own', async () => {
    const before = await ticks();
    await valueIn(late, 'postgres@2', `CREATE EXTENSION pg_cron; ${JOB}`);
    await untilAllWhole(cluster);
    // Later versions of pg_cron restart it.
    const schedulers = await valueIn(
      late,
      'postgres@2',
      "SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ 'cron'",
    );
    expect((await findings()).includes('postgres-cron-stopped')).toBe(schedulers === '0');
    if (schedulers === '0') expect(await doctor()).toMatch(/Group 2: the scheduler of pg_cron.*switchover --group=2/s);
    expect(await succeeds('pg', 'switchover', '--group=2')).toMatch(/warning: .*unlogged.*shop/);
    await expect.poll(ticks, WAIT).toBeGreaterThan(before);
    expect(await findings()).not.toContain('postgres-cron-stopped');
  });
});
