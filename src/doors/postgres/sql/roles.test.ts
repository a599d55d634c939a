import { expect, test } from 'vitest';
import { analyse } from './analyse.ts';

test.each([
  ['CREATE USER anna', true],
  ['ALTER ROLE anna SET work_mem = 1', true],
  ['REVOKE staff FROM anna', true],
  ['DO $$BEGIN CREATE ROLE anna; END$$', true],
  ['DO $$BEGIN REVOKE staff, "Other" FROM anna; END$$', true],
  ['CREATE FUNCTION f() RETURNS void LANGUAGE sql AS $$REVOKE admins FROM anna$$', true],
  ["CREATE PROCEDURE p(r text) AS $$BEGIN EXECUTE format('ALTER ROLE %I NOLOGIN', r); END$$", true],
  [
    "CREATE PROCEDURE p() AS $$BEGIN -- grant it to her\n RAISE 'Create user first'; GRANT ALL ON t TO anna; END$$",
    false,
  ],
  ['ALTER ROLE anna IN DATABASE shop SET work_mem = 1', false],
  ["DO $$BEGIN IF true THEN EXECUTE 'GRANT ' || r || ' TO anna'; END IF; END$$", true],
  ['DO $$BEGIN -- Create user settings table\n CREATE TABLE s (); END$$', false],
  ["DO $$BEGIN INSERT INTO t VALUES ('Create user accounts'); END$$", false],
  ["DO $$BEGIN EXECUTE format('INSERT INTO t VALUES (%L, $1);', 'Drop user x') USING 'Drop user y'; END$$", false],
  ["CREATE PROCEDURE p() AS $$BEGIN /* then drop user data */ EXECUTE q; x := 'Create user accounts'; END$$", false],
  ['GRANT SELECT ON t TO anna', false],
  ['CREATE USER MAPPING FOR anna SERVER s', false],
  ['DO $$BEGIN GRANT ALL ON t TO anna; REVOKE ALL ON t FROM bob; END$$', false],
  ['DO $$BEGIN ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO anna; END$$', false],
])('%s defines roles for all groups: %s', (sql, isSo) => {
  expect(analyse(sql)?.definesRoles ?? false).toBe(isSo);
});

test.each([
  ["CREATE TABLE t (hint text DEFAULT 'ALTER ROLE postgres NOLOGIN')", ''],
  ['DO $$BEGIN /* never ALTER ROLE postgres NOLOGIN */ END$$', ''],
  ["DO $$DECLARE q text = 'ALTER ROLE postgres NOLOGIN'; BEGIN EXECUTE q; END$$", 'role postgres'],
])('%s is refused for: %s', (sql, refused) => {
  expect(analyse(sql)?.refused ?? '').toBe(refused);
});
