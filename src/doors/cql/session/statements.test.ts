/** How many prepared statements are kept. */
import { expect, it, vi } from 'vitest';
import type { Statement, StatementEngine } from './engine.ts';
import { PreparedStatements, statementId } from './statements.ts';

const engine = {
  version: 1,
  prepare: (text: string): Statement => ({
    text,
    variables: [],
    partitionKey: [],
    result: null,
    kept_bytes: 32 * text.length,
  }),
} as unknown as StatementEngine;

it('is bounded by what they take, and the newest are there', () => {
  const statements = new PreparedStatements(engine);
  const long = (i: number): string => `SELECT ${i}${' '.repeat(32_000)}`;
  for (let i = 0; i < 500; i += 1) statements.prepare(long(i), null);
  // Each takes about a megabyte.
  expect(statements.size).toBeGreaterThan(30);
  expect(statements.size).toBeLessThan(100);
  expect(statements.find(statementId(null, long(499)).latin1Slice())?.text).toBe(long(499));
  expect(statements.find(statementId(null, long(0)).latin1Slice())).toBeUndefined();
  for (let i = 0; i < 12_000; i += 1) statements.prepare(`SELECT ${i}`, null);
  expect(statements.size).toBe(10_000);
  const kept = statementId(null, 'SELECT 11999').latin1Slice();
  for (let i = 0; i < 12_000; i += 1) {
    statements.prepare(`SELECT ${i} + 1`, null);
    expect(statements.find(kept)).toBeDefined();
  }
});

it('keeps a statement but not its plan when the schema changes', () => {
  const prepare = vi.fn(engine.prepare);
  const changing = { ...engine, prepare };
  const statements = new PreparedStatements(changing);
  const id = statements.prepare('SELECT 1', null).id.latin1Slice();
  statements.find(id);
  changing.version += 1;
  statements.ofText('SELECT 2', null);
  expect([...statements.prepared()].map(({ text }) => text)).toEqual(['SELECT 1']);
  expect(statements.find(id)?.text).toBe('SELECT 1');
  statements.find(id);
  expect(prepare.mock.calls.map(([text]) => text)).toEqual(['SELECT 1', 'SELECT 2', 'SELECT 1']);
});

it('has no place for one that would take all of it', () => {
  const statements = new PreparedStatements(engine);
  expect(() => statements.prepare('x'.repeat(3_000_000), null)).toThrow(/^Prepared statement of size/);
});
