import { expect, test } from 'vitest';
import { READS, snapshotUsesOf, UNKNOWN } from './transaction-control.ts';

test.each([
  ["SELECT '; commit'", 'reads'],
  ['BEGIN /* ISOLATION LEVEL SERIALIZABLE */', 'begins'],
  ['SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ', 'other'],
  ['begin isolation level repeatable read', 'repeatable'],
  ['BEGIN; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY', 'begins repeatable'],
  ['SET TRANSACTION ISOLATION LEVEL READ COMMITTED', 'resets'],
  ['SELECT 1; /* app */ COMMIT; BEGIN', 'reads resets begins'],
  ['ROLLBACK TO SAVEPOINT a; RELEASE a', 'none none'],
  ['LOCK TABLE a', 'other'],
])('%j: %s', (sql, uses) => expect(snapshotUsesOf(sql).join(' ')).toBe(uses));

test('neither a query nor a long text is cut into tokens', () => {
  expect(snapshotUsesOf('-- name: a\n/* app */ SELECT CASE WHEN a THEN 1\nEND;')).toBe(READS);
  expect(snapshotUsesOf(`SELECT ${'1, '.repeat(1_000)} 1; COMMIT`)).toBe(UNKNOWN);
});
