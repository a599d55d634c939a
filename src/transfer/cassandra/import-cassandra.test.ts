/** From one door into another; with CASSANDRA=host:port from a real Cassandra 5, in which keyspace `imported` is made. */
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { startDoor, type TestDoor } from '../../doors/cql/conformance/test-door.test-support.ts';
import { WireClient } from '../../doors/cql/conformance/wire-client.test-support.ts';
import { importCassandra } from './import-cassandra.ts';
import { RawConnection } from './raw-connection.ts';
import { CqlServer } from './server.ts';

const SOURCE = [
  'DROP KEYSPACE IF EXISTS imported',
  "CREATE KEYSPACE imported WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  'USE imported',
  'CREATE TYPE z (n int)',
  'CREATE TYPE "A" (z frozen<z>, x text, y text)',
  'CREATE TABLE t (p int, c text, s int STATIC, "V" double, e int, l list<int>, m map<text, int>, u "A", d tuple<int, duration>, PRIMARY KEY (p, c)) WITH CLUSTERING ORDER BY (c DESC)',
  'INSERT INTO t (p, c, s, "V", l, u, d) VALUES (1, \'\', 1, NaN, [3, 1], {z: {n: 1}}, (1, 1h)) USING TIMESTAMP 10',
  "UPDATE t USING TIMESTAMP 20 AND TTL 190000 SET e = blobAsInt(0x), l = l + [3], m['a'] = 1, u.y = 'y' WHERE p = 1 AND c = ''",
  "UPDATE t SET m['b'] = 2 WHERE p = 1 AND c = ''",
  "INSERT INTO t (p, c) VALUES (1, 'only its key')",
  'INSERT INTO t (p, s) VALUES (2, 2)',
  'CREATE INDEX ON t (keys(m))',
  'CREATE MATERIALIZED VIEW w AS SELECT p, c, l FROM t WHERE p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (p, c)',
  'CREATE TABLE counts (p int PRIMARY KEY, n counter)',
  ...[1, 2, 3, 4, 5].map((p) => `UPDATE counts SET n = n + ${p} WHERE p = ${p}`),
  'CREATE TABLE flat (k int PRIMARY KEY, a int) WITH COMPACT STORAGE',
  'INSERT INTO flat (k, a) VALUES (1, 1)',
  'CREATE TABLE deep (k int, a int, b int, v int, PRIMARY KEY (k, a, b)) WITH COMPACT STORAGE',
  'INSERT INTO deep (k, a, v) VALUES (1, 1, 1)',
];
const QUERIES = [
  ...['t', 'w', 'counts', 'flat', 'deep'].map((table) => `SELECT * FROM imported.${table}`),
  'SELECT writetime(s), writetime("V"), writetime(l), writetime(m), writetime(u), ttl("V"), ttl(e) / 100000 FROM imported.t',
  "SELECT c FROM imported.t WHERE m CONTAINS KEY 'b'",
];

