import type { Socket } from 'node:net';
import { expect, test } from 'vitest';
import type { DoorName } from '../../admin/console-api.ts';
import type { ConsoleNode } from '../console-node.ts';
import { DoorQueries } from './door-queries.ts';

/** 'sent' when the door has heard of it; else the code of the refusal. */
async function fateOf(name: DoorName, text: string, write = true): Promise<string> {
  let isSent = false;
  const connect = (socket: Socket) =>
    socket.once('data', () => {
      isSent = true;
      socket.destroy();
    });
  const node = { doors: [{ name, state: 'serving', connect }], onlyReadsRedis: () => false };
  const query = name === 'redis' ? { words: text.split(' '), write } : { text, write };
  const { code } = await new DoorQueries(node as unknown as ConsoleNode)
    .run(name, query, '', '')
    .catch((error) => error);
  return isSent ? 'sent' : code;
}

test.each([
  ['redis', ['select 3', 'MULTI', 'DISCARD', 'WATCH a', 'AUTH a b', 'HELLO 3', 'CLIENT reply off', 'SSUBSCRIBE a']],
  ['cql', ['USE shop', '/* first */ use "Shop";']],
  [
    'postgres',
    [
      'BEGIN',
      '; -- undo\n/* a /* b */ */ rollback;',
      'START TRANSACTION',
      'SET ROLE anna',
      'LISTEN a',
      'PREPARE p AS SELECT 1',
      'CREATE LOCAL TEMP TABLE orders ()',
      'CREATE TABLE pg_temp.orders ()',
      'SELECT * INTO TEMP orders FROM orders',
      "SELECT pg_catalog.set_config('search_path', lower('A'), false)",
      'SELECT pg_advisory_lock(1)',
      'SELECT pg_advisory_xact_lock(1) AS held',
      'WITH o AS (SELECT 1) SELECT * INTO TEMP t FROM o',
    ],
  ],
] as const)('what only changes a connection to the %s door is refused', async (door, texts) => {
  for (const text of texts) {
    expect([await fateOf(door, text), await fateOf(door, text, false)], text).toEqual(['BAD_REQUEST', 'BAD_REQUEST']);
  }
});

test.each([
  ['redis', ['SET select multi', 'CLIENT KILL ID 7', 'HELLO', 'SCRIPT FLUSH']],
  ['cql', ['BEGIN BATCH DELETE FROM a.b WHERE id = 1; APPLY BATCH']],
  [
    'postgres',
    [
      "ROLLBACK PREPARED 'a'",
      'DO $$BEGIN END$$',
      'CREATE TABLE temp ()',
      'INSERT INTO temp VALUES (1)',
      'SELECT 1 INTO temp FROM t',
      "SELECT set_config('app.user', 'a', true), f()",
      'NOTIFY a',
    ],
  ],
] as const)('what only looks like that reaches the %s door', async (door, texts) => {
  for (const text of texts) expect(await fateOf(door, text), text).toBe('sent');
});

test('read-only mode confirms nothing that its rollback would undo', async () => {
  for (const text of ['NOTIFY a', "SELECT pg_notify('a', '')", 'ANALYZE t', 'REINDEX TABLE t', 'CLUSTER t'])
    expect(await fateOf('postgres', text, false), text).toBe('FORBIDDEN');
});
