import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Client } from '../protocol/codes.ts';
import { message } from '../protocol/messages.ts';
import { raisedBind } from '../session/raised-bind.ts';
import { effectsOnceRaised } from './effects.ts';

function sent(sql: string): [string, boolean] {
  const bytes = Buffer.from(`..${sql}`);
  const effects = effectsOnceRaised(bytes, 2, bytes.length);
  return [bytes.toString('utf8', 2), effects?.mayLowerCommits ?? false];
}

test.each([
  ['SET LOCAL synchronous_commit TO OFF', 'SET LOCAL synchronous_commit TO on '],
  ['SELECT \'東\'; SET synchronous_commit TO"no"', 'SELECT \'東\'; SET synchronous_commit TO"on"'],
  [
    'SET synchronous_commit=0;SET synchronous_commit=$$local$$',
    'SET synchronous_commit=1;SET synchronous_commit=$$on$$   ',
  ],
  ["SELECT set_config('synchronous_commit', 'off', true)", "SELECT set_config('synchronous_commit', 'on' , true)"],
  [
    "ALTER ROLE a IN DATABASE b SET synchronous_commit = E'off'",
    "ALTER ROLE a IN DATABASE b SET synchronous_commit = E'on' ",
  ],
])('%s is raised, and costs no wait in the gateway', (sql, raised) => {
  expect(sent(sql)).toEqual([raised, false]);
});

test.each([
  'SET synchronous_commit = remote_apply',
  "SELECT set_config($1, $2, true); UPDATE t SET synchronous_commit = 'off'",
  "SELECT set_config($1, $2, true), 'SET synchronous_commit = off', $$SET synchronous_commit = off$$",
  "DO $$BEGIN UPDATE t SET synchronous_commit = 'off'; RAISE 'SET synchronous_commit = off'; END$$",
  "UPDATE loop SET synchronous_commit = 'off'",
  "DO $$BEGIN UPDATE t AS begin SET synchronous_commit = 'off'; END$$",
  "SET client_min_messages = error; INSERT INTO calls VALUES ('set_config', 'synchronous_commit', 'off', 1)",
  // One text where `standard_conforming_strings` is off, and behind a text with escapes.
  "INSERT INTO notes VALUES ('don\\'t; SET synchronous_commit = off; ')",
  "INSERT INTO notes VALUES (E'do'\n'n\\'t; SET synchronous_commit = off; ')",
  "-- note\rINSERT INTO notes VALUES ('\nSET synchronous_commit = off; ')",
  "CREATE FUNCTION f() RETURNS void LANGUAGE sql AS 'SET synchronous_commit = off'",
])('%s stays as it is', (sql) => {
  expect(sent(sql)[0]).toBe(sql);
});

test('a SET in a loop over locked rows is raised', () => {
  const sql = 'DO $$BEGIN FOR r IN SELECT FROM t FOR UPDATE LOOP SET synchronous_commit = off; END LOOP; END$$';
  expect(sent(sql)[0]).toBe(sql.replace('off', 'on '));
});

function bindOf(...values: string[]): Buffer {
  const count = Buffer.from([0, 0, 0, 0, 0, values.length]);
  const parameters = values.map((value) => Buffer.from([0, 0, 0, value.length, ...Buffer.from(value)]));
  return message(Client.bind, count, ...parameters, Buffer.alloc(2));
}

function bound(sql: string, ...values: string[]): Buffer | null {
  const effects = effectsOnceRaised(Buffer.from(sql), 0, sql.length);
  expect(effects?.mayLowerCommits).toBe(true);
  return raisedBind(bindOf(...values), 6, effects?.boundSettings ?? []);
}

test('all lower parameters of a Bind are raised at once', () => {
  const sql = "SELECT set_config($1, $4, true), set_config('synchronous_commit', $2, true), $3";
  expect(bound(sql, 'synchronous_commit', 'local', 'off', '0')).toEqual(
    bindOf('synchronous_commit', 'on', 'off', 'on'),
  );
});

test.each([
  "SELECT set_config('synchronous_commit', $1, true), set_config('jit', $1, true)",
  "INSERT INTO choices SELECT $1, set_config('synchronous_commit', $1, true)",
])('a parameter with a second use stays as it is: %s', (sql) => {
  expect(bound(sql, 'off')).toBeNull();
});

test('a malformed Bind is left to PostgreSQL', async () => {
  const bytes = fc.array(fc.constantFrom(0, 0, 0, 1, 2, 255), { maxLength: 24 });
  await fc.assert(
    fc.property(bytes, (rest) => {
      const bind = Buffer.from([0x42, 0, 0, 0, 0, 0, 0, ...rest]);
      expect(raisedBind(bind, 6, [{ name: 0, value: 1 }])).toBeNull();
    }),
  );
});
