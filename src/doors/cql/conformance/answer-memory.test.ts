/** Answers that are larger than the memory that one may take, or that all may take together. The limits are lowered to match. */
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { TABLE_SPACE_FIRST } from '../../../cluster/routing/key-spaces.ts';
import { LeaderTransaction } from '../../../tablet/tablet-transaction.ts';
import { answerShare, LastingGathering } from '../../common/gathering.ts';
import { answerLimit, rowLimit } from '../answer-limit.ts';
import { RowOperation } from '../routing/row-operation.ts';
import { spaceOfKey } from '../rows/layout.ts';
import { PAGE_BYTES_MAX } from '../rows/read.ts';
import { ElementList } from '../rows/row-view.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import { type Page, rowsOf, type WireClient } from './wire-client.test-support.ts';

/** Of a read. */
const PIECE_BYTES = 128 * 1_024;
const [PARTITIONS, ROWS] = [40, 30];
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);
const ALL = `k IN (${upTo(PARTITIONS)})`;
const REFUSAL = /^error 2200 .*needs more than .* Fetch it in pages, add a LIMIT/;
const usual = { answer: answerLimit.bytes_max, row: rowLimit.bytes_max, share: answerShare.limit_bytes };

describe.each([1, 3])('on %i nodes', (nodes) => {
  let door: TestDoor;
  let client: WireClient;
  let peak_bytes = 0;

  /** Without the long value. */
  const keysOf = (lines: readonly string[]): string[] =>
    rowsOf(lines).map((line) => line.slice(0, 40).split(' | ', 3).join());

  async function pagesOf(text: string, size: number, by = client): Promise<string[][]> {
    const pages: string[][] = [];
    let state: Buffer | null = null;
    do {
      const page: Page = await by.page(text, size, state);
      pages.push(keysOf(page.lines));
      state = page.pagingState;
    } while (state !== null);
    return pages;
  }

  beforeAll(async () => {
    door = await startDoor(6, undefined, nodes);
    client = await door.connect();
    await client.run(
      "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
      'USE ks',
      'CREATE TABLE t (k int, a int, b int, s int STATIC, v text, PRIMARY KEY (k, a, b))',
      'CREATE TABLE wide (k int PRIMARY KEY, n int, m map<int, int>)',
      `INSERT INTO wide (k, n, m) VALUES (1, 1, {${upTo(2_000).map((i) => `${i}: ${i}`)}})`,
      `UPDATE t SET s = 1 WHERE k = ${PARTITIONS - 1}`,
    );
    // 24 pieces. Partitions differ in how their rows are spread, and some share each value of `a`.
    for (const k of upTo(PARTITIONS - 1)) {
      const as = upTo(ROWS / 2).map((i) => i * (1 + (k % 7)));
      await client.run(`UPDATE t SET v = '${'x'.repeat(2_500)}' WHERE k = ${k} AND a IN (${as}) AND b IN (0, 1)`);
    }
    vi.spyOn(PAGE_BYTES_MAX, 'value', 'get').mockReturnValue(PIECE_BYTES);
    const { add } = LastingGathering.prototype;
    vi.spyOn(LastingGathering.prototype, 'add').mockImplementation(function (this: LastingGathering, bytes) {
      add.call(this, bytes);
      peak_bytes = Math.max(peak_bytes, answerShare.used_bytes);
    });
  }, 120_000);

  afterEach(async () => {
    [answerLimit.bytes_max, rowLimit.bytes_max, answerShare.limit_bytes] = [usual.answer, usual.row, usual.share];
    peak_bytes = 0;
    await expect.poll(() => answerShare.used_bytes).toBe(0);
  });

  afterAll(() => {
    vi.restoreAllMocks();
    return door.stop();
  });

  it.each([
    ['SELECT * FROM t', 0],
    ['SELECT JSON * FROM t LIMIT 1000', 0],
    ['SELECT k, a, max(v) FROM t GROUP BY k, a', 0],
    [`SELECT * FROM t WHERE ${ALL} ORDER BY a DESC`, 0],
    [`SELECT k, a, max(v) FROM t WHERE ${ALL} GROUP BY k, a ORDER BY a DESC`, 100],
  ])('%s with pages of %i is refused, and the connection goes on', async (text, size) => {
    answerLimit.bytes_max = 8 * PIECE_BYTES;
    const lines = size === 0 ? await client.query(text) : (await client.page(text, size, null)).lines;
    expect(lines[0]).toMatch(REFUSAL);
    expect(rowsOf(await client.query('SELECT count(v) FROM t'))).toEqual([`= ${(PARTITIONS - 1) * ROWS}`]);
  });

  it.each([
    'ORDER BY a',
    'ORDER BY a DESC, b DESC',
    'AND a > 3 ORDER BY a DESC LIMIT 700',
    'ORDER BY a PER PARTITION LIMIT 17',
  ])(
    'ordered partitions come in pages that fit: %s',
    async (clauses) => {
      const expected = keysOf(await client.query(`SELECT k, a, b, s FROM t WHERE ${ALL} ${clauses}`));
      answerLimit.bytes_max = 8 * PIECE_BYTES;
      for (const selection of ['k, a, b, v', 'k, a, b + 0, v']) {
        const pages = await pagesOf(`SELECT ${selection} FROM t WHERE ${ALL} ${clauses}`, 100);
        expect(pages.length).toBeGreaterThan(2);
        expect(pages.flat()).toEqual(expected);
      }
    },
    60_000,
  );

  it('ordered partitions that fit are one page, and the first rows of many need little memory', async () => {
    expect((await pagesOf(`SELECT k, a, b, v FROM t WHERE ${ALL} ORDER BY a`, 100)).length).toBe(1);
    answerLimit.bytes_max = 4 * PIECE_BYTES;
    expect(rowsOf(await client.query(`SELECT * FROM t WHERE ${ALL} ORDER BY a DESC LIMIT 30`))).toHaveLength(30);
  });

  it('ordered partitions are not paged while a node of 0.6 might be asked for the next page', async () => {
    answerLimit.bytes_max = 8 * PIECE_BYTES;
    const view = door.router.view();
    const old = vi
      .spyOn(door.router, 'view')
      .mockReturnValue({ ...view, upgrade: { from: ClusterVersion.v0_6 } } as typeof view);
    const { lines } = await client.page(`SELECT * FROM t WHERE ${ALL} ORDER BY a`, 100, null);
    old.mockRestore();
    expect(lines[0]).toMatch(REFUSAL);
  });

  it('a state of ordered partitions is refused when it is damaged or of other partitions', async () => {
    answerLimit.bytes_max = 8 * PIECE_BYTES;
    const text = `SELECT * FROM t WHERE ${ALL} ORDER BY a`;
    const state = (await client.page(text, 100, null)).pagingState as Buffer;
    for (const [other, bytes] of [
      [text, state.subarray(0, -1)],
      [text, state.subarray(0, 2)],
      ['SELECT * FROM t WHERE k IN (7, 8) ORDER BY a', state],
    ] as const)
      expect((await client.page(other, 100, bytes)).lines[0]).toMatch(/Invalid value for the paging state/);
  });

  it('a page of groups ends by its bytes', async () => {
    const expected = keysOf(await client.query('SELECT k, a, count(*) FROM t GROUP BY k, a'));
    answerLimit.bytes_max = 8 * PIECE_BYTES;
    const pages = await pagesOf('SELECT k, a, count(*), max(v) FROM t GROUP BY k, a', 5_000);
    expect(pages.length).toBeGreaterThan(2);
    expect(pages.flat()).toEqual(expected);
  });

  it('many long answers at once keep to their share, and each is whole', async () => {
    const texts = ['SELECT k, a, b, v FROM t LIMIT 300', `SELECT k, a, b, v FROM t WHERE ${ALL} ORDER BY a LIMIT 300`];
    const expected = await Promise.all(texts.map(async (text) => keysOf(await client.query(text))));
    [answerLimit.bytes_max, answerShare.limit_bytes, peak_bytes] = [16 * PIECE_BYTES, 8 * PIECE_BYTES, 0];
    const clients = await Promise.all(upTo(4).map(() => door.connect()));
    for (const each of clients) await each.run('USE ks');
    const asked = upTo(32).map((i) => pagesOf(texts[i % 2] as string, 5_000, clients[i >> 3]));
    for (const [i, pages] of (await Promise.all(asked)).entries()) expect(pages).toEqual([expected[i % 2]]);
    expect(peak_bytes).toBeLessThan(24 * PIECE_BYTES);
  }, 120_000);

  it('the answers of clients that leave give their memory back', async () => {
    answerShare.limit_bytes = 8 * PIECE_BYTES;
    const other = await door.connect();
    for (const _ of upTo(20)) other.query('SELECT * FROM ks.t').catch(() => undefined);
    await expect.poll(() => peak_bytes).toBeGreaterThan(0);
    other.close();
    expect(rowsOf(await client.query('SELECT k FROM t'))).toHaveLength((PARTITIONS - 1) * ROWS + 1);
    expect(keysOf(await client.query('SELECT k, a, b, v FROM t LIMIT 500'))).toHaveLength(500);
  }, 60_000);

  it('a row whose collection does not fit is refused, and its other columns and elements can be read', async () => {
    rowLimit.bytes_max = 100_000;
    for (const text of [
      'SELECT * FROM wide WHERE k = 1',
      'SELECT m FROM wide',
      'UPDATE wide SET n = 2 WHERE k = 1 IF m != {}',
    ])
      expect((await client.query(text))[0]).toMatch(/^error 2200 .*collections of a row need more/);
    expect(rowsOf(await client.query('SELECT n, m[7] FROM wide WHERE k = 1'))).toEqual(['= 1 | 7']);
  });
});

