import { expect, test } from 'vitest';
import { statementsFor, withoutGrantOptions } from './roles.ts';
import { differingObjects, withoutTransactionTimeout } from './schema.ts';

test("of pg_dumpall's statements, only those of the wanted roles are kept, without their grantor", () => {
  const dump = String.raw`\restrict abc
SET standard_conforming_strings = on;
CREATE ROLE "to";
ALTER ROLE "to" SET "application_name" TO 'a; CREATE ROLE "x"';
CREATE ROLE "old";
GRANT "to" TO "old" GRANTED BY "postgres";
GRANT "old" TO "to" WITH ADMIN OPTION, INHERIT TRUE GRANTED BY "postgres";
\unrestrict abc`;
  expect(statementsFor(dump, new Set(['to']))).toEqual([
    'CREATE ROLE "to";',
    `ALTER ROLE "to" SET "application_name" TO 'a; CREATE ROLE "x"';`,
    'GRANT "old" TO "to" WITH ADMIN OPTION, INHERIT TRUE;',
  ]);
});

test('PostgreSQL 15 gets the plain memberships of a newer source, and none that would give more', () => {
  const grant = (options: string): string => `GRANT "a" TO "b"${options};`;
  const limited = [' WITH INHERIT FALSE', ' WITH INHERIT TRUE, SET FALSE'].map(grant);
  const plain = [' WITH INHERIT TRUE', ' WITH ADMIN OPTION, INHERIT TRUE'].map(grant);
  expect(withoutGrantOptions([...plain, ...limited])).toEqual({
    kept: ['', ' WITH ADMIN OPTION'].map(grant),
    leftOut: limited,
  });
});

test('a setting that only the target has is no difference, but an object is', () => {
  const source = new Map(Object.entries({ same: 'a', changed: 'b', added: 'c', 'SET new': '' }));
  const target = new Map(Object.entries({ same: 'a', changed: 'B', dropped: 'd', 'SET own': '' }));
  expect(differingObjects(source, target)).toEqual(['changed', 'added', 'SET new', 'dropped']);
});

test('transaction_timeout is taken from the head of a dump, and from nowhere else', () => {
  const [head, line] = ['SET idle_in_transaction_session_timeout = 0;\n', 'SET transaction_timeout = 0;\n'];
  expect(withoutTransactionTimeout(`${head}${line}body\n${line}`)).toBe(`${head}body\n${line}`);
  expect(withoutTransactionTimeout(`${head}body\n${line}`)).toBe(`${head}body\n${line}`);
});