describe('folkmoot import cassandra://', { timeout: 180_000 }, () => {
  let doors: TestDoor[];
  let address: string;
  let source: WireClient;
  let target: WireClient;

  beforeAll(async () => {
    const [from, to] = [await startDoor(2), await startDoor(4)];
    doors = [from, to];
    address = process.env['CASSANDRA'] ?? `127.0.0.1:${from.door.port}`;
    const [host = '', port] = address.split(':');
    source = await WireClient.connect(host, Number(port));
    target = await to.connect();
    for (const text of SOURCE) expect((await source.query(text)).join(), text).not.toMatch(/error/);
  }, 180_000);
  beforeEach(async () => {
    await target.query('DROP KEYSPACE IF EXISTS imported');
  });
  afterAll(async () => {
    source.close();
    for (const door of doors) await door.stop();
  });

  function run(
    path: string,
    print: (line: string) => void = () => undefined,
    to = new CqlServer(`cassandra://127.0.0.1:${doors[1]?.door.port}`),
  ): Promise<boolean> {
    return importCassandra({ source: new CqlServer(`cassandra://${address}/${path}`), target: to, print });
  }

  async function expectSame(): Promise<void> {
    for (const text of QUERIES) {
      await vi.waitFor(async () => {
        const [head, ...rows] = await source.query(text);
        expect(rows, head).not.toEqual([]);
        expect((await target.query(text)).slice(1), text).toEqual(rows);
      }, 30_000);
    }
  }

  it('copies schema, values and times, and changes nothing when it is run again', async () => {
    for (let round = 0; round < 2; round += 1) {
      expect(await run('imported')).toBe(true);
      await expectSame();
    }
    expect(await target.query('SELECT * FROM imported.folkmoot_import')).toEqual([expect.stringMatching(/^error/)]);
  });

  // Cassandra has masks switched off by default, and no functions in JavaScript.
  it.skipIf(process.env['CASSANDRA'])('copies masks, with the default for one that it cannot copy', async () => {
    await source.run(
      "CREATE FUNCTION imported.f(v int) CALLED ON NULL INPUT RETURNS int LANGUAGE javascript AS '1'",
      `CREATE TABLE imported.masks (k int PRIMARY KEY, a text MASKED WITH mask_inner(1, null, ''''), z int MASKED WITH f(),
        b blob MASKED WITH mask_replace(0x01), c timestamp MASKED WITH mask_replace(5))`,
    );
    onTestFinished(async () => void (await source.run('DROP TABLE imported.masks', 'DROP FUNCTION imported.f')));
    expect(await run('imported/masks')).toBe(false);
    const text = 'SELECT * FROM system_schema.column_masks';
    expect(await target.run(text)).toEqual([
      ...(await source.run(text)).slice(0, 3),
      expect.stringContaining('mask_default'),
    ]);
  });

  it('takes out of collections what the source has removed since the last run', async () => {
    const change = async (text: string): Promise<void> =>
      expect((await source.query(text)).join(), text).not.toMatch(/error/);
    const update = (stamp: number, set: string, c: number): Promise<void> =>
      change(`UPDATE imported.parts USING TIMESTAMP ${stamp} SET ${set} WHERE p = 1 AND c = ${c}`);
    const add = (stamp: number, n: number, c: number): Promise<void> =>
      update(stamp, `l = l + [${n}], e = e + {${n}}, m[${n}] = 0, u.${' abc'[n]} = 0, s = s + {${c}${n}}`, c);
    await change('CREATE TYPE imported.abc (a int, b int, c int)');
    await change(
      'CREATE TABLE imported.parts (p int, c int, s set<int> STATIC, l list<int>, e set<int>, m map<int, int>, u abc, PRIMARY KEY (p, c))',
    );
    onTestFinished(async () => void (await source.query('DROP TABLE imported.parts')));
    const copy = async (): Promise<void> => {
      expect(await run('imported/parts')).toBe(true);
      const text = 'SELECT c, s, l, e, m, u, writetime(l), writetime(e), writetime(u) FROM imported.parts';
      expect((await target.query(text)).slice(1)).toEqual((await source.query(text)).slice(1));
    };
    // The parts of the first row have one stamp, and those of the second each their own.
    for (const n of [1, 2, 3]) {
      await add(10, n, 1);
      await add(10 * n, n, 2);
    }
    await copy();
    for (const c of [1, 2]) await update(40, `l = l - [2], e = e - {2}, m = m - {2}, u.b = null, s = s - {${c}2}`, c);
    await copy();
    await copy();
  });

  it('asks for the lifetime of rows with only a key where a default would end them, and counts them', async () => {
    await source.run(
      'CREATE TABLE imported.bans (k int PRIMARY KEY, why text) WITH default_time_to_live = 100000 AND gc_grace_seconds = 77',
      'INSERT INTO imported.bans (k) VALUES (1) USING TTL 0',
      "INSERT INTO imported.bans (k, why) VALUES (2, 'spam') USING TTL 0",
    );
    onTestFinished(async () => void (await source.run('DROP TABLE imported.bans')));
    await expect(run('imported/bans')).rejects.toMatchObject({ cure: expect.stringContaining('unknown-ttl=none') });
    const sent = vi.spyOn(RawConnection.prototype, 'batch');
    onTestFinished(() => sent.mockRestore());
    for (const [choice, ttl_s] of [
      ['none', 0],
      ['default', 100_000],
      ['60', 60],
    ] as const) {
      const lines: string[] = [];
      expect(await run(`imported/bans?unknown-ttl=${choice}`, (line) => lines.push(line))).toBe(true);
      expect(lines).toContainEqual(expect.stringMatching(/imported.bans: .*TTL of 1 row/));
      const ofKey = sent.mock.calls.flatMap(([, statements]) => statements).filter(({ text }) => !text.includes('why'));
      expect(ofKey.at(-1)?.values.at(-1)?.readInt32BE()).toBe(ttl_s);
    }
    expect(
      await target.run("SELECT gc_grace_seconds FROM system_schema.tables WHERE keyspace_name = 'imported'"),
    ).toEqual(['= 77']);
    const lines: string[] = [];
    await run('imported/t', (line) => lines.push(line));
    expect(lines).toContainEqual(expect.stringMatching(/imported.t: .*TTL of 1 row.*never expire/));
  });

  it('goes on after a break, and over connections that are lost', async () => {
    await expect(
      run('imported?page=2', (line) => {
        throw new Error(line);
      }),
    ).rejects.toThrow('imported.counts: 2 rows so far');
    const lines: string[] = [];
    const to = new CqlServer(`cassandra://127.0.0.1:${doors[1]?.door.port}`);
    await run(
      'imported?page=2',
      (line) => {
        lines.push(line);
        setImmediate(() => to.close());
      },
      to,
    );
    expect(lines[0]).toBe('imported.counts: going on after 2 rows');
    expect(lines).toContain('imported.counts: 5 rows copied');
    await expectSame();
  });

  it('refuses what it cannot do', async () => {
    await expect(run('nope')).rejects.toThrow('has no keyspace nope');
    await expect(run('imported/nope')).rejects.toThrow('has no table nope');
    await expect(run('imported?page=0')).rejects.toThrow('parameters');
    await expect(run('imported', undefined, new CqlServer(`cassandra://${address}`))).rejects.toThrow(
      'the source itself',
    );
    await target.query(SOURCE[1] as string);
    await target.query('CREATE TABLE imported.flat (k int PRIMARY KEY, a float)');
    await expect(run('imported/flat')).rejects.toThrow('with other columns');
  });

  it('refuses a type of the target that would give values to other fields', async () => {
    await target.query(SOURCE[1] as string);
    await target.query('CREATE TYPE imported.z (n float)');
    await expect(run('imported/t')).rejects.toThrow('type imported.z with other fields');
  });
});
