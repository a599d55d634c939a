import { expect, test } from 'vitest';
import { raiseCommitLevel } from './commit-level.ts';
import { keepReadOnly } from './read-only.ts';

function sent(sql: string, hasEscapes = false): string {
  const bytes = Buffer.from(sql);
  keepReadOnly(bytes, 0, bytes.length, hasEscapes);
  return bytes.toString();
}

test.each([
  'RESET app.transaction_read_only',
  'SET app.transaction_read_only = off',
  'SELECT read write FROM rights',
  'DO $$BEGIN PERFORM read write FROM rights; END$$',
  "SELECT 'é; BEGIN READ WRITE', current_setting('transaction_read_only')",
  "SET transaction_read_only = '0",
])('%s stays as it is', (sql) => expect(sent(sql)).toBe(sql));

test('a wish is found in a block, and not in a string with an escaped quote', () => {
  expect(sent('DO $$BEGIN COMMIT; SET TRANSACTION READ WRITE; END$$')).toContain('READ ONLY ;');
  expect(sent("SELECT 'it\\'s; BEGIN READ WRITE'", true)).toContain('WRITE');
});

test('blocks within blocks take no stack', () => {
  const tags = Array.from({ length: 20_000 }, (_, at) => `$t${at}$`);
  const sql = `do ${tags.join(' do ')} write synchronous_commit ${tags.toReversed().join(' ')}`;
  expect(sent(sql)).toBe(sql);
  expect(raiseCommitLevel(Buffer.from(sql), 0, sql.length)).toBe(false);
});
