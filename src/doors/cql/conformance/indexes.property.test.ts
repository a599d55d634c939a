/** Queries on a table with indexes, beside a filtering scan of its twin without any, while both are written. */
import { expect, it } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import type { Cell } from '../types/composite.ts';
import { withShrunkDoor } from './test-door.test-support.ts';
import type { WireClient } from './wire-client.test-support.ts';

const SEEDS = Number(process.env['INDEX_SEEDS'] ?? 3);
const numbers = (count: number): string[] => Array.from({ length: count }, (_, n) => String(n - 1));
const LONG_BLOB = `0x${'ab'.repeat(250)}`;
const LONG_DECIMAL = `1.${'7'.repeat(250)}`;
const VALUES = {
  p: numbers(4),
  q: numbers(4),
  c: numbers(8),
  s: numbers(6),
  a: numbers(2),
  n: [...numbers(12), 'blobAsInt(0x)', '2147483647'],
  d: ['-1.50', '-1.5', '0', '0.00', '1.5', '1.50', '1.51', '15', ...['1', '10', '2'].map((end) => LONG_DECIMAL + end)],
  b: ['0x', '0x00', '0xab', '0xff', LONG_BLOB.slice(0, 420), ...['', '00', '01', '02'].map((end) => LONG_BLOB + end)],
  f: ['-Infinity', '-1.0', '-0.0', '0.0', '2.5', 'NaN'],
  t: ["'x'", "'X'", "'y'"],
};
type Name = keyof typeof VALUES;

class Statements {
  readonly #prng: Prng;
  readonly #hasStatics: boolean;

  constructor(prng: Prng, hasStatics: boolean) {
    this.#prng = prng;
    this.#hasStatics = hasStatics;
  }

  table(): string {
    return `CREATE TABLE $ (p int, q int, c int, s int ${this.#hasStatics ? 'static' : ''}, a int, n int, d decimal, b blob,
      f double, t text, m map<int, int>, PRIMARY KEY ((p, q), c)) WITH CLUSTERING ORDER BY (c ${this.#prng.pick(['ASC', 'DESC'])})`;
  }

  write(): string {
    const prng = this.#prng;
    const partition = this.#partition();
    const row = `${partition} AND ${this.#is('c')}`;
    if (prng.chance(0.1)) return `DELETE FROM $ WHERE ${prng.pick([row, `${partition} AND ${this.#is('c', '>=')}`])}`;
    if (prng.chance(0.2)) return `UPDATE $ SET ${this.#is('s')} WHERE ${this.#hasStatics ? partition : row}`;
    const cells = (['a', 'n', 'd', 'b', 'f', 't'] as const)
      .filter(() => prng.chance(0.8))
      .map((name) => this.#is(name));
    // The partitions of the first `p` have no rows.
    const where = row.replace('p = -1', 'p = 0');
    return `UPDATE $ SET ${[...cells, `m[${prng.below(2)}] = ${prng.below(2)}`]} WHERE ${where}`;
  }

  where(): string {
    const prng = this.#prng;
    const isInPartition = prng.chance(0.2);
    const names = Array.from({ length: 1 + prng.below(3) }, () => prng.pick([...'qcssanndbftm']) as Name | 'm');
    const conditions = [...new Set(names)]
      .filter((name) => name !== 'q' || !isInPartition)
      .map((name) => this.#condition(name));
    if (isInPartition) conditions.push(this.#partition());
    else if (prng.chance(0.2)) conditions.push(`token(p, q) ${prng.pick(['<', '>'])} token(1, ${prng.below(3)})`);
    return conditions.join(' AND ');
  }

  #condition(name: Name | 'm'): string {
    const prng = this.#prng;
    if (name === 'm') return prng.pick(['m[0] = 1', 'm[0] = 0 AND m[1] = 1', 'm CONTAINS KEY 1']);
    if (name === 'c' && prng.chance(0.3)) return 'c IN (0, 2, 3, 5)';
    if (name === 't' || prng.chance(name === 'a' ? 0.9 : 0.3)) return this.#is(name);
    const bounds = [this.#is(name, prng.pick(['>', '>='])), this.#is(name, prng.pick(['<', '<=']))];
    return prng.pick([...bounds, bounds.join(' AND ')]);
  }

  #partition(): string {
    return `${this.#is('p')} AND ${this.#is('q')}`;
  }

  #is(name: Name, operator = '='): string {
    return `${name} ${operator} ${this.#prng.pick(VALUES[name])}`;
  }
}

const onIndexed = (text: string): string => text.replace('$', 'indexed');
/** The twin has no index that would fold its texts. */
const onTwin = (text: string): string => text.replace('$', 'twin').replace("'X'", "'x'");

async function rowsOf(
  client: WireClient,
  text: string,
  size = 5_000,
  meanwhile?: () => Promise<void>,
): Promise<string[]> {
  const rows: string[] = [];
  let state: Cell = null;
  do {
    const writing = meanwhile?.();
    const { lines, pagingState } = await client.page(text, size, state);
    await writing;
    expect(lines[0], text).not.toMatch(/^error/);
    rows.push(...lines.filter((line) => line[0] === '='));
    state = pagingState;
  } while (state !== null);
  return rows;
}

it.each(Array.from({ length: SEEDS }, (_, n) => n + 1))('indexes find what a scan finds: seed %i', (seed) =>
  withShrunkDoor(seed, async (door) => {
    const prng = new Prng(seed);
    const statements = new Statements(prng, seed % 3 !== 0);
    const client = await door.connect();
    const both = (text: string) => Promise.all([onIndexed, onTwin].map((on) => rowsOf(client, on(text))));
    await rowsOf(client, "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    await rowsOf(client, 'USE ks');
    await both(statements.table());
    for (const target of [...'qcsandbf', 'entries(m)', 'keys(m)'])
      await rowsOf(client, `CREATE INDEX ON indexed (${target}) USING 'sai'`);
    await rowsOf(client, "CREATE INDEX ON indexed (t) USING 'sai' WITH OPTIONS = {'case_sensitive': 'false'}");
    for (let i = 0; i < 150; i += 1) await both(statements.write());

    for (let i = 0; i < 100; i += 1) {
      const limit = prng.pick(['', '', '', 'LIMIT 4', 'PER PARTITION LIMIT 2']);
      const text = `SELECT p, q, c, n FROM $ WHERE ${statements.where()} ${limit} ALLOW FILTERING`;
      const rows = await rowsOf(client, onIndexed(text), prng.pick([1, 3, 100]));
      expect(rows, text).toEqual(await rowsOf(client, onTwin(text)));
    }

    for (let i = 0; i < 20; i += 1) {
      const text = `SELECT p, q, c FROM $ WHERE ${statements.where()} ALLOW FILTERING`;
      const first = await rowsOf(client, onTwin(text));
      const states = [first];
      const rows = await rowsOf(client, onIndexed(text), 1 + (first.length >> 2), async () => {
        await both(statements.write());
        states.push(await rowsOf(client, onTwin(text)));
      });
      const isLasting = (row: string): boolean => states.every((state) => state.includes(row));
      expect(rows.filter(isLasting), text).toEqual(first.filter(isLasting));
      expect(new Set(rows).size, text).toBe(rows.length);
      // Like a scan, a read may find a partition without rows when its first one is written behind the position.
      expect(states.flat(), text).toEqual(expect.arrayContaining(rows.filter((row) => !row.endsWith('null'))));
    }
  }),
);
