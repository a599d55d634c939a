/** Answers that are larger than the memory that one may take, or that all may take together. The limits are lowered to match. */
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { ClusterVersion } from '../../../cluster/cluster-version.ts';
import { answerShare, LastingGathering } from '../../common/gathering.ts';
import { answerLimit, rowLimit } from '../answer-limit.ts';
import { PAGE_BYTES_MAX } from '../rows/read.ts';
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
