/** Functions and aggregates of users, through a door. */

import cassandra from 'cassandra-driver';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { startDoor, type TestDoor } from '../../conformance/test-door.test-support.ts';
import type { Prepared, WireClient } from '../../conformance/wire-client.test-support.ts';
import { SchemaRig } from '../../schema/schema.test-support.ts';
import { Engine, type EngineOptions } from '../engine.ts';

describe('functions of users', { timeout: 60_000 }, () => {
  let door: TestDoor;
  let client: WireClient;
  const last = async (text: string): Promise<string | undefined> => (await client.query(text)).at(-1);
  const create = (head: string, returns: string, body: string): Promise<string | undefined> =>
    last(
      `CREATE OR REPLACE FUNCTION ${head} RETURNS NULL ON NULL INPUT RETURNS ${returns} LANGUAGE javascript AS $$${body}$$`,
    );

  beforeAll(async () => {
    door = await startDoor(2);
    client = await door.connect();
    await client.query("CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    await client.query('USE ks');
    await client.query('CREATE TYPE pair (n int, sum int)');
    await client.query('CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))');
    for (const row of ['1, 1', '2, null', '3, 4']) await client.query(`INSERT INTO t (k, c, v) VALUES (0, ${row})`);
    await create('twice(a int)', 'int', 'a * 2');
  }, 60_000);
  afterAll(() => door.stop());

  it('leave no global variable to the next call', async () => {
    await create('remembers(a int)', 'text', 'const seen = typeof last; last = a; return seen;');
    for (const secret of [1, 2])
      expect(await last(`SELECT ks.remembers(${secret}) FROM system.local`)).toBe("= 'undefined'");
  });

  it.each([
    ['int', '2', 'let b = a; if (b > 1) { b + 1; }', '= 3'],
    ['int', '2', 'if (a > 1) return 7; return 8;', '= 7'],
    ['bigint', '9007199254740993', 'a + 2n', '= 9007199254740995'],
    ['text', "'9007199254740993'", 'a + typeof process + typeof require', "= '9007199254740993undefinedundefined'"],
    ['set<int>', '{2, 3}', 'new Set([...a, 1])', '= {1, 2, 3}'],
    ['map<text, int>', "{'a': 1}", '({ ...a, b: 2 })', "= {'a': 1, 'b': 2}"],
    ['double', '1', 'a / 0', '= Infinity'],
    ['int', '1', 'throw new Error("no")', "error 1400 execution of 'ks.f[int]' failed: Error: no"],
    ['int', '1', '"text"', 'error 1400'],
    ['int', '1', '() => 1', 'error 1400'],
    ['int', '1', 'for (;;) try { for (;;); } catch {}', 'ran longer than'],
    ['int', '1', '[].indexOf.call({ length: 2 ** 50 }, a)', 'ran longer than'],
    ['int', '1', '(function deep() { return deep() + 1; })()', 'error 1400'],
    ['int', '1', 'globalThis.all = []; for (;;) all.push(new ArrayBuffer(4e6));', 'error 1400'],
  ])('%s %s: %s', async (type, value, body, answer) => {
    await client.query('DROP FUNCTION IF EXISTS f');
    expect(await create(`f(a ${type})`, type, body)).toMatch(/^schema CREATED FUNCTION/);
    expect(await last(`SELECT f(${value}) FROM t LIMIT 1`)).toContain(answer);
    expect(await client.query('SELECT twice(v) FROM t WHERE k = twice(0)')).toEqual([
      'ks.twice(v) int',
      '= 2',
      '= null',
      '= 8',
    ]);
  });

  it('an aggregate passes over nulls, is known to drivers, and is made again by its description', async () => {
    await create('step(s pair, v int)', 'pair', '({ n: s.n + 1, sum: s.sum + v })');
    await create('finish(s pair)', 'double', 's.sum / s.n');
    const aggregate = 'CREATE AGGREGATE mean(int) SFUNC step STYPE pair FINALFUNC finish';
    expect(await last(aggregate)).toContain('needs INITCOND');
    const driver = new cassandra.Client({
      contactPoints: [`127.0.0.1:${door.door.port}`],
      localDataCenter: 'datacenter1',
      keyspace: 'ks',
    });
    onTestFinished(() => driver.shutdown());
    await driver.execute(`${aggregate} INITCOND {n: 0, sum: 0}`);
    expect(await driver.metadata.getAggregates('ks', 'mean')).toMatchObject([{ stateFunction: 'step' }]);
    expect(await last('DROP FUNCTION step')).toContain('still referenced');
    expect(await last('DROP TYPE pair')).toContain('still used by functions');
    const texts: string[] = [];
    for (const what of ['AGGREGATE mean', 'FUNCTION step']) {
      texts.unshift((await driver.execute(`DESCRIBE ${what}`)).first().get('create_statement'));
      expect(await last(`DROP ${what}`)).toMatch(/^schema DROPPED/);
    }
    for (const text of texts) await client.query(text);
    expect(await client.query('SELECT mean(v), twice(max(v)) FROM t WHERE k = 0')).toEqual([
      'ks.mean(v) double | ks.twice(system.max(v)) int',
      '= 2.5 | 8',
    ]);
  });

  it('a fold that takes longer than one call may take finishes, and others are served between its rows', async () => {
    await create('slow(s int, v int)', 'int', 'const last = Date.now() + 600; while (Date.now() < last); s + 1');
    await client.query('CREATE AGGREGATE slowly(int) SFUNC slow STYPE int INITCOND 0');
    await create('pause(v int)', 'int', 'const last = Date.now() + 600; while (Date.now() < last); v');
    expect(await last('SELECT slowly(c) FROM t WHERE k = 0')).toBe('= 3');
    expect((await client.query('SELECT pause(c) FROM t WHERE k = 0')).slice(1)).toEqual(['= 1', '= 2', '= 3']);

    await create('stamp(v int)', 'bigint', 'const last = Date.now() + 50; while (Date.now() < last); last');
    const turns: number[] = [];
    const timer = setInterval(() => turns.push(Date.now()), 1);
    const stamps = (await client.query('SELECT stamp(c) FROM t WHERE k = 0')).map((row) => Number(row.slice(2)));
    clearInterval(timer);
    expect(turns.some((at) => at >= Number(stamps[1]) && at < Number(stamps[3]))).toBe(true);
  });

  it('a map stays in the interpreter between rows, and a set is made a set after each', async () => {
    const body = 'if (Math.last === s) s.same = (s.same ?? 0) + 1; s["k" + v] = v; Math.last = s';
    await create('tally(s map<text, int>, v int)', 'map<text, int>', body);
    await client.query('CREATE AGGREGATE tallied(int) SFUNC tally STYPE map<text, int> INITCOND {}');
    expect(await last('SELECT tallied(c) FROM t WHERE k = 0')).toBe("= {'k1': 1, 'k2': 2, 'k3': 3, 'same': 2}");
    expect(await last('SELECT tallied(6 / (3 - c)) FROM t WHERE k = 0')).toContain('/ by zero');
    expect(await last('SELECT tallied(c) FROM t WHERE k = 0 GROUP BY k, c')).toBe("= {'k3': 3}");

    await create('grow(s set<int>, v int)', 'set<int>', '[...s, 0, s.length]');
    await client.query('CREATE AGGREGATE grown(int) SFUNC grow STYPE set<int> INITCOND {0}');
    expect(await last('SELECT grown(c) FROM t WHERE k = 0')).toBe('= {0, 1, 2, 3}');
  });

  it('a prepared statement calls the function that is there now', async () => {
    await create('g(a int)', 'int', '1');
    await create('g(a text)', 'int', '3');
    const prepared = (await client.prepare('SELECT g(c) FROM t LIMIT 1')) as Prepared;
    expect(await create('g(a int)', 'int', '2 +')).toContain('Failed to compile');
    expect(await create('g(a int)', 'text', '2')).toContain('Cannot replace');
    await create('g(a int)', 'int', '2');
    expect((await client.execute(prepared, [])).at(-1)).toBe('= 2');
    expect(await last('DROP FUNCTION g')).toContain('multiple');
  });
});

it('a call needs EXECUTE, and a function of the same name ALTER', async () => {
  const rig = await SchemaRig.withKeyspace();
  const text = "CREATE FUNCTION f() CALLED ON NULL INPUT RETURNS int LANGUAGE javascript AS '1'";
  await rig.run(text);
  await rig.run('CREATE TABLE t (k int PRIMARY KEY)');
  const access = { isRequired: true, isAllowed: (_user: string, _what: string, on: string) => on !== 'functions/ks/f' };
  const engine = new Engine({ access, schema: rig.registry } as unknown as EngineOptions);
  const refusal = (each: string): Promise<unknown> =>
    new Promise((error) =>
      engine.execute(engine.prepare(each, 'ks'), {} as never, { user: 'u' } as never, { error } as never),
    );
  expect(String(await refusal('INSERT INTO t (k) VALUES (f())'))).toContain('no EXECUTE permission');
  expect(String(await refusal(text))).toContain('no ALTER permission');
});
