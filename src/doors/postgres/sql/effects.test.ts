import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { analyse } from './analyse.ts';
import { effectsOf } from './effects.ts';
import type { Effects } from './statement-effects.ts';
import { noEffects } from './statement-effects.ts';

function effects(sql: string): Effects | null {
  const bytes = Buffer.from(`xx${sql}\0`);
  return effectsOf(bytes, 2, bytes.length - 1);
}

describe('what a statement does beside its transaction', () => {
  test('is nothing for what nearly all statements are', () => {
    for (const sql of [
      '',
      ';',
      'SELECT abalance FROM pgbench_accounts WHERE aid = 1;',
      'UPDATE t SET a = 1 WHERE b = 2',
      "INSERT INTO t VALUES ('set role x; listen y')",
      'SELECT "set", "listen" FROM "load" -- ; SET x = 1\n',
      'SELECT /* ; SET x = 1 /* ; LOAD */ */ 1',
      "SELECT $1, $tag$ ; SET a = 1; $tag$, E'\\'; SET a = 1'",
      'BEGIN; SAVEPOINT a; ROLLBACK TO a; ROLLBACK',
      'SET LOCAL search_path = a',
      'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE',
      'SET CONSTRAINTS ALL DEFERRED',
      'SELECT pg_advisory_xact_lock(1)',
      'CREATE TEMP TABLE t (a int) ON COMMIT DROP',
      'DECLARE c CURSOR FOR SELECT 1',
      'EXPLAIN SELECT * FROM pg_settings',
    ]) {
      expect(effects(sql), sql).toBeNull();
    }
    const definitions = ['create table temperatures ( temp int )'];
    expect(effects('CREATE TABLE temperatures (temp int)')).toEqual({ ...noEffects(), definitions });
  });

  test('is seen for each kind, in any case, after comments and other statements', () => {
    const cases: [string, Partial<Effects>][] = [
      ['commit', { mayCommit: true }],
      ['SELECT 1; END', { mayCommit: true }],
      ["PREPARE TRANSACTION 'x'", { mayCommit: true, pin: null }],
      ['CALL p()', { mayCommit: true }],
      ['/* c */ SET search_path TO a, b', { settings: false, namedSettings: ['search_path'] }],
      ['set session time zone 0', { settings: false, namedSettings: ['timezone'] }],
      ['RESET "Work_Mem"', { settings: false, namedSettings: ['work_mem'] }],
      ['SET session.user_id = 1', { namedSettings: ['session.user_id'], custom: ['session.user_id'] }],
      ['SET local.id = 1', { namedSettings: ['local.id'], custom: ['local.id'] }],
      ["SET SCHEMA 'a'", { settings: true }],
      ['SET SESSION CHARACTERISTICS AS TRANSACTION READ ONLY', { settings: true }],
      ['RESET SESSION AUTHORIZATION', { settings: true }],
      ["SELECT set_config('work_mem', '1MB', false)", { settings: true }],
      ['SELECT 1;\nreset all', { settings: true }],
      ["SET app.user = '1'", { settings: false, namedSettings: ['app.user'], custom: ['app.user'] }],
      [
        "SELECT set_config('app.user', $1, false)",
        { settings: false, namedSettings: ['app.user'], custom: ['app.user'] },
      ],
      ['SELECT set_config(name, value, false) FROM t', { pin: 'setting' }],
      ['create temporary table t (a int)', { pin: 'temporary' }],
      ['SELECT 1 INTO TEMP t', { pin: 'temporary' }],
      ['CREATE TABLE pg_temp.t (a int)', { pin: 'temporary' }],
      ['SELECT pg_try_advisory_lock(1, 2)', { pin: 'advisory' }],
      ['DECLARE c CURSOR WITH HOLD FOR SELECT 1', { pin: 'hold' }],
      ['PREPARE p AS SELECT 1', { pin: 'prepare' }],
      ['SET ROLE x', { pin: null, settings: true, switchesRole: true }],
      ["SET SESSION AUTHORIZATION 'x'", { pin: 'role' }],
      ["LOAD 'x'", { pin: 'load' }],
      ['SELECT setseed(0.5)', { pin: 'setting' }],
      ['SET LOCAL seed = 0.5', { pin: 'setting' }],
      ["SELECT set_config('seed', '0.5', true)", { pin: 'setting' }],
      ['DO $$ BEGIN PERFORM setseed(0.5); END $$', { pin: 'setting' }],
      ['DO $$ BEGIN SET LOCAL seed = 0.5; END $$', { pin: 'setting' }],
      ["DO $$ BEGIN PERFORM set_config('seed', '0.5', true); END $$", { pin: 'setting' }],
      ['SET seed = 0.5', { pin: 'setting', settings: true }],
      ['DEALLOCATE PREPARE "A"', { commands: [{ kind: 'deallocate', tag: 'DEALLOCATE', name: 'A' }] }],
      ['DEALLOCATE ALL', { commands: [{ kind: 'deallocate', tag: 'DEALLOCATE ALL', name: '' }] }],
      ['DISCARD ALL', { commands: [{ kind: 'discard', tag: 'DISCARD ALL', name: '' }] }],
      ['SET LOCAL TIME ZONE LOCAL', { commands: [{ kind: 'resetLocal', tag: 'SET', name: 'timezone' }] }],
      ['DROP DATABASE IF EXISTS "Shop"', { leaves: 'Shop' }],
      ['ALTER DATABASE shop RENAME TO store', { leaves: 'shop' }],
      ['CREATE DATABASE a WITH OWNER b TEMPLATE = c', { leaves: 'c' }],
      ['CREATE DATABASE a', { leaves: 'template1' }],
      ['LISTEN Abc', { commands: [{ kind: 'listen', tag: 'LISTEN', name: 'abc' }] }],
      ['UNLISTEN "*"', { commands: [{ kind: 'unlisten', tag: 'UNLISTEN', name: '*' }] }],
      ['SET "Synchronous_Commit" = off', { refused: '', mayLowerCommits: true }],
      ["SELECT pg_catalog.set_config('synchronous_commit', 'off', true)", { refused: '', mayLowerCommits: true }],
      ['ALTER SYSTEM SET fsync = off', { refused: 'fsync' }],
      ['DROP DATABASE postgres', { refused: 'database postgres' }],
      ['drop database if exists "postgres" with (force)', { refused: 'database postgres' }],
      ['ALTER DATABASE postgres RENAME TO old', { refused: 'database postgres' }],
      ['ALTER DATABASE postgres WITH ALLOW_CONNECTIONS false', { refused: 'database postgres' }],
      ["create user anna password 'x'", { roles: true }],
      ['ALTER ROLE "Anna" NOLOGIN', { roles: true, refused: '' }],
      ['DROP GROUP a, b', { roles: true }],
      ['GRANT a TO b', { roles: true }],
      ["DO $$BEGIN EXECUTE 'CREATE ROLE anna'; END$$", { roles: true }],
      ['ALTER USER postgres WITH NOSUPERUSER', { refused: 'role postgres' }],
      ["ALTER ROLE postgres PASSWORD 'x'", { roles: true, refused: '' }],
      ['SET synchronous_commit = on', { mayLowerCommits: false }],
      ['ALTER USER x IN DATABASE y SET synchronous_commit = off', { refused: '', mayLowerCommits: true }],
    ];
    for (const [sql, expected] of cases) expect(effects(sql), sql).toMatchObject(expected);
  });

  test('the quick look never misses what the tokens say, and neither fails on anything', async () => {
    const words = fc.constantFrom(
      'SET',
      'x',
      'LOCAL',
      ';',
      "'",
      '"',
      '$$',
      '/*',
      '*/',
      '--',
      '\n',
      'temp',
      'CREATE',
      'LISTEN',
      'E',
      '\\',
      '=',
      ' ',
      'set_config',
      '(',
      'commit',
      '\u00e9',
    );
    await fc.assert(
      fc.property(fc.array(words, { maxLength: 25 }), (parts) => {
        const sql = parts.join(' ');
        const seen = effects(sql);
        const told = analyse(sql);
        if (told !== null) expect(seen, sql).not.toBeNull();
      }),
      { numRuns: 3_000 },
    );
  });
});

test('a short text is analysed once, unless it may have a password', () => {
  const read = (sql: string): unknown => effectsOf(Buffer.from(sql), 0, sql.length);
  expect(read('SET work_mem = 100')).toBe(read('SET work_mem = 100'));
  for (const sql of ["ALTER ROLE anna PASSWORD 'secret'", `SET app.note = '${'x'.repeat(300)}'`])
    expect(read(sql)).not.toBe(read(sql));
});
