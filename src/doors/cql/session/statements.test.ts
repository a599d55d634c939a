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

it('counts the slots of a shared plan', () => {
  const prepareLike = vi.fn((model: Statement) => model);
  const statements = new PreparedStatements({ ...engine, prepareLike });
  // The plan of each takes nearly two megabytes.
  const listing = (i: number): string => `SELECT v FROM t WHERE p IN (${'1,'.repeat(4_000 + i)}1)`;
  for (let i = 0; i < 100; i += 1) statements.ofText(listing(i), null);
  for (let i = 99; i >= 0; i -= 1) statements.ofText(listing(i), null);
  expect(prepareLike.mock.calls.length).toBeGreaterThan(10);
  expect(prepareLike.mock.calls.length).toBeLessThan(40);
});

it('has no place for one that would take all of it', () => {
  const statements = new PreparedStatements(engine);
  expect(() => statements.prepare('x'.repeat(3_000_000), null)).toThrow(/^Prepared statement of size/);
});
