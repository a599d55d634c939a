/** An application moves into three real nodes: by `folkmoot import` and by cqlsh, with a view that stays right when a node is killed. */

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { startDoor } from '../../src/doors/cql/conformance/test-door.test-support.ts';
import type { Cluster } from '../../src/testing/index.ts';
import { CqlServer } from '../../src/transfer/cassandra/server.ts';
import { exportCsv } from '../../src/transfer/csv/export-csv.ts';
import { createCalmCluster } from '../support/calm.ts';
import { CQLSH } from '../support/probes.ts';
import { needs, run } from '../support/programs.ts';

const FOLKMOOT = fileURLToPath(new URL('../../bin/folkmoot.js', import.meta.url));
/** Where .ci/install puts it. */
const REPLICATION = "WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}";
const PATIENT = { timeout: 240_000 };

let cluster: Cluster;
let host: string;
let port: string;
beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3 });
  host = String(cluster.nodes[0]?.host);
  port = String(cluster.nodes[0]?.ports.cql);
}, PATIENT.timeout);
afterAll(() => cluster.close());

async function cqlsh(folder: string, expected: RegExp, script: readonly string[]): Promise<void> {
  const options = '-u cassandra -p cassandra --connect-timeout=60 --request-timeout=60'.split(' ');
  // Its driver has limits of a few seconds that no option reaches.
  await vi.waitFor(async () => {
    const { stdout, stderr } = await run('env', [
      `PYTHONPATH=${CQLSH}`,
      `HOME=${folder}`,
      join(CQLSH ?? '', 'bin/cqlsh'),
      ...options,
      '-e',
      script.join(';\n'),
      host,
      port,
    ]);
    expect(stdout + stderr).toMatch(expected);
  }, 120_000);
}

test.skipIf(CQLSH === undefined)(
  `cqlsh: SOURCE, COPY FROM, COPY TO, DESCRIBE${needs(CQLSH !== undefined, 'cqlsh')}`,
  PATIENT,
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-cqlsh-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const lines = Array.from({ length: 200 }, (_, k) => `${k},"a,${k}","[1, ${k}]"`);
    writeFileSync(join(folder, 'in.csv'), lines.join('\n'));
    writeFileSync(
      join(folder, 'schema.cql'),
      `CREATE KEYSPACE IF NOT EXISTS csv ${REPLICATION};\nCREATE TABLE IF NOT EXISTS csv.t (k int PRIMARY KEY, a text, l list<int>);\n`,
    );
    const script = [
      `SOURCE '${folder}/schema.cql'`,
      `COPY csv.t FROM '${folder}/in.csv' WITH NUMPROCESSES = 1 AND ERRFILE = '${folder}/errors'`,
      `COPY csv.t TO '${folder}/out.csv' WITH NUMPROCESSES = 1`,
      'DESCRIBE KEYSPACE csv',
    ];
    await cqlsh(folder, /200 rows imported.*200 rows exported.*CREATE TABLE csv.t/s, script);
    expect(readFileSync(join(folder, 'out.csv'), 'utf8').trim().split(/\r?\n/).sort()).toEqual(lines.sort());
  },
);

test.skipIf(CQLSH === undefined)(
  `cqlsh and folkmoot read each other's CSV${needs(CQLSH !== undefined, 'cqlsh')}`,
  PATIENT,
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-cqlsh-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const url = `cassandra://${host}:${port}/files`;
    const server = new CqlServer(url);
    onTestFinished(() => server.close());
    await server.change(`CREATE KEYSPACE IF NOT EXISTS files ${REPLICATION}`);
    await server.change('CREATE TYPE IF NOT EXISTS files.place (zip int, town text, opens time)');
    for (const table of ['a', 'b', 'c']) {
      await server.change(`CREATE TABLE IF NOT EXISTS files.${table} (k text PRIMARY KEY, b blob, t timestamp, n int,
        m map<timestamp, frozen<set<text>>>, p frozen<place>, q tuple<boolean, date, inet, double>)`);
    }
    await server.change(`INSERT INTO files.a (k, b, t, m, p, q) VALUES ('say "hi"', 0x00ff, 1700000000125,
      {86400000: {'it''s', 'a, b: c'}}, {town: 'Oulu', opens: '08:30:00'}, (true, '2024-02-29', '::1', 1.5))`);
    await exportCsv(new CqlServer(`${url}/a`), `${folder}/ours.csv`, () => undefined);
    await cqlsh(folder, /1 rows imported.*1 rows exported/s, [
      `COPY files.b FROM '${folder}/ours.csv' WITH NUMPROCESSES = 1 AND ERRFILE = '${folder}/errors'`,
      `COPY files.b TO '${folder}/theirs.csv' WITH NUMPROCESSES = 1`,
    ]);
    const imported = await run(process.execPath, [FOLKMOOT, 'import', `${folder}/theirs.csv`, `--to=${url}/c`]);
    expect(imported).toMatchObject({ code: 0, stderr: '' });
    expect(await server.json('* FROM files.c')).toEqual(await server.json('* FROM files.a'));
  },
);

