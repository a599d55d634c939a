import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { PLAN } from '../../bench/all/plan.ts';
import { type Figure, joinRounds, mismatchOf, type Result } from '../../bench/all/result.ts';
import { RUN_FOLDER, readResults } from '../../bench/all/saved.ts';
import { fillBlocks } from '../../bench/publish/blocks.ts';
import { type Cell, figure, once, ratio } from '../../bench/publish/cells.ts';
import { CHART_ROWS } from '../../bench/publish/chart-rows.ts';
import { lacksOf, publicationOf, tableText } from '../../bench/publish/page.ts';
import { TABLES, type Table } from '../../bench/publish/tables.ts';

const COMMIT = 'c0ffee12'.repeat(5);
const HOST = { id: 'one', processor: 'Abacus', cores: 2, memory_gib: 8, kernel: '6.1', node: 'v20.20.2' };

function resultOf(benchmark: string, figures: readonly Figure[]): Result {
  const when = { version: '0.6.0', date: '2027-01-05', duration_s: 250, coresBusyBefore: 0 };
  return { benchmark, commit: COMMIT, host: HOST, isSmoke: false, ...when, commands: [], peers: ['etcd 3.4'], figures };
}

/** Has every figure of the tables. Peers are twice as fast as Folkmoot. */
function wholeRun(): Result[] {
  return PLAN.map(({ name }) => {
    const cells = TABLES.filter(({ benchmark }) => benchmark === name)
      .flatMap(({ rows }) => rows.flatMap(([, ...cells]) => cells))
      .filter((cell): cell is Cell => cell !== null);
    const figures = cells
      .flatMap(({ of, over }) => (over === undefined ? [of] : [of, over]))
      .map(([row, column]) => ({ row, column, rounds: /Folkmoot|node/.test(column) ? [1, 2, 3] : [2, 4, 6] }));
    return resultOf(name, figures);
  });
}

function changed(name: string, change: (result: Result) => Partial<Result>): Result[] {
  return wholeRun().map((result) => (result.benchmark === name ? { ...result, ...change(result) } : result));
}

describe('the plan', () => {
  test('has a table for each benchmark, and a benchmark for each table', () => {
    expect(new Set(TABLES.map(({ benchmark }) => benchmark))).toEqual(new Set(PLAN.map(({ name }) => name)));
    expect(new Set(TABLES.map(({ block, head }) => `${block} ${head}`)).size).toBe(TABLES.length);
    for (const { head, rows } of TABLES) for (const row of rows) expect(row).toHaveLength(head.length);
  });

  test('says in a table which of its figures lack three rounds', () => {
    for (const { head, rows } of TABLES)
      for (const [title, ...cells] of rows.filter(([title]) => title !== 'the share that is found'))
        if (cells.some((cell) => cell?.hasFewRounds)) expect(`${head} ${title}`).toMatch(/one run|once each way/);
  });
});

describe('results', () => {
  test('a figure that is recorded again gets further rounds', () => {
    const at = (column: string, ...rounds: number[]): Figure => ({ row: 'killed', column, rounds });
    expect(joinRounds([at('a', 1), at('b', 5), at('a', 2, 3)])).toEqual([at('a', 1, 2, 3), at('b', 5)]);
  });

  test('a run goes on only with the same commit, host and sizes', () => {
    const result = resultOf('sql', []);
    expect(mismatchOf(result, { commit: COMMIT, host: { ...HOST }, isSmoke: false })).toBeUndefined();
    expect(mismatchOf(result, { ...result, commit: 'other' })).toMatch(/not on other/);
    expect(mismatchOf(result, { ...result, host: { ...HOST, node: 'v26.0.0' } })).toMatch(/its node is v20/);
    expect(mismatchOf({ ...result, isSmoke: true }, result)).toMatch(/smoke/);
  });

  test('a smoke result needs every figure, but only one round of each', () => {
    const whole = wholeRun().find(({ benchmark }) => benchmark === 'etcd') as Result;
    const figures = whole.figures.map((each) => ({ ...each, rounds: [1] }));
    expect(lacksOf({ ...whole, isSmoke: true, figures })).toEqual([]);
    expect(lacksOf({ ...whole, isSmoke: true, figures: [] })).toContain('etcd: "rate-50" of etcd is missing');
  });
});

