/** Clusters and backups that each release has left (scripts/record-cluster.ts) open with this build, and hold what that release read from them. */
import { existsSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type cassandra from 'cassandra-driver';
import { describe, expect, test } from 'vitest';
import { FLOOR_VERSION, NEWEST_VERSION } from '../../src/cluster/cluster-version.ts';
import type { NodeAddress } from '../../src/node/launch/addresses.ts';
import { adminOf, command } from '../support/asking.ts';
import { type Clients, contentsOf, ODD_KEYSPACE } from '../support/cluster-contents.ts';
import { SAMPLES, type Sample, unpackSample } from '../support/cluster-sample.ts';
import { DEADLINE_MS } from '../support/deadline.ts';
import { needs } from '../support/programs.ts';
import { isConverted } from '../support/store-files.ts';
import { withDoors } from '../support/with-doors.ts';

const POLL = { timeout: DEADLINE_MS, interval: 200 };
/** The samples have data of that version. */
const POSTGRES_15 = '/usr/lib/postgresql/15/bin';
const WITH_SQL = ['--postgres=on', `--postgres-bin=${POSTGRES_15}`];
const hasPostgres15 = existsSync(POSTGRES_15);

function asAdmin<T>(at: NodeAddress, use: (clients: Clients) => Promise<T>): Promise<T> {
  return withDoors(at, 'admin', (redis, cql, sql) => use({ redis, cql, sql }));
}

/** Indexes, views and the sweeps of old keys go on in the background. */
async function expectContents(sample: Sample, at: NodeAddress, what: 'folders' | 'backup'): Promise<void> {
  // Before 0.5, the gateway kept the five minutes for idle transactions, and PostgreSQL's own setting was 0.
  const expected = { ...sample.recorded(what), ...(sample.release < 0.5 && { 'sql default': '[["5min"]]' }) };
  await asAdmin(at, (clients) => expect.poll(() => contentsOf(clients, sample.release), POLL).toEqual(expected));
  await withDoors(at, 'anna', async (redis, cql, sql) => {
    expect(await redis.get('stored')).toBe('small');
    await expect(redis.get('logged')).rejects.toThrow('NOPERM');
    await expect(cql.execute('SELECT * FROM shop.hits')).rejects.toThrow('permission');
    expect((await sql?.query("SELECT * FROM items WHERE name = 'stored'"))?.rowCount).toBe(1);
  });
  if (sample.release < 0.7) return;
  await withDoors(at, 'jobs', async (redis, cql) => {
    await expect(redis.get('stored')).rejects.toThrow('NOPERM');
    await redis.select(3);
    expect(await redis.get('stored')).toBe('of database 3');
    await expect(cql.connect()).rejects.toThrow();
  });
}

async function rowsOf(cql: cassandra.Client, text: string): Promise<string[]> {
  return (await cql.execute(text)).rows.map((row) => row.values().join(' '));
}

/** Row 0 of the prices was written as 1.5 and then as 1.50, which up to 0.2 made two rows. Their cells are merged. */
async function expectOddRows({ cql }: Clients, release: number): Promise<void> {
  const notes = release < 0.3 ? '1.5,1.50' : '1.50';
  const sources = ['prices WHERE k = 1 AND price = 1.500', 'prices WHERE tax = 1.500'];
  if (release >= 0.2) sources.push('by_tax WHERE k = 1 AND tax = 1.500 AND price = 1.500');
  for (const source of sources) {
    const read = () => rowsOf(cql, `SELECT n, tax, notes FROM ${ODD_KEYSPACE}.${source}`);
    await expect.poll(read, { ...POLL, message: source }).toEqual([`0 1.50 ${notes}`, '3 1.5 1.5', '4 1.50 1.50']);
  }
  for (const city of ['1.5', '1.50']) {
    const read = () => rowsOf(cql, `SELECT note FROM ${ODD_KEYSPACE}.homes WHERE k = 1 AND place = {city: '${city}'}`);
    await expect.poll(read, POLL).toEqual([city]);
  }
  const sizesOfBatches = async (): Promise<number[]> => {
    const batches = Map.groupBy(await rowsOf(cql, `SELECT number FROM ${ODD_KEYSPACE}.batches`), (number) => number);
    return [...new Set(batches.values().map(({ length }) => length))];
  };
  await expect.poll(sizesOfBatches, POLL).toEqual([4]);
}

describe.skipIf(!hasPostgres15)(`samples${needs(hasPostgres15, 'PostgreSQL 15 of Debian')}`, () => {
  test.each(SAMPLES)('the folders of %s come up without one member, which then catches up', async (name) => {
    const sample = await unpackSample(name, ...WITH_SQL);
    const { nodes, members } = sample;
    const serve = (...some: (0 | 1 | 2)[]) =>
      Promise.all(some.map((node) => nodes.start(node, members[node], members).ready(DEADLINE_MS)));
    await serve(0, 1);
    await expectContents(sample, members[0], 'folders');
    await asAdmin(members[1], (clients) => expectOddRows(clients, sample.release));
    const { clusterVersion } = await adminOf(members[0]).status();
    expect(clusterVersion).toBeGreaterThanOrEqual(FLOOR_VERSION);

    await serve(2);
    const whole = { clusterVersion: NEWEST_VERSION, underReplicated: 0 };
    await expect.poll(() => adminOf(members[2]).status(), POLL).toMatchObject(whole);
    for (const node of [0, 1, 2]) expect(isConverted(nodes.dataOf(node))).toBe(true);
    await nodes.stop(0);
    await expectContents(sample, members[2], 'folders');
    await asAdmin(members[2], async ({ cql }) => {
      const order = await rowsOf(cql, "SELECT value FROM system_views.settings WHERE name = 'write_order'");
      expect(order).toEqual([sample.release < 0.3 ? 'arrival' : 'timestamp']);
    });
  });

  test.each(['0.2', '0.3', '0.6', '0.7'])('the backup of %s is restored with its SQL', async (name) => {
    const sample = await unpackSample(name, ...WITH_SQL, '--superuser=admin', '--superuser-password=admin-secret');
    const { nodes, members, folder } = sample;
    rmSync(nodes.dataOf(0), { recursive: true });
    await nodes.start(0, members[0], [members[0]]).ready(DEADLINE_MS);
    expect(await command(members[0], 'restore', join(folder, 'backup'))).toMatchObject({ code: 0 });
    await expectContents(sample, members[0], 'backup');
  });
});