test('folkmoot import reads pipes and standard input, packed or not', PATIENT, async () => {
  const url = `cassandra://${host}:${port}/pipes`;
  const server = new CqlServer(url);
  onTestFinished(() => server.close());
  await server.change(`CREATE KEYSPACE IF NOT EXISTS pipes ${REPLICATION}`);
  await server.change('CREATE TABLE IF NOT EXISTS pipes.t (k int PRIMARY KEY)');
  const script = `set -e
    seq 1 100 | "$@" /dev/stdin
    seq 101 200 | gzip | "$@" -
    "$@" <(seq 201 300)`;
  const { stdout, stderr } = await run('bash', [
    '-c',
    script,
    '',
    process.execPath,
    FOLKMOOT,
    'import',
    `--to=${url}/t`,
  ]);
  expect(stdout + stderr).toBe('pipes.t: 100 rows imported\n'.repeat(3));
  expect(await server.json('k FROM pipes.t')).toHaveLength(300);
});

test('an imported view follows its table while a node is killed', PATIENT, async () => {
  const source = await startDoor(2);
  onTestFinished(() => source.stop());
  const old = await source.connect();
  const keys = Array.from({ length: 40 }, (_, k) => `${'k'.repeat(k % 10 === 0 ? 5_000 : 1)}${k}`);
  await old.query(`CREATE KEYSPACE shop ${REPLICATION}`);
  await old.query('CREATE TABLE shop.t (k text PRIMARY KEY, v int, w int)');
  await old.query(
    'CREATE MATERIALIZED VIEW shop.by_v AS SELECT * FROM shop.t WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k)',
  );
  for (const k of keys) await old.query(`INSERT INTO shop.t (k, v, w) VALUES ('${k}', 0, 7)`);
  const url = `cassandra://${host}:${port}`;
  const imported = await run(process.execPath, [
    FOLKMOOT,
    'import',
    `cassandra://127.0.0.1:${source.door.port}`,
    '--to',
    url,
  ]);
  expect(imported).toMatchObject({ code: 0, stdout: 'shop.t: 40 rows copied\n' });

  const server = new CqlServer(url);
  onTestFinished(() => server.close());
  const rowsOf = async (table: string): Promise<string[]> =>
    (await server.json(`k, v, w FROM shop.${table}`)).map((row) => JSON.stringify(row)).sort();
  await Promise.all(
    keys.map(async (k, at) => {
      for (let round = 0; round < 10; round += 1) {
        await server.change(`UPDATE shop.t SET v = ${at + round} WHERE k = '${k}'`);
        if (at === 0 && round === 3) await cluster.kill(cluster.nodes[2] as Cluster['nodes'][number]);
      }
    }),
  );
  expect(await rowsOf('t')).toHaveLength(keys.length);
  await server.change(
    "CREATE OR REPLACE FUNCTION shop.twice(a int) CALLED ON NULL INPUT RETURNS int LANGUAGE javascript AS '2 * a'",
  );
  expect(await server.json('twice(w) AS w FROM shop.t LIMIT 1')).toEqual([{ w: 14 }]);
  await vi.waitFor(async () => expect(await rowsOf('by_v')).toEqual(await rowsOf('t')), 120_000);
});
