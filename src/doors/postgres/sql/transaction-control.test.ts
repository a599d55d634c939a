import { expect, test } from 'vitest';
import { snapshotUseOf } from './transaction-control.ts';

test.each([
  ['SELECT CASE WHEN a THEN 1\nEND', 'reads'],
  ["SELECT '; commit'", 'reads'],
  ['BEGIN READ ONLY', 'reads'],
  ['BEGIN /* ISOLATION LEVEL SERIALIZABLE */', 'reads'],
  ['SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ', 'reads'],
  ['begin isolation level repeatable read', 'fixes'],
  ['BEGIN; SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY', 'fixes'],
  ['SET TRANSACTION ISOLATION LEVEL READ COMMITTED', 'unfixes'],
  ['COMMIT; BEGIN; SELECT 1', 'unfixes'],
  ['/* app */ COMMIT;', 'ends'],
  ['ROLLBACK TO SAVEPOINT a', 'none'],
  ['FETCH 100 FROM rows', 'none'],
])('%j %s', (sql, use) => expect(snapshotUseOf(sql)).toBe(use));
