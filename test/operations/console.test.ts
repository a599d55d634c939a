/** The console in real Chromium, on one cluster of `folkmoot up`. The tests follow each other; console-operations.test.ts has the slow ones. */
import { mkdtempSync, rmSync } from 'node:fs';
import type { Server, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import cassandra from 'cassandra-driver';
import { Redis } from 'ioredis';
import pg from 'pg';
import type { Browser } from 'playwright-core';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { NodePorts } from '../../src/base/ports.ts';
import { ConsolePage, inTime, launchBrowser, MARKUP, needsChromium, SLOW } from '../support/browser.ts';
import { killCommands, portFlags, RunningCommand } from '../support/command.ts';
import { forward } from '../support/forwarder.ts';
import { freePorts } from '../support/ports.ts';
import { CHROMIUM, nodesFindPostgres } from '../support/probes.ts';

describe.skipIf(CHROMIUM === undefined)(`the console${needsChromium}`, () => {
  let ports: NodePorts;
  let cluster: RunningCommand;
  let browser: Browser;
  let ui: ConsolePage;
  let redis: Redis;
  let cql: cassandra.Client;
  /** Between the browser and node-1. */
  let link: Server;
  let isLinkBroken = false;
  const linked = new Set<Socket>();
  const backups = mkdtempSync(join(tmpdir(), 'folkmoot-console-'));
  let hasFailed = false;

  beforeAll(async () => {
    ports = await freePorts();
    const backup = [`--backup-to=${backups}`, '--max-pause-ms=1000'];
    cluster = new RunningCommand(['up', '--tablets=6', '--admin-trust=none', ...backup, ...portFlags(ports)]);
    [browser] = await Promise.all([launchBrowser(), cluster.printed(/^console /m)]);
    link = await forward({ host: '127.0.0.1', port: 0 }, { host: '127.0.0.1', port: ports.admin });
    link.on('connection', (socket) => (isLinkBroken ? socket.destroy() : linked.add(socket)));
    ui = await ConsolePage.open(browser, `http://127.0.0.1:${(link.address() as { port: number }).port}/`);
    redis = new Redis(ports.redisSingle, '127.0.0.1', { commandTimeout: SLOW.timeout });
    cql = new cassandra.Client({
      contactPoints: [`127.0.0.1:${ports.cql}`],
      localDataCenter: 'datacenter1',
      credentials: { username: 'cassandra', password: 'cassandra' },
    });
  });
  // Each builds on those before it, and would only wait out its deadline.
  beforeEach(({ onTestFailed }) => {
    expect(hasFailed, 'an earlier test has failed').toBe(false);
    onTestFailed(() => {
      hasFailed = true;
    });
  });
  afterEach(() => expect(ui.problems.splice(0)).toEqual([]));
  afterAll(async () => {
    redis?.disconnect();
    const closing = inTime('closing the browser and the driver', Promise.all([browser?.close(), cql?.shutdown()]));
    await closing.catch(() => undefined);
    link?.close();
    // Killed, it would leave its temporary folder behind.
    cluster.signal('SIGTERM');
    await Promise.race([cluster.ended, new Promise((resolve) => setTimeout(resolve, 60_000).unref())]);
    await killCommands();
    rmSync(backups, { recursive: true, force: true });
    await closing;
  });

  test('asks who it is, and then shows nodes, tablets and findings', async () => {
    expect(cluster.stdout).toContain(`console http://127.0.0.1:${ports.admin}/`);
    expect(/^PostgreSQL runs as the user \S+/m.test(cluster.stdout)).toBe(
      nodesFindPostgres && process.getuid?.() === 0,
    );
    await ui.logIn('folkmoot', 'guessed');
    await ui.page.getByRole('alert').filter({ hasText: 'Wrong name or password' }).waitFor();
    await ui.logIn('folkmoot', 'folkmoot');
    await ui.shows('Health', /Nodes up3 of 3Tablets with a leader6 of 6/);
    await ui.shows('Nodes', /node-3Up.*\d MB/);
    await ui.page.getByRole('slider').press('End');
    await ui.shows('Tablets', /to 16,383 · led by node-\d/);
    await ui.expectAccessible();
  });

  test('browses keys as text, loads a large value in pieces, and is read-only at first', async () => {
    await Promise.all([
      redis.hset(MARKUP, MARKUP, Buffer.from([0xff, 0xc3, 0xa4])),
      redis.set('large', 'x'.repeat(5_000_000)),
    ]);
    await ui.goTo('Data');
    await ui.button(MARKUP).click();
    await ui.shows('Value', `${MARKUP}\\xffä`);
    await ui.expectAccessible();
    await ui.button('large').click();
    await ui.shows('Value', /value of 4.77 MB.*64 KB so far/);
    await ui.button('Load more').click();
    await ui.shows('Value', '128 KB so far');
    expect(await ui.run('GET large')).toContain('4,934,464 more characters');
    expect(await ui.run('FLUSHALL')).toContain('the console is read-only');
    expect(await redis.dbsize()).toBe(2);
    await ui.page.getByLabel('Allow changes').check();
    expect(await ui.run('INCRBY "a count" 9007199254740993')).toContain('9007199254740993');
    await ui.button('a count').waitFor();
    // Short lines: to wrap a megabyte takes Chromium seconds.
    const line = `${'x'.repeat(49)}\n`;
    await redis.hset('wide', 'field', `${line.repeat(1_400)}second piece${line.repeat(98_600)}`);
    for (const [written = '', shown = ''] of [
      ['RPUSH list a b', '0aEdit1bEdit'],
      ['SADD set m', 'Memberm'],
      ['ZADD zset 1.5 m', 'm1.5'],
      ['XADD stream 1-1 f v', ')f1-1–v'],
      ['JSON.SET json $ [1.0,true]', '[ 1.0, true ]'],
    ]) {
      await ui.run(written);
      await ui.button(written.split(' ')[1] ?? '').click();
      await ui.shows('Value', shown);
    }
    await ui.button('wide').click();
    await ui.button('4,934,476 more characters').click();
    await ui.shows('Value', 'second piece');
    await ui.button('3,885,900 more characters').waitFor();
    expect((await ui.saveCsv('Value')).text).toHaveLength('\ufeff"Field","Value"\r\n"field",""\r\n'.length + 5_000_012);
    await ui.button('set').click();
    expect.soft(await ui.run('SELECT 3')).toContain('the field Database');
    await ui.page.getByLabel('Redis command').fill('flushdb');
    await ui.button('Run').click();
    expect.soft(await ui.page.getByRole('dialog').textContent()).toContain('Run FLUSHDB in database 0');
    await ui.button('Cancel').click();
    await ui.page.getByLabel('Redis command').fill('flushall');
    expect(await ui.act('Run', { 'to confirm': 'FLUSHALL' })).toBe('flushall');
    await ui.shows('Keys', 'No key matches');
  });

  test('shows keys as a tree with type, size and expiry, and says when the scan is not finished', async () => {
    // In one slot, they are one write.
    await redis.mset(Array.from({ length: 4_000 }, (_, id) => [`user:{all}${id}`, 'x']).flat());
    await ui.button('Find').click();
    await ui.shows('Keys', /The scan is not finished.*user:[\d,]+\+ keys/);
    await redis.flushall();
    await Promise.all(Array.from({ length: 150 }, (_, id) => redis.set(`user:${id}`, 'x')));
    await redis.expire('user:2', 7_200);
    await ui.button('Find').click();
    await ui.button('user:').click();
    await ui.shows('Keys', /Total sizeExpires inuser:150 keys0string\d+ Bnever1string\d+ Bnever2string\d+ B2 h3string/);
    await ui.button('50 more').click();
    await ui.shows('Keys', /149string\d+ Bnever/);
    // The time of axe grows with the rows.
    await ui.page.getByLabel('Pattern').fill('user:?');
    await ui.button('Find').click();
    await ui.shows('Keys', /user:10 keys.*9string/);
    await ui.expectAccessible();
    await ui.page.getByLabel('Pattern').clear();
  });

  test('edits values and keeps their expiry, but overwrites neither a newer value nor bytes that are no text', async () => {
    await redis.flushall();
    await redis.set('text', `{"id":9007199254740993,"name":"${MARKUP}"}`, 'EX', 7_200);
    await redis.set('binary', Buffer.from([0xff]));
    await redis.call('HSETEX', 'hash', 'EX', 7_200, 'FIELDS', 1, 'city', 'Oulu');
    await redis.call('JSON.SET', 'json', '$', '{"price":1.0}');
    await redis.rpush('list', 'a', 'b');
    await redis.zadd('zset', 1, 'm');
    await redis.expire('json', 7_200);
    const dialog = ui.page.getByRole('dialog');
    const edit = async (key: string, opener: string, text: string) => {
      await ui.button(key).click();
      await ui.card('Value').getByRole('heading', { name: key }).waitFor();
      await ui.button(opener).click();
      await dialog.getByRole('textbox').fill(text);
    };
    const save = async () => {
      await ui.button('Save').click();
      await dialog.waitFor({ state: 'detached' });
    };
    await ui.page.getByLabel('Allow changes').uncheck();
    await ui.button('Find').click();
    await ui.button('text').click();
    await ui.shows('Value', `{ "id": 9007199254740993, "name": "${MARKUP}" }`);
    expect(await ui.button('Edit').isDisabled()).toBe(true);
    expect(await ui.button('Add a key').isDisabled()).toBe(true);
    await ui.page.getByLabel('Allow changes').check();
    await edit('text', 'Edit', 'mine');
    await redis.set('text', 'theirs', 'KEEPTTL');
    await ui.button('Save').click();
    await dialog.getByText('has changed since it was read').waitFor();
    await ui.expectAccessible();
    expect(await redis.get('text')).toBe('theirs');
    await ui.button('Discard my text and load it again').click();
    await expect.poll(() => dialog.getByRole('textbox').inputValue(), SLOW).toBe('theirs');
    await dialog.getByRole('textbox').fill('meidän');
    await save();
    await ui.shows('Value', 'meidän');
    for (const [key = '', opener = '', text = ''] of [
      ['hash', 'Edit: city', 'Turku'],
      ['json', 'Edit', '{\n  "price": 2.0\n}'],
      ['list', 'Edit: 1', 'c'],
      ['zset', 'Edit: m', '2.5'],
    ]) {
      await edit(key, opener, text);
      await save();
    }
    const values = [
      redis.hget('hash', 'city'),
      redis.call('JSON.GET', 'json'),
      redis.lindex('list', 1),
      redis.zscore('zset', 'm'),
    ];
    expect(await Promise.all(values)).toEqual(['Turku', '{"price":2.0}', 'c', '2.5']);
    const lives = await Promise.all([
      redis.ttl('text'),
      redis.ttl('json'),
      redis.call('HTTL', 'hash', 'FIELDS', 1, 'city'),
    ]);
    expect(Math.min(...lives.map(Number))).toBeGreaterThan(0);
    await ui.button('binary').click();
    await ui.button('Edit').click();
    await dialog.getByText('bytes that a text editor would alter').waitFor();
    await ui.button('Close').click();
    await ui.act('Expiry', { Seconds: '7200' });
    await ui.shows('Keys', /binarystring\d+ B2 h/);
    await ui.act('Delete', { 'to confirm': 'delete' });
    expect(await redis.exists('binary')).toBe(0);
  });

  test('adds keys and fields, but overwrites none', async () => {
    const dialog = ui.page.getByRole('dialog');
    for (const [opener, fields] of Object.entries({ 'Add a key': { Key: 'text' }, 'Add field': { Field: 'city' } })) {
      await ui.button('hash').click();
      await ui.submit(opener, fields);
      await dialog.getByText('exists already').waitFor();
      await ui.button('Cancel').click();
    }
    await ui.act('Add field', { Field: 'sää', Value: 'two\nlines' });
    expect(await redis.hgetall('hash')).toEqual({ city: 'Turku', sää: 'two\nlines' });
    expect(await redis.get('text')).toBe('meidän');
    await ui.act('Add a key', { Key: 'työt', Type: { choice: 'stream' }, Field: 'do', Value: MARKUP });
    await ui.shows('Value', /IDTime \(\S+\)do\d+-0\d{4}-[\d :.-]+<img/);
  });

  test("shows a stream's groups and the search indexes", async () => {
    await redis.xgroup('CREATE', 'työt', MARKUP, 0);
    await redis.xreadgroup('GROUP', MARKUP, 'worker', 'STREAMS', 'työt', '>');
    await ui.run('FT.CREATE cities PREFIX 1 hash SCHEMA city AS town TAG SORTABLE');
    await ui.button('cities').click();
    await ui.shows('Index definition', /PrefixeshashDocuments1.*towncityTAGSEPARATOR , SORTABLE/);
    await ui.button(MARKUP).click();
    await ui.shows('Value', /Last delivered<img.*>110\d+-0.*Idle forworker1/);
    await ui.expectAccessible();
  });

  test('shows a stream from its newest entry, and a leaderboard from its top', async () => {
    const start_ms = Date.UTC(2026, 2, 15, 12);
    for (let at = 0; at < 120; at++) {
      await redis.xadd('orders', `${start_ms + at}-0`, 'item', `item ${at}`, ...(at % 2 ? ['note', 'gift'] : []));
    }
    await redis.zadd('scores', ...Array.from({ length: 120 }, (_, at) => [10 * at - 50, `player ${at}`]).flat());
    await ui.button('Find').click();
    await ui.button('orders').click();
    await ui.shows(
      'Value',
      /IDTime \(\S+\)itemnote\d+-02026-03-1\d [\d:]+\.119item 119gift.*\.118item 118–.*100 messages so far/,
    );
    await ui.card('Value').getByRole('button', { name: 'Load more' }).click();
    await ui.shows('Value', /item 20–[^i]*item 19gift.*item 0–120 messages/);
    await ui.button('Oldest first').click();
    await ui.shows('Value', /IDTime \(\S+\)itemnote[^i]*item 0–.*item 99gift100 messages so far/);
    await ui.button('scores').click();
    await ui.shows('Value', /1player 1191140Edit2player 118.*100 members so far/);
    await ui.card('Value').getByRole('button', { name: 'Load more' }).click();
    await ui.shows('Value', /100player 20150Edit101player 19.*120 members/);
    await ui.button('Lowest first').click();
    await ui.shows('Value', /Actions120player 0-50Edit119player 1-40/);
    const { name, text } = await ui.saveCsv('Value');
    expect([name, ...text.split('\r\n', 2)]).toEqual([
      'scores.csv',
      '\ufeff"Rank","Member","Score"',
      '120,"player 0",-50',
    ]);
  });

  test('shows the results of a search as a table, and saves them so that text stays text', async () => {
    await redis.hset('product:1', { name: '=1+1', price: -5, kind: 'tool' });
    await redis.hset('product:2', { name: 'sää, "hyvä"\nC:\\', price: 7, kind: 'tool', [MARKUP]: '@home' });
    await ui.run('FT.CREATE products PREFIX 1 product: SCHEMA price NUMERIC SORTABLE kind TAG');
    await expect.poll(() => ui.run('FT.SEARCH products * SORTBY price LIMIT 0 1'), SLOW).toContain('1 of 2 results');
    await ui.run(`FT.SEARCH products * SORTBY price RETURN 3 name price "${MARKUP}"`);
    await ui.shows('Command', `Keynameprice${MARKUP}product:1=1+1-5–product:2sää`);
    await ui.expectAccessible();
    expect((await ui.saveCsv('Command')).text.split('\r\n')).toEqual([
      `\ufeff"Key","name","price","${MARKUP}"`,
      `"product:1","'=1+1",-5,`,
      `"product:2","sää, ""hyvä""\nC:\\",7,"'@home"`,
      '',
    ]);
    await ui.button('Plain reply').click();
    await ui.shows('Command', '1) 2 2) product:1');
    await ui.button('Table').click();
    expect(await ui.run('FT.AGGREGATE products * GROUPBY 1 @kind REDUCE SUM 1 @price AS total')).toContain(
      'kindtotaltool21 row',
    );
  });

  test('remembers commands over a reload, but none with a password', async () => {
    for (const command of ['ECHO first', 'ACL SETUSER passing >hunter2', 'ACL DELUSER passing', 'AUHT hunter2']) {
      await ui.run(command);
    }
    await ui.page.reload();
    const box = ui.page.getByLabel('Redis command');
    await box.fill('half typed');
    for (const [key = '', text] of [
      ['ArrowUp', 'ACL DELUSER passing'],
      ['ArrowUp', 'ECHO first'],
      ['ArrowDown', 'ACL DELUSER passing'],
      ['ArrowDown', 'half typed'],
    ]) {
      await box.press(key);
      await expect.poll(() => box.inputValue(), SLOW).toBe(text);
    }
    await ui.button('Recent commands').click();
    await ui.button('ECHO first').click();
    await expect.poll(() => box.inputValue(), SLOW).toBe('ECHO first');
    expect(await ui.page.evaluate('JSON.stringify([sessionStorage, localStorage])')).not.toContain('hunter2');
  });

  test('browses the tables of CQL', async () => {
    await ui.button('CQL').click();
    const create = "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}";
    await ui.shows('Tables', 'none that you can see');
    expect(await ui.run(create)).toContain('the console is read-only');
    await ui.page.getByLabel('Allow changes').check();
    expect(await ui.run(create)).toContain('Done');
    await ui.run(`CREATE TABLE shop.carts (id bigint PRIMARY KEY, "${MARKUP}" text)`);
    await ui.run(`INSERT INTO shop.carts (id, "${MARKUP}") VALUES (9007199254740993, '${MARKUP}')`);
    expect(await ui.run('SELECT count(*) FROM shop.carts')).toContain('without partition key');
    await ui.button('shop.carts').click();
    await ui.shows('Rows', `id bigint${MARKUP} text9007199254740993${MARKUP}`);
    await ui.button('Definition and size').click();
    await ui.shows('Definition', /Up to \d partitions.*CREATE TABLE shop.carts \(\s+id bigint PRIMARY KEY/);
    await cql.execute(`INSERT INTO shop.carts (id, "${MARKUP}") VALUES (1, ?)`, ['x'.repeat(5_000_000)]);
    await ui.page.getByLabel('Allow changes').uncheck();
    expect(await ui.run('SELECT * FROM shop.carts')).toContain('4,934,464 more characters');
  });

  test('a table of five columns is whole at a width of 1,360', async () => {
    await cql.execute(`CREATE TABLE shop.orders (customer uuid, placed timeuuid, address text, paid_at timestamp, quantity int,
      PRIMARY KEY (customer, placed))`);
    await cql.execute(`INSERT INTO shop.orders (customer, placed, address, paid_at, quantity)
      VALUES (uuid(), now(), 'Kauppurienkatu 23 B 14, 90100 Oulu, Finland', toTimestamp(now()), -2)`);
    await ui.setLook('light', 1_360);
    await ui.page.reload();
    await ui.button('shop.orders').click();
    await ui.shows('Rows', /quantity int.*Finland/);
    const hidden = `(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth)(document.querySelector('.rows .scroll'))`;
    await expect.poll(() => ui.page.evaluate(hidden), SLOW).toBe(0);
    expect(await ui.saveCsv('Rows')).toEqual({
      name: 'shop.orders.csv',
      text: expect.stringMatching(/Finland","\d[^"]+Z",-2\r\n$/),
    });
    await ui.setLook('light', 1_280);
  });

  test.skipIf(!nodesFindPostgres)(
    'browses the tables of SQL, and no statement slips out of read-only mode',
    async () => {
      await ui.button('SQL').click();
      await ui.page.getByLabel('SQL command').waitFor();
      const create = `CREATE TABLE "${MARKUP}" AS SELECT generate_series(1, 150) AS id`;
      expect(await ui.run(create)).toContain('the console is read-only');
      expect(await ui.run(`COMMIT; ${create}`)).toContain('multiple commands');
      await ui.page.getByLabel('Allow changes').check();
      expect(await ui.run(create)).toContain('SELECT 150');
      await ui.button(`public.${MARKUP}`).click();
      await ui.button('id integer').click();
      await ui.shows('Rows', /id integer1234567891011.*Only the rows that are loaded are sorted/);
      await ui.button('Load more').click();
      await ui.shows('Rows', /150 rowsSave as CSV$/);
      await ui.button('id integer').click();
      await ui.shows('Rows', 'id integer150149148');
      await ui.button('Definition and size').click();
      await ui.run(`ALTER TABLE "${MARKUP}" ADD PRIMARY KEY (id), ADD price numeric(8, 2) DEFAULT 1`);
      await ui.shows(
        'Definition',
        /Table \d+ KB · indexes 16 KB.*id integer NOT NULL\sprice numeric\(8,2\) DEFAULT 1.*PRIMARY KEY \(id\).*CREATE UNIQUE INDEX/s,
      );
      await ui.run(
        "SELECT 9007199254740993 AS count, gen_random_uuid() AS id, NULL AS none, 'NULL' AS text, repeat('long ', 40)",
      );
      const cells = await ui.page.evaluate(`[...document.querySelectorAll('td')].slice(0, 4).map((cell) => {
        const shown = cell.firstElementChild ?? cell;
        const range = new Range();
        range.selectNodeContents(shown);
        const { textAlign, fontStyle } = getComputedStyle(shown);
        return [range.getClientRects().length, 'line', textAlign, fontStyle].join(' ');
      })`);
      expect(cells).toEqual(['1 line right normal', '1 line left normal', '1 line left italic', '1 line left normal']);
      await ui.page.getByLabel('Allow changes').uncheck();
      expect(await ui.run("SELECT repeat('x', 5000000)")).toContain('4,934,464 more characters');
      await ui.page.getByLabel('Allow changes').check();
      await ui.run('CREATE SEQUENCE calls');
      expect(await ui.run('CREATE SEQUENCE IF NOT EXISTS calls')).toContain('already exists, skipping');
      expect(await ui.run('SELECT 1, pg_try_advisory_lock(1)')).toContain('ended with its connection');
      expect(await ui.run("SELECT nextval('calls') FROM generate_series(1, 1234)")).toContain('The first 1,000 rows');
      expect(await ui.run('SELECT last_value FROM calls')).toContain('1234');
    },
  );

  test('names hot keys, slow requests, long transactions and clients', async () => {
    const sql = nodesFindPostgres
      ? new pg.Client({
          connectionString: `postgresql://postgres:postgres@127.0.0.1:${ports.postgres}/`,
          connectionTimeoutMillis: SLOW.timeout,
          query_timeout: SLOW.timeout,
        })
      : null;
    await sql?.connect();
    await sql?.query({ name: 'nap', text: 'SELECT pg_sleep($1)', values: [0] });
    await sql?.query({ name: 'nap', text: 'SELECT pg_sleep($1)', values: [0.6] });
    await sql?.query(`BEGIN; SELECT 'left open'`);
    const read = () => [redis.exists(MARKUP), cql.execute('SELECT id FROM shop.carts WHERE id = 7')];
    await redis.config('SET', 'slowlog-log-slower-than', 1_000);
    // The keys are in three tablets, of which node-1 does not lead all.
    for (const key of ['a', 'a', 'b', 'c']) await redis.eval('for i = 1, 5000000 do end', 1, key);
    await redis.config('SET', 'slowlog-log-slower-than', 10_000);
    await ui.page.evaluate('location.hash = "#/diagnostics"');
    await ui.shows('Hot keys', 'Taking the first samples');
    if (sql !== null) await ui.shows('Slow requests', 'SELECT pg_sleep($1)');
    await ui.shows('Slow requests', /"for i = 1, 5000000 do end" 1 a[\d.]+ m?s2\d\d:/);
    await ui.shows('Slow requests', /127\.0\.0\.1:\d+ via node-1/);
    const load = setInterval(() => void Promise.allSettled(Array.from({ length: 20 }, read).flat()), 100);
    try {
      await ui.shows('Hot keys', MARKUP);
      await ui.shows('Hot keys', 'shop.carts (7)CQL');
      await ui.shows('Hot tablets', /node-\d.*\/s/);
      await ui.shows('Clients', /127\.0\.0\.1Redisioredis/);
      await ui.shows('Redis databases', /0.*nonenoeviction[\d,]+0/);
      if (sql !== null) await ui.shows('Long SQL transactions', /idle in transaction.*left open/);
      clearInterval(load);
      await ui.expectAccessible();
      if (sql !== null) await endsOnlyTheListedTransaction(sql);
    } finally {
      clearInterval(load);
      await inTime('closing the client', Promise.resolve(sql?.end()));
    }
  });

  async function endsOnlyTheListedTransaction(sql: pg.Client): Promise<void> {
    const opener = `End: pid ${(await sql.query('SELECT pg_backend_pid() AS pid')).rows[0].pid}`;
    await ui.button(opener).click();
    await sql.query("COMMIT; BEGIN; SELECT 'the next one'");
    await ui.page.getByLabel('to confirm').fill('end');
    await ui.button('End').click();
    await ui.page.getByText('Nothing was done').waitFor();
    await ui.button('Close').click();
    await ui.shows('Long SQL transactions', 'the next one');
    const ended = new Promise((resolve) => sql.on('error', resolve));
    await ui.act(opener, { 'to confirm': 'end' });
    expect(await inTime('ending the transaction', ended)).toMatchObject({ code: '57P01' });
  }

  test('ranks commands and statements by their total time', async () => {
    await ui.goTo('Statements');
    await ui.shows('Ranked by total time', /EVAL[\d.,]+ m?s4[\d.,]+ m?s/);
    await ui.button('Command').click();
    const names = await ui.card('Ranked by total time').locator('td.code').allTextContents();
    expect(names.indexOf('EVAL')).toBeLessThan(names.indexOf('EXISTS'));
    await ui.button('CQL').click();
    await ui.shows('Ranked by total time', 'SELECT id FROM shop.carts WHERE id = ?');
    if (!nodesFindPostgres) return;
    await ui.button('SQL').click();
    await ui.shows('Ranked by total time', 'SELECT pg_sleep($1)');
  });

  test('has a page for each node, and addresses with which clients connect', async () => {
    await ui.goTo('Overview');
    await ui.shows('Health', /Last backup\d.*Redis and CQL data\d/);
    if (nodesFindPostgres) await ui.shows('Health', /SQL data[\d.]+ MB/);
    await ui.card('Nodes').getByRole('link', { name: 'node-2' }).click();
    await ui.shows('node-2', /Address127\.0\.0\.2.*Resident memory\d+ MBMemory in use\d+ MBMemory budget\d/);
    await ui.shows('Replicas', /of 6 tablets.*Follower/);
    await ui.shows('Resident memory', /This node \d+ MB/);
    await ui.shows('Data in the store', /This node [\d.]+ K?M?B/);
    await ui.shows('Events', 'node-2 started');
    expect(await ui.card('Events').textContent()).not.toContain('node-1 started');
    await ui.goTo('History');
    await ui.shows('CPU', /Busiest node .* \(node-\d\)/);
    await ui.shows('Connections', /Redis [1-9].*CQL [1-9]/);
    await ui.shows('Tablet lag', /Slowest replica [\d,]+ \(led by node-\d\)/);
    if (nodesFindPostgres) await ui.shows('SQL lag', /Slowest standby [\d.]+ \w+ \(led by node-\d\)/);
    await ui.shows('Data in the store', /Largest node [1-9][\d.]* \w+ \(node-\d\)/);
    await ui.shows('File merges', /All nodes \d/);
    await ui.shows('Cold reads', /All nodes \d/);
    await ui.button('Table of Read cache').click();
    await ui.shows('Read cache', /HitsMisses.*\/s[\d.,]*[1-9][\d.,]*\/s\d\d:/);
    await showsWhatOlderNodesLack();
    await ui.goTo('Connect');
    await ui.shows('CQL', `cqlsh -u folkmoot 127.0.0.1 ${ports.cql}`);
    const shown = async (card: string, at: number) => (await ui.card(card).locator('pre').nth(at).textContent()) ?? '';
    const client = new Redis((await shown('Redis', 2)).replace('PASSWORD', 'folkmoot'));
    expect(await client.acl('WHOAMI').finally(() => client.disconnect())).toBe('folkmoot');
    if (!nodesFindPostgres) return;
    const sql = new pg.Client((await shown('SQL', 1)).replace('@', ':folkmoot@'));
    await sql.connect();
    expect((await sql.query('SELECT current_user').finally(() => sql.end())).rows).toEqual([
      { current_user: 'folkmoot' },
    ]);
  });

  async function showsWhatOlderNodesLack(): Promise<void> {
    await ui.page.route('**/api/console/history*', async (route) => {
      const history = await (await route.fetch()).json();
      history.points.at(-1).workings.untold = ['node-3'];
      if (history.points.length > 1) history.points[0].workings = undefined;
      await route.fulfill({ json: history });
    });
    await ui.button('1 h').click();
    await ui.page.getByText('Some points of those charts lack node-3').waitFor();
    await ui.page.unrouteAll({ behavior: 'wait' });
  }

  test('drains a node and adds a user, and shows the commands that do the same', async () => {
    await ui.goTo('Overview');
    if (nodesFindPostgres) await ui.shows('PostgreSQL', /standby.*standby/);
    await ui.goTo('Manage');
    await ui.button('Add a node').click();
    expect((await ui.page.getByRole('dialog').textContent())?.includes('--postgres=on')).toBe(nodesFindPostgres);
    await ui.button('Close').click();
    expect(await ui.act('Drain: node-2')).toBe('folkmoot drain node-2');
    expect(await ui.act('Undo drain: node-2')).toBe('folkmoot drain node-2 --undo');
    expect(await ui.act('Add a user', { Name: MARKUP, 'New password': 'salasäna' })).toBe(
      `folkmoot user add '${MARKUP}'`,
    );
    await ui.button(`Remove: ${MARKUP}`).waitFor();
    await ui.expectAccessible();
  });

  test('backs up, changes settings and roles, and switches the primary', async () => {
    const backup = async () => /in the backup (\S+)/.exec((await ui.card('Backup').textContent()) ?? '')?.[1];
    const before = await backup();
    expect(await ui.act('Back up')).toBe('folkmoot backup --now');
    expect(await ui.act('Change: maxmemory', { Value: '2gb', 'to confirm': 'maxmemory' })).toBe(
      'redis-cli CONFIG SET maxmemory 2gb',
    );
    expect(await ui.act('Change: write_order', { Value: 'arrival' })).toMatch(/^cqlsh -e 'UPDATE/);
    await ui.shows('Settings of Redis and CQL', /maxmemory2(\.0+)? GB.*write_orderarrival/);
    await ui.act('Add a user', { Name: 'anna', 'New password': 'first' });
    expect(await ui.act('Password: anna', { 'New password': 'second' })).toBe('folkmoot user passwd anna');
    expect(await ui.act('Roles: anna')).toMatch(/^folkmoot user grant .* anna$/);
    await ui.shows('Users', 'anna User, member of');
    await ui.act('Remove: anna', { 'to confirm': 'anna' });
    await ui.card('Users').getByText('anna').waitFor({ state: 'detached' });
    expect(await ui.act('Change factor', { Replicas: '4' })).toBe('folkmoot replication-factor 4');
    await ui.shows('Replication', '4 replicas');
    await ui.act('Change factor', { Replicas: '3' });
    await expect.poll(backup, SLOW).not.toBe(before);
    if (!nodesFindPostgres) return;
    expect(await ui.act('Change a setting', { Setting: 'work_mem', Value: '9MB' })).toBe(
      'folkmoot pg set work_mem 9MB',
    );
    await ui.shows('PostgreSQL', 'work_mem9MB');
    const [, former] =
      /The primary is node-(\d)/.exec((await ui.card('PostgreSQL').textContent()) ?? '') ?? expect.unreachable();
    expect(await ui.act('Switch over')).toBe('folkmoot pg switchover');
    await ui.shows('PostgreSQL', new RegExp(`The primary is node-[^${former}]`));
    expect(await ui.act('Readers', { Readers: '0' })).toBe('folkmoot pg readers 0');
  });

  test("every page passes axe in the dark and at a phone's width", async () => {
    const cards = {
      Overview: 'Nodes',
      Nodes: 'Replicas',
      History: 'Events',
      Diagnostics: 'Clients',
      Statements: 'Ranked by total time',
      Data: 'Keys',
      Connect: 'Redis',
      Manage: 'Users',
      'Try a failure': 'Processes',
    };
    // The nodes of `up` have no zones.
    await ui.page.route('**/api/console/live*', async (route) => {
      const live = await (await route.fetch()).json();
      for (const node of live.status.nodes) node.zone = node.name === 'node-2' ? 'eu-west-1b' : 'eu-west-1a';
      Object.assign(live.status, { preferredZone: 'eu-west-1b', preferredZones: ['eu-west-1b', 'eu-west-1a'] });
      await route.fulfill({ json: live });
    });
    await ui.goTo('Overview');
    await ui.shows('Tablets', /eu-west-1anode-\dnode-\deu-west-1bnode-2/);
    await ui.shows('Nodes', /Leaders prefer the zone eu-west-1b, then eu-west-1a/);
    await ui.setLook('dark', 360);
    expect(await ui.page.getByRole('navigation').getByRole('link').count()).toBe(0);
    for (const [page, card] of Object.entries(cards)) {
      await ui.goTo(page);
      await ui.card(card).waitFor();
      await ui.expectAccessible();
    }
    await ui.page.unrouteAll({ behavior: 'wait' });
    await ui.setLook('light', 1_280);
  });

  test('moves a leader, splits and merges tablets, which the map shows', async () => {
    await ui.goTo('Overview');
    await ui.page.getByRole('slider').press('Home');
    expect(await ui.act('Move leader')).toContain('/transfer');
    expect(await ui.act('Merge with next')).toMatch(/^folkmoot tablets merge \d+$/);
    await ui.shows('Health', 'Tablets with a leader5 of 5');
    expect(await ui.act('Split')).toMatch(/^folkmoot tablets split \d+$/);
    await ui.shows('Tablets', /Slots 0 to 2,7\d\d /);
    await ui.shows('Health', 'Tablets with a leader6 of 6');
  });

  test('pauses a node and cuts it off, which the map shows', async () => {
    await ui.goTo('Try a failure');
    for (const [fault, cure] of Object.entries({ Pause: 'Resume', 'Cut off': 'Reconnect' })) {
      await ui.button(`${fault}: node-2`).click();
      await ui.shows('Tablets', 'On a node that is down');
      await ui.button(`${cure}: node-2`).click();
      await ui.card('Tablets').getByText('On a node that is down').waitFor({ state: 'detached' });
    }
  });

  test('a leader is killed while the page is open: others take over, and no acknowledged write is lost', async () => {
    await ui.goTo('Try a failure');
    await ui.button('Start a load').click();
    await expect.poll(() => ui.figure('Acknowledged'), SLOW).toBeGreaterThan(0);
    await ui.shows('Processes', /node-3 RunningLeads [1-9]/);
    await ui.button('Kill: node-3').click();
    await ui.shows('Processes', 'node-3 EndedLeads 0 tablets');
    const before = await ui.figure('Acknowledged');
    await expect.poll(() => ui.figure('Acknowledged'), SLOW).toBeGreaterThan(before + 20);
    await ui.button('Stop the load').click();
    await ui.shows('Does it lose a write?', /Start a load.*Acknowledged([\d,]+)Read back\1Lost0/);
    await ui.expectAccessible();
    await ui.goTo('Overview');
    await ui.shows('Health', /Nodes up2 of 3Tablets with a leader6 of 6.*node-3 is dead/);
    await ui.page.getByText('No answer from node-3').waitFor();
  });

  test('the history has that failure, and says whose part is missing', async () => {
    await ui.goTo('History');
    await ui.shows('Events', 'node-3 stopped answering');
    await ui.shows('Events', 'Splits made 1 new tablet');
    await ui.shows('Events', /got a new leader/);
    await ui.page.getByText('No answer from node-3').waitFor();
    await ui.expectAccessible();
    await ui.button('Table of Requests').click();
    await ui.shows('Requests', /:\d\d[\d.,]*[1-9][\d.,]*\/s/);
    await ui.goTo('Nodes');
    await ui.page.getByRole('combobox').selectOption('node-3');
    await ui.shows('node-3', 'Down');
    await ui.shows('Events', 'node-3 stopped answering');
  });

  test('says when its connection breaks, and goes on when that returns', async () => {
    await ui.goTo('Overview');
    isLinkBroken = true;
    for (const socket of linked) socket.destroy();
    const alert = ui.page.getByRole('alert').filter({ hasText: 'node-1 does not answer' });
    expect(await alert.getByRole('link').first().getAttribute('href')).toBe(`http://127.0.0.2:${ports.admin}/#/`);
    isLinkBroken = false;
    await alert.waitFor({ state: 'detached' });
  });

  test('adds a node, and removes the dead one only when its name is typed', async () => {
    await ui.goTo('Try a failure');
    await ui.button('Add a node').click();
    await ui.shows('Processes', 'node-4 Running');
    await ui.goTo('Manage');
    await ui.button('Remove: node-3').click();
    expect(await ui.button('Remove').isDisabled()).toBe(true);
    await ui.button('Cancel').click();
    expect(await ui.act('Remove: node-3', { 'to confirm': 'node-3' })).toBe('folkmoot remove node-3');
    await ui.card('Nodes').getByText('node-3').waitFor({ state: 'detached' });
  });

  test('a user without rights sees the cluster, but no data, and changes nothing', async () => {
    await ui.button('Log out folkmoot').click();
    expect(await ui.page.evaluate('sessionStorage.length')).toBe(0);
    await ui.logIn(MARKUP, 'salasäna');
    await ui.goTo('Diagnostics');
    await ui.shows('Hot keys', 'superusers only');
    await ui.goTo('Statements');
    await ui.shows('Ranked by total time', 'superusers only');
    await ui.goTo('Manage');
    expect(await ui.button('Drain: node-2').isDisabled()).toBe(true);
    await ui.shows('Settings of Redis and CQL', 'users who may run CONFIG GET');
    await ui.goTo('Data');
    await ui.shows('Keys', 'NOPERM');
    await ui.shows('Search indexes', 'users who may run FT._LIST');
    await ui.page.getByLabel('Allow changes').check();
    await ui.submit('Add a key', { Key: 'mine' });
    await ui.page.getByRole('dialog').getByText('NOPERM').waitFor();
    await ui.button('Cancel').click();
    await ui.button('CQL').click();
    await ui.page.getByLabel('CQL command').waitFor();
    await ui.shows('Tables', 'There is none that you can see');
    expect(await ui.run('SELECT * FROM shop.carts')).toContain('has no SELECT permission');
    if (!nodesFindPostgres) return;
    await ui.button('SQL').click();
    await ui.page.getByLabel('SQL command').waitFor();
    expect(await ui.run(`SELECT * FROM "${MARKUP}"`)).toContain('permission denied');
  });
});
