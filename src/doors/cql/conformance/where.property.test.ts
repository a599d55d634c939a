/**
 * WHERE means the same in SELECT, UPDATE and DELETE: the rows for which all of its relations hold. With CASSANDRA=host:port (and SEED and
 * TABLES) Cassandra answers each statement the same.
 */

import { expect, it, onTestFinished } from 'vitest';
import { Prng } from '../../../base/prng.ts';
import { RandomTable, type Row } from './random-where.test-support.ts';
import { pagesOf } from './script.test-support.ts';
import { startDoor, withShrunkDoor } from './test-door.test-support.ts';
import { WireClient } from './wire-client.test-support.ts';

const CASSANDRA = process.env['CASSANDRA'];
const SEED = Number(process.env['SEED'] ?? 1);
const TABLES = Number(process.env['TABLES'] ?? 9);
const STATEMENTS = 40;

async function connected(to: WireClient): Promise<WireClient> {
  await to.query('DROP KEYSPACE IF EXISTS random_where');
  await to.query(
    "CREATE KEYSPACE random_where WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
  );
  await to.query('USE random_where');
  return to;
}

function isError(lines: readonly string[]): boolean {
  return lines.some((line) => line.startsWith('error'));
}

/** The keys of rows, in one order. */
function keysOf(lines: readonly string[]): string[] {
  return lines.filter((line) => line.startsWith('= ')).sort();
}

it.each(Array.from({ length: TABLES }, (_, i) => SEED + i))('table %i', (seed) =>
  withShrunkDoor(seed, async (door) => checkTable(await connected(await door.connect()), seed)),
);

async function checkTable(client: WireClient, seed: number): Promise<void> {
  const prng = new Prng(seed);
  const select = (text: string): Promise<readonly string[]> => pagesOf(client, text, prng.below(30));
  const name = `t${seed}`;
  const isIndexed = seed % 3 === 0;
  const table = new RandomTable(name, seed, isIndexed);
  for (const statement of table.statements) expect(isError(await client.query(statement)), statement).toBe(false);
  const keys = [...table.partition, ...table.clustering];
  const shown = (rows: readonly Row[]): string[] =>
    rows.map((row) => `= ${keys.map((key) => row[key]).join(' | ')}`).sort();
  const all = `SELECT ${keys.join(', ')} FROM ${name}`;
  for (let mark = 1; mark <= STATEMENTS; mark += 1) {
    const relations = table.where();
    const where = relations.map(({ text }) => text).join(' AND ');
    const holds = (row: Row): boolean => relations.every((relation) => relation.holds(row));
    const meant = shown(table.rows.filter(holds));
    const filtered = await select(`${all} WHERE ${where} ALLOW FILTERING`);
    if (!isError(filtered)) expect(keysOf(filtered), where).toEqual(meant);
    const found = await select(`${all} WHERE ${where}`);
    if (!isError(found)) expect(keysOf(found), where).toEqual(meant);

    await client.query(`UPDATE ${name} SET w = ${mark} WHERE ${where}`);
    // Rows that were not there are made: all that are marked are such as are meant.
    const marked = keysOf(await select(`${all} WHERE w = ${mark} ALLOW FILTERING`));
    if (marked.length > 0) expect(marked, where).toEqual(expect.arrayContaining(meant));
    for (const line of marked) {
      const values = line.slice(2).split(' | ').map(Number);
      const row = Object.fromEntries(keys.map((key, i) => [key, values[i] as number]));
      expect(holds(row), `${line}: UPDATE WHERE ${where}`).toBe(true);
    }

    const deleted = await client.query(`DELETE FROM ${name} WHERE ${where}`);
    const isNamed = table.partition.every((column) =>
      relations.some(({ text }) => text.startsWith(`${column} =`) || text.startsWith(`${column} IN`)),
    );
    const isSelectOnly = relations.some(({ isToken }) => isToken) || !isNamed || isIndexed;
    if (!isSelectOnly) expect(isError(deleted), `${where}: ${deleted} ${found}`).toBe(isError(found));
    const left = table.rows.filter((row) => isError(deleted) || !holds(row));
    const there = keysOf(await select(all));
    expect(there, `DELETE WHERE ${where}`).toEqual(expect.arrayContaining(shown(left)));
    if (!isError(deleted)) for (const line of meant) expect(there, `DELETE WHERE ${where}`).not.toContain(line);
    for (const statement of table.fill(name)) await client.query(statement);
  }
}

it.runIf(CASSANDRA !== undefined)('Cassandra answers the same', { timeout: 3_600_000 }, async () => {
  const [host = '', port = ''] = (CASSANDRA ?? '').split(':');
  const theirs = await connected(await WireClient.connect(host, Number(port)));
  const door = await startDoor();
  onTestFinished(() => door.stop());
  const client = await connected(await door.connect());
  const differences: unknown[] = [];
  for (let seed = SEED; seed < SEED + TABLES; seed += 1) {
    const table = new RandomTable(`t${seed}`, seed, seed % 3 === 0);
    for (const statement of table.statements) for (const each of [theirs, client]) await each.query(statement);
    for (let left = STATEMENTS; left > 0; left -= 1) {
      const where = table
        .where()
        .map(({ text }) => text)
        .join(' AND ');
      for (const filtering of ['', ' ALLOW FILTERING']) {
        const statement = `SELECT * FROM t${seed} WHERE ${where}${filtering}`;
        const [expected, answer] = [await theirs.query(statement), await client.query(statement)];
        if (expected.join() !== answer.join())
          differences.push({ table: table.statements[0], statement, expected, answer });
      }
    }
  }
  theirs.close();
  expect(differences).toEqual([]);
});