describe('a collection that does not fit, with indexes and views', { timeout: 120_000 }, () => {
  const ELEMENTS = 1_000;
  /** About 350 elements. */
  const LIMIT_BYTES = 100_000;
  const PATIENCE = { timeout: 100_000 };
  const HUGE = 'WHERE k = 1 AND c = 1';
  const TOO_MUCH = /^error 2200 .*copy into a view.*the row was not changed. First delete the collection/;
  let door: TestDoor;
  let client: WireClient;
  let held_max = 0;
  let written_max = 0;

  const rows = async (text: string): Promise<string[]> => rowsOf(await client.query(text)).toSorted();
  const storedKeys = (): number =>
    door.rig
      .entries()
      .keys()
      .filter((key) => spaceOfKey(key) >= TABLE_SPACE_FIRST)
      .toArray().length;

  async function derive(): Promise<void> {
    const view = 'AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL';
    await client.run(
      'CREATE INDEX ON t (m)',
      'CREATE INDEX ON t (KEYS(m))',
      `CREATE MATERIALIZED VIEW by_c ${view} PRIMARY KEY (c, k)`,
      `CREATE MATERIALIZED VIEW by_n ${view} AND n IS NOT NULL PRIMARY KEY (n, k, c)`,
    );
    for (const [table, count] of [
      ['"IndexInfo"', 2],
      ['built_views', 2],
    ] as const)
      await expect.poll(() => rows(`SELECT * FROM system.${table}`), PATIENCE).toHaveLength(count);
  }

  /** In ten writes, each of which has every tenth element. */
  async function fill(using = (_write: number): string => ''): Promise<void> {
    for (const write of upTo(10)) {
      const elements = upTo(ELEMENTS / 10).map((i) => `${10 * i + write}: ${-10 * i - write}`);
      await client.run(`UPDATE t ${using(write)} SET m = m + {${elements}} ${HUGE}`);
    }
    [held_max, written_max] = [0, 0];
  }

  /** `left`: `c | n` of each row. Waits until nothing is stored but these, the elements, and their entries. */
  async function expectAgreement(left: readonly string[], elements: number): Promise<void> {
    const keyed = left.filter((row) => !row.endsWith('null')).length;
    const keys = 2 * left.length + keyed + (keyed > 0 ? 5 : 4) * elements;
    await expect.poll(storedKeys, PATIENCE).toBe(keys);
    expect(held_max).toBeLessThan(ELEMENTS / 2);
    rowLimit.bytes_max = usual.row;
    expect(await rows('SELECT c, n FROM t')).toEqual(left.map((row) => `= ${row}`));
    const columns = 'SELECT k, c, n, m FROM';
    expect(await rows(`${columns} by_c`)).toEqual(await rows(`${columns} t`));
    expect(await rows(`${columns} by_n`)).toEqual(await rows(`${columns} t WHERE n > 0 ALLOW FILTERING`));
    for (const key of [0, 7, ELEMENTS - 1]) {
      const expected = await rows(`SELECT c FROM t WHERE m[${key}] = ${-key} ALLOW FILTERING`);
      expect(await rows(`SELECT c FROM t WHERE m CONTAINS ${-key}`)).toEqual(expected);
      expect(await rows(`SELECT c FROM t WHERE m CONTAINS KEY ${key}`)).toEqual(expected);
    }
  }

  beforeEach(async () => {
    door = await startDoor(4, undefined, 2);
    client = await door.connect();
    await client.run(
      "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
      'USE ks',
      'CREATE TABLE t (k int, c int, n int, m map<int, int>, PRIMARY KEY (k, c))',
      `UPDATE t SET n = 2 ${HUGE}`,
    );
    rowLimit.bytes_max = LIMIT_BYTES;
    const { add } = ElementList.prototype;
    vi.spyOn(ElementList.prototype, 'add').mockImplementation(function (this: ElementList, ...element) {
      add.apply(this, element);
      held_max = Math.max(held_max, this.count);
    });
    const spies = [vi.spyOn(LeaderTransaction.prototype, 'put'), vi.spyOn(LeaderTransaction.prototype, 'delete')];
    const { execute } = RowOperation.prototype;
    vi.spyOn(RowOperation.prototype, 'execute').mockImplementation(function (this: RowOperation, transaction) {
      for (const spy of spies) spy.mockClear();
      execute.call(this, transaction);
      if (this.command.kind === 'views') return;
      written_max = Math.max(written_max, ...spies.map(({ mock }) => mock.calls.length));
    });
  }, 120_000);

  afterEach(() => {
    rowLimit.bytes_max = usual.row;
    vi.restoreAllMocks();
    return door.stop();
  });

  it('a scan that names other columns is answered, in either direction and beside a static collection', async () => {
    await fill();
    await client.run('ALTER TABLE t ADD s set<int> STATIC', 'UPDATE t SET n = 7 WHERE k = 1 AND c IN (0, 2)');
    await client.run(`UPDATE t SET s = s + {${upTo(ELEMENTS)}} WHERE k = 1`);
    const expected = ['= 0 | 7', '= 1 | 2', '= 2 | 7'];
    expect(await rows('SELECT c, n FROM t')).toEqual(expected);
    expect(await rows('SELECT c, n FROM t WHERE k = 1 ORDER BY c DESC')).toEqual(expected);
    const [line] = await client.query('SELECT m FROM t WHERE k = 1 ORDER BY c DESC');
    expect(line).toMatch(/^error 2200 The collections of a row need more/);
  });

  async function expectInAllScans(expected: readonly string[]): Promise<void> {
    for (const clauses of ['', 'WHERE k = 1', 'WHERE k = 1 ORDER BY c DESC', HUGE]) {
      const lines = await client.query(`SELECT c, n FROM t ${clauses}`);
      expect(lines[0]).not.toMatch(/^error/);
      expect(rowsOf(lines)).toEqual(expected);
    }
  }

  it('a read passes over the elements of a dropped column on its way to one that lives', async () => {
    await fill();
    await client.run('ALTER TABLE t ADD later set<int>', `DELETE n FROM t ${HUGE}`, 'ALTER TABLE t DROP m');
    await expectInAllScans([]);
    await client.run(`UPDATE t SET later = later + {1} ${HUGE}`);
    await expectInAllScans(['= 1 | null']);
  });

  it('a scan that names other columns is answered beside a few long elements', async () => {
    await client.run('ALTER TABLE t ADD texts map<int, text>', `DELETE n FROM t ${HUGE}`);
    for (const key of upTo(10))
      await client.run(`UPDATE t SET texts[${key}] = '${'x'.repeat(LIMIT_BYTES / 20)}' ${HUGE}`);
    await expectInAllScans(['= 1 | null']);
  });

  it('they are built in pieces', async () => {
    await fill();
    await derive();
    await expectAgreement(['1 | 2'], ELEMENTS);
  });

  it.each([
    [`DELETE FROM t ${HUGE}`, [], 0],
    ['DELETE FROM t WHERE k = 1', [], 0],
    [`DELETE m FROM t ${HUGE}`, ['1 | 2'], 0],
    [`UPDATE t SET m = {7: -7} ${HUGE}`, ['1 | 2'], 1],
    ['INSERT INTO t (k, c, n, m) VALUES (1, 1, 3, {7: -7})', ['1 | 3'], 1],
    [`DELETE n FROM t ${HUGE}`, ['1 | null'], ELEMENTS],
    [`UPDATE t SET n = 2 ${HUGE}`, ['1 | 2'], ELEMENTS],
  ])('%s writes few keys', async (text, left, elements) => {
    await derive();
    await fill();
    await client.run(text);
    expect(written_max).toBeLessThan(ELEMENTS / 10);
    await expectAgreement(left, elements);
  });

  it('a batch that deletes the row is done as a whole, in one tablet or in several', async () => {
    await derive();
    await fill();
    const updates = upTo(6).map((k) => `UPDATE t SET n = 5 WHERE k = ${k} AND c = 0;`);
    await client.run(`BEGIN BATCH ${updates.join(' ')} DELETE FROM t ${HUGE}; APPLY BATCH`);
    await expectAgreement(
      updates.map(() => '0 | 5'),
      0,
    );
  });

  it.each([`UPDATE t SET n = 3 ${HUGE}`, `DELETE FROM t USING TIMESTAMP 4 ${HUGE}`])(
    'a batch with %s is refused as a whole',
    async (text) => {
      await derive();
      await fill((write) => `USING TIMESTAMP ${write}`);
      const lines = await client.query(`BEGIN BATCH UPDATE t SET n = 5 WHERE k = 1 AND c = 0; ${text}; APPLY BATCH`);
      expect(lines[0]).toMatch(TOO_MUCH);
      await expectAgreement(['1 | 2'], ELEMENTS);
    },
  );

  it.each([`UPDATE t SET n = 3 ${HUGE}`, `DELETE FROM t USING TIMESTAMP 4 ${HUGE}`])(
    'a logged batch over several tablets that ends with %s is refused as a whole',
    async (text) => {
      await derive();
      await fill((write) => `USING TIMESTAMP ${write}`);
      const updates = upTo(6).map((k) => `UPDATE t SET n = 5 WHERE k = ${k + 3} AND c = 0;`);
      const [line] = await client.query(`BEGIN BATCH ${updates.join(' ')} ${text}; APPLY BATCH`);
      expect(await rows('SELECT n FROM t')).toEqual(['= 2']);
      expect(line).toMatch(TOO_MUCH);
      await expectAgreement(['1 | 2'], ELEMENTS);
    },
  );

  it('the trial of a later part leaves nothing behind when another part is refused', async () => {
    await derive();
    await fill();
    await client.run('CREATE TABLE other (k int PRIMARY KEY, l list<int>)');
    await client.run(`UPDATE other SET l = [${upTo(ELEMENTS).map(() => 1)}] WHERE k = 3`);
    const refused = 'UPDATE other SET l = l - [1] WHERE k = 3';
    const [line] = await client.query(`BEGIN BATCH ${refused}; DELETE FROM t ${HUGE}; APPLY BATCH`);
    expect(line).toMatch(TOO_MUCH);
    await client.run('DELETE FROM other WHERE k = 3');
    await expectAgreement(['1 | 2'], ELEMENTS);
  });

  it.each([200, 5_000])('a logged batch that deletes %i rows without elements takes nothing back', async (count) => {
    await client.run(`UPDATE t SET n = 1 WHERE k = 1 AND c IN (${upTo(count)})`);
    // With its lineage a tablet drops what is derived from it, such as the vectors of a search.
    const endLineage = vi.spyOn(LeaderTransaction.prototype, 'endLineage');
    const updates = upTo(6).map((k) => `UPDATE t SET n = 5 WHERE k = ${k + 3} AND c = 0;`);
    await client.run(`BEGIN BATCH ${updates.join(' ')} DELETE FROM t WHERE k = 1; APPLY BATCH`);
    expect(await rows('SELECT n FROM t')).toEqual(updates.map(() => '= 5'));
    expect(endLineage).not.toHaveBeenCalled();
  });

  it('the background finishes a deletion that spares every other element', async () => {
    await derive();
    await fill((write) => `USING TIMESTAMP ${write % 2 === 0 ? 1 : 3}`);
    await client.run('DELETE FROM t USING TIMESTAMP 2 WHERE k = 1');
    const stale = async (): Promise<string[]> => rows(`SELECT m[${ELEMENTS - 2}] FROM by_c ${HUGE}`);
    await expect.poll(stale, PATIENCE).toEqual(['= null']);
    expect(await rows(`SELECT m[0], m[1], m[${ELEMENTS - 1}] FROM by_c ${HUGE}`)).toEqual([
      `= null | -1 | ${1 - ELEMENTS}`,
    ]);
    await client.run(`DELETE m FROM t ${HUGE}`);
    await expectAgreement(['1 | 2'], 0);
  });

  it('its elements expire in pieces', async () => {
    await derive();
    await fill(() => 'USING TTL 1000');
    door.clock.offset_ms += 2_000_000;
    await expectAgreement(['1 | 2'], 0);
  });

  it('its row leaves a view when the column in the key expires', async () => {
    await derive();
    await client.run(`UPDATE t USING TTL 1000 SET n = 2 ${HUGE}`);
    await fill();
    door.clock.offset_ms += 2_000_000;
    await expectAgreement(['1 | null'], ELEMENTS);
  });

  it('no range is sent to a view while a node of 0.6 might get it', async () => {
    await derive();
    await fill();
    door.rig.upgrade = { from: ClusterVersion.v0_6, waitsFor: ['n2'], older: ['n2'] };
    door.rig.version += 1;
    expect((await client.query(`DELETE FROM t ${HUGE}`))[0]).toMatch(TOO_MUCH);
    await client.run('DELETE FROM t WHERE k = 1');
    await expectAgreement([], 0);
  });
});