describe('the tables and the chart', () => {
  test('a cell has the median and the range, and ratios are taken round by round', () => {
    const table: Table = {
      block: '',
      benchmark: '',
      head: ['work', 'rate', 'ratio'],
      rows: [
        ['GET', figure('get', 'a'), ratio('get', 'a', 'b')],
        ['load', once(figure('load', 'a')), null],
      ],
    };
    const result = resultOf('', [
      { row: 'get', column: 'a', rounds: [30_049, 10_000, 20_000] },
      { row: 'get', column: 'b', rounds: [30_049, 40_000, 10_000] },
      { row: 'load', column: 'a', rounds: [7] },
    ]);
    expect(tableText(table, result).split('\n')).toEqual([
      '| work | rate | ratio |',
      '|---|--:|--:|',
      '| GET | 20,000 (10,000–30,000) | 1 (0.25–2) |',
      '| load | 7 |  |',
    ]);
  });

  test('of the manual are those of the saved run (npm run bench -- publish)', () => {
    const { blocks, chart } = publicationOf(readResults(RUN_FOLDER));
    const page = readFileSync('docs/performance.md', 'utf8');
    expect(page).toBe(fillBlocks(page, blocks));
    expect(readFileSync('docs/performance.svg', 'utf8')).toBe(chart);
  });

  test('a whole run gives every block and a chart of thirteen rows, losing ones included, without a commit', () => {
    const { blocks, chart } = publicationOf(wholeRun());
    expect([...blocks.keys()]).toEqual(['run', ...new Set(TABLES.map(({ block }) => block))]);
    expect(blocks.get('run')).toMatch(
      /0\.6\.0 on Node\.js 20\.20\.2, which took 54 minutes.*Abacus.*were etcd 3\.4\.$/s,
    );
    expect(CHART_ROWS).toHaveLength(13);
    expect(chart.match(/<g class="loses">/g)).toHaveLength(13);
    expect([chart, ...blocks.values()].join()).not.toMatch(/c0ffee|NaN|undefined/);
  });

  test('a whole run fills the page, with TLS and CPU time', () => {
    const { blocks } = publicationOf(wholeRun());
    expect(() => fillBlocks(readFileSync('docs/performance.md', 'utf8'), blocks)).not.toThrow();
    for (const block of ['redis', 'cql', 'sql']) {
      expect(blocks.get(block)).toContain('with TLS');
      expect(blocks.get(block)).toContain('CPU');
    }
  });

  const withRounds = (...rounds: number[]): Result[] =>
    changed('etcd', ({ figures }) => ({ figures: figures.map((each) => ({ ...each, rounds })) }));

  test.each<[string, Result[], RegExp]>([
    ['two commits', changed('cql', () => ({ commit: 'other' })), /cql was measured on commit other/],
    ['two hosts of one kind', changed('cql', () => ({ host: { ...HOST, id: 'two' } })), /cql .* another host/],
    ['one smoke result', changed('cql', () => ({ isSmoke: true })), /cql is from a smoke run/],
    ['a whole smoke run', wholeRun().map((result) => ({ ...result, isSmoke: true })), /redis is from a smoke run/],
    ['a missing benchmark', wholeRun().slice(1), /redis has no result/],
    ['no results', [], /scale has no result/],
    ['a missing row', changed('redis', () => ({ figures: [] })), /"lpush-p16" of Folkmoot is missing/],
    ['two rounds', withRounds(1, 2), /has 2 of 3 rounds/],
    ['a ratio to nothing', withRounds(1, 0, 2), /gives no ratio/],
  ])('are refused for %s', (_what, results, reason) => {
    expect(() => publicationOf(results)).toThrow(reason);
  });
});

describe('marked blocks', () => {
  const block = (name: string, body = ''): string => `<!-- bench: ${name} -->\n${body}<!-- /bench -->\n`;
  const blocks = new Map([
    ['a', 'costs $& 1'],
    ['b', '| 2 |'],
  ]);

  test('are replaced, and the prose stays', () => {
    const filled = fillBlocks(`before\n${block('a', 'old\nlines\n')}between\n${block('b')}after\n`, blocks);
    expect(filled).toBe(`before\n${block('a', 'costs $& 1\n')}between\n${block('b', '| 2 |\n')}after\n`);
    expect(fillBlocks(filled, blocks)).toBe(filled);
  });

  test.each([
    ['left out', block('a'), /bench: b --> once, but has it 0 times/],
    ['repeated', block('a') + block('a') + block('b'), /has it 2 times/],
    ['unknown', block('a') + block('b') + block('c'), /no table for the block "c"/],
    ['not ended', `<!-- bench: a -->\nprose\n${block('b')}`, /"a" does not end/],
  ])('are refused if one is %s', (_what, page, reason) => {
    expect(() => fillBlocks(page, blocks)).toThrow(reason);
  });
});
