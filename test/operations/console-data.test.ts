/** The console's Data page in real Chromium, on one node whose data a client changes meanwhile. */
import { Redis } from 'ioredis';
import pg from 'pg';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { NodePorts } from '../../src/base/ports.ts';
import { ConsolePage, inTime, launchBrowser, needsChromium, SLOW } from '../support/browser.ts';
import { killCommands, portFlags, RunningCommand } from '../support/command.ts';
import { freePorts } from '../support/ports.ts';
import { CHROMIUM, nodesFindPostgres } from '../support/probes.ts';

describe.skipIf(CHROMIUM === undefined)(`the Data page${needsChromium}`, () => {
  let ports: NodePorts;
  let cluster: RunningCommand;
  let browser: Browser;
  let ui: ConsolePage;
  let redis: Redis;

  beforeAll(async () => {
    ports = await freePorts();
    cluster = new RunningCommand(['up', '--nodes=1', '--tablets=2', '--admin-trust=none', ...portFlags(ports)]);
    [browser] = await Promise.all([launchBrowser(), cluster.printed(/^console /m)]);
    redis = new Redis(ports.redisSingle, '127.0.0.1', { commandTimeout: SLOW.timeout });
  });
  beforeEach(async () => {
    await Promise.all([redis.flushall(), browser.contexts()[0]?.clearCookies()]);
    ui = await ConsolePage.open(browser, `http://127.0.0.1:${ports.admin}/#/data`);
    await ui.logIn('folkmoot', 'folkmoot');
    await ui.page.getByLabel('Allow changes').check();
  });
  afterEach(async () => {
    await ui.page.close();
    expect(ui.problems).toEqual([]);
  });
  afterAll(async () => {
    redis?.disconnect();
    const closing = inTime('closing the browser', Promise.resolve(browser?.close()));
    await closing.catch(() => undefined);
    // Killed, it would leave its temporary folder behind.
    cluster.signal('SIGTERM');
    await inTime('stopping the node', cluster.ended).finally(killCommands);
    await closing;
  });

  async function openKey(key: string, shown: string | RegExp): Promise<void> {
    await ui.button('Find').click();
    await ui.button(key).click();
    await ui.shows('Value', shown);
  }

  const cellsOf = (table: string, column: number): Promise<string[]> =>
    ui.page.locator(`table[aria-label=${table}] td:nth-child(${column})`).allTextContents();
  const range = (first: number, last: number): number[] =>
    Array.from({ length: last - first + 1 }, (_, at) => first + at);
  const addPlayers = (first: number, last: number) =>
    redis.zadd('board', ...range(first, last).flatMap((score) => [score, `p${score}`]));

  test('a leaderboard that grows keeps true ranks, and neither loses nor repeats a member', async () => {
    await addPlayers(1, 4);
    await openKey('board', '4p11Edit');
    await addPlayers(5, 7);
    await ui.button('Lowest first').click();
    await ui.shows('Value', /p11Edit.*p77Edit/);
    expect(await cellsOf('Value', 1)).toEqual(range(1, 7).reverse().map(String));
    expect((await ui.saveCsv('Value')).text).toContain('\r\n7,"p1",1\r\n');
    await addPlayers(8, 130);
    await ui.button('Highest first').click();
    await ui.shows('Value', '100 members so far');
    await addPlayers(131, 140);
    await ui.button('Load more').click();
    await ui.shows('Value', '140 membersSave');
    expect((await cellsOf('Value', 2)).reverse()).toEqual(range(1, 140).map((score) => `p${score}`));
    await ui.button('Lowest first').click();
    await ui.shows('Value', /140p11Edit.*100 members so far/);
    await redis.zremrangebyscore('board', 1, 20);
    await ui.button('Load more').click();
    await ui.shows('Value', /zset · 120 members.*Actions120p2121Edit.*1p140140Edit120 membersSave/);
  });

  test('a list that is too large for one reply is still loaded to its end', async () => {
    for (const at of range(0, 129)) await redis.rpush('large', `e${at} `.padEnd(35_000, 'x'));
    await openKey('large', '100 elements so far');
    await ui.button('Load more').click();
    await ui.shows('Value', '130 elementsSave');
    expect(await cellsOf('Value', 1)).toEqual(range(0, 129).map(String));
  });

  test('adding to a key that has expired does not bring it back', async () => {
    await redis.hset('cart', 'a', '1');
    await redis.expire('cart', 7_200);
    await openKey('cart', 'a1Edit');
    await ui.button('Add field').click();
    const dialog = ui.page.getByRole('dialog');
    await dialog.getByLabel('Field').fill('b');
    await redis.pexpire('cart', 1);
    await expect.poll(() => redis.exists('cart'), SLOW).toBe(0);
    await dialog.getByRole('button', { name: 'Add' }).click();
    await dialog.locator('.notice').waitFor();
    expect(await dialog.locator('.notice').textContent()).toContain('The key is gone');
    expect(await redis.exists('cart')).toBe(0);
  });

  test('a key that is about to expire takes a field, and keeps its expiry', async () => {
    await redis.hset('cart', 'a', '1');
    await openKey('cart', 'a1Edit');
    await redis.expire('cart', 59);
    await ui.act('Add field', { Field: 'b', Value: '2' });
    expect(await redis.hget('cart', 'b')).toBe('2');
    expect(await redis.ttl('cart')).toBeGreaterThan(0);
  });

  test('the card follows its key, and an expiry that is confirmed unchanged stays', async () => {
    await redis.set('note', 'first', 'EX', 7_200);
    await openKey('note', /expires in 2 h.*first/);
    await redis.set('note', 'second', 'EX', 3_600);
    const expiresAt_ms = await redis.pexpiretime('note');
    await ui.act('Expiry');
    expect(await redis.pexpiretime('note')).toBe(expiresAt_ms);
    await ui.button('note').click();
    await ui.shows('Value', 'second');
    await redis.set('note', 'third');
    await ui.shows('Value', 'does not expire');
    await ui.button('Reload').click();
    await ui.shows('Value', 'third');
    await ui.expectAccessible();
    await ui.button('Edit').click();
    const editor = ui.page.getByRole('dialog').getByRole('textbox');
    await editor.fill('half typed');
    await redis.del('note');
    await ui.shows('Value', 'The key is gone');
    expect(await editor.inputValue()).toBe('half typed');
  });

  test('the command for a terminal names this node, the user and the database', async () => {
    await redis.set('note', 'x');
    await openKey('note', 'does not expire');
    expect(await ui.act('Delete', { 'to confirm': 'delete' })).toBe(
      `redis-cli -c -h 127.0.0.1 -p ${ports.redis} --user folkmoot --askpass UNLINK note`,
    );
    await ui.page.getByLabel('Database').fill('3');
    await ui.page.keyboard.press('Tab');
    expect(await ui.act('Add a key', { Key: 'k', Value: 'v' })).toContain(
      `-p ${ports.redisSingle} --user folkmoot --askpass -n 3 SET k v NX`,
    );
  });

  test('deleting a key that is gone says so', async () => {
    await redis.set('note', 'x');
    await openKey('note', 'does not expire');
    await ui.button('Delete').click();
    await redis.del('note');
    const dialog = ui.page.getByRole('dialog');
    await dialog.getByLabel('to confirm').fill('delete');
    await ui.page.keyboard.press('Enter');
    expect(await dialog.locator('.notice').textContent()).toContain('nothing was deleted');
  });

  test('exactly 100 items of Redis offer no more', async () => {
    for (const at of range(1, 100)) {
      await Promise.all([redis.xadd('stream', '*', 'f', at), redis.hset('hash', at, 'v'), redis.rpush('list', at)]);
    }
    for (const [key, noun] of Object.entries({ stream: 'messages', hash: 'fields', list: 'elements' })) {
      await openKey(key, new RegExp(`100 ${noun}( so far)?Save`));
      expect.soft(await ui.button('Load more').count(), key).toBe(0);
    }
  });

  test('exactly 100 rows of CQL offer no more', async () => {
    await ui.button('CQL').click();
    await ui.page.getByLabel('CQL command').waitFor();
    await ui.page.getByLabel('Allow changes').check();
    await ui.run("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    await ui.run('CREATE TABLE shop.items (shelf int, id int, PRIMARY KEY (shelf, id))');
    const inserts = range(1, 100).map((id) => `INSERT INTO shop.items (shelf, id) VALUES (1, ${id});`);
    await ui.run(`BEGIN BATCH ${inserts.join(' ')} APPLY BATCH`);
    await ui.button('shop.items').click();
    await ui.shows('Rows', '100 rows');
    expect(await ui.button('Load more').count()).toBe(0);
  });

  test('a result goes when the database is changed, and the command stays', async () => {
    await ui.run('ECHO answer');
    await ui.page.getByLabel('Database').fill('3');
    await ui.page.keyboard.press('Tab');
    await ui.card('Command').locator('pre').waitFor({ state: 'detached' });
    expect(await ui.page.getByLabel('Redis command').inputValue()).toBe('ECHO answer');
  });

  describe.skipIf(!nodesFindPostgres)('SQL', () => {
    let sql: pg.Client;

    beforeAll(async () => {
      const login = { user: 'folkmoot', password: 'folkmoot', database: 'postgres' };
      sql = new pg.Client({ host: '127.0.0.1', port: ports.postgres, ...login });
      await sql.connect();
    });
    afterAll(() => sql?.end());

    async function openSql(): Promise<void> {
      await ui.button('SQL').click();
      await ui.page.getByLabel('SQL command').waitFor();
    }

    test('columns are sorted as PostgreSQL sorts them, and the CSV keeps negative money', async () => {
      await sql.query(`CREATE TABLE sorted (id int, m money, i interval, t timestamptz, f float8);
        INSERT INTO sorted VALUES (1, 1200, '1 mon', '2026-01-01 10:00:00.5', 'Infinity'),
          (2, -5, '2 days', '2026-01-01 10:00:00.25', 3), (3, 999.5, '-1 day +02:00', '2026-01-01 10:00:00', '-Infinity'),
          (4, -1000, '100:00:00', '-infinity', 'NaN'), (5, 2, '1 year -1 day', '0044-03-15 BC', -1e30)`);
      await openSql();
      await ui.button('public.sorted').click();
      for (const title of ['m money', 'i interval', 't timestamp with time zone', 'f double precision']) {
        await ui.button(title).click();
        await ui.page.locator('th[aria-sort]', { hasText: title }).waitFor();
        const { rows } = await sql.query(`SELECT id::text FROM sorted ORDER BY ${title[0]}`);
        expect.soft(await cellsOf('Rows', 1), title).toEqual(rows.map(({ id }) => id));
      }
      expect((await ui.saveCsv('Rows')).text).toContain('4,"-$1,000.00"');
    });

    test('the rows of a table outlast a renamed key, new rows and a dropped column', async () => {
      await sql.query(String.raw`CREATE TABLE paged (id int, tag text, extra int, PRIMARY KEY (tag, id));
        INSERT INTO paged SELECT generate_series(1, 300), 'it''s \', 0`);
      await openSql();
      await ui.button('public.paged').click();
      await ui.shows('Rows', '100 rows so far');
      await ui.page.getByLabel('Allow changes').check();
      await ui.run('ALTER TABLE paged RENAME id TO "Nr"');
      await ui.shows('Rows', /Nr integer.*100 rows so far/);
      await sql.query("INSERT INTO paged VALUES (0, 'a', 0)");
      await ui.button('Load more').click();
      await ui.shows('Rows', '200 rows so far');
      expect(await cellsOf('Rows', 1)).toEqual(range(1, 200).map(String));
      await sql.query('ALTER TABLE paged DROP extra');
      await ui.button('Load more').click();
      await ui.shows('Rows', /tag text0a.*100 rows so far/);
    });

    test('exactly 100 rows offer no more', async () => {
      await sql.query('CREATE TABLE hundred AS SELECT generate_series(1, 100) AS id');
      await openSql();
      await ui.button('public.hundred').click();
      await ui.shows('Rows', '100 rows');
      expect(await ui.button('Load more').count()).toBe(0);
    });

    test('COPY TO STDOUT shows its lines', async () => {
      await openSql();
      await ui.run("COPY (SELECT generate_series(1, 2), 'ä') TO STDOUT (FORMAT csv)");
      expect(await cellsOf('Result', 1)).toEqual(['1,ä', '2,ä']);
      expect(await ui.run('COPY (SELECT generate_series(1, 1001)) TO STDOUT')).toContain('The first 1,000 rows');
      expect(await ui.run('COPY (SELECT 1) TO STDOUT (FORMAT binary)')).toContain('\\x5047434f5059');
    });

    test('the list has the tables that the user can read, also in part', async () => {
      await sql.query("CREATE ROLE clerk LOGIN PASSWORD 'clerk password'");
      await sql.query(`CREATE SCHEMA closed; CREATE TABLE closed.shut (id int); GRANT SELECT ON closed.shut TO clerk;
        CREATE TABLE staff (id int PRIMARY KEY, name text, pay int); INSERT INTO staff VALUES (1, 'Aino', 5);
        GRANT SELECT (name) ON staff TO clerk`);
      await ui.button('Log out folkmoot').click();
      await ui.logIn('clerk', 'clerk password');
      await openSql();
      await ui.shows('Tables', /\d tables?/);
      expect(await ui.card('Tables').getByRole('listitem').allTextContents()).toEqual(['public.staff']);
      await ui.button('public.staff').click();
      await ui.shows('Rows', 'name textAino1 row');
    });
  });
});
