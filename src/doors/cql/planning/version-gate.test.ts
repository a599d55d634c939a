/** A cluster in the middle of an upgrade. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { startDoor } from '../conformance/test-door.test-support.ts';

const LONG_INSERT = `INSERT INTO t (k, c) VALUES (1, '${'x'.repeat(2_000)}')`;
const NEW = [
  'CREATE TABLE old (k int PRIMARY KEY, v int) WITH COMPACT STORAGE',
  "CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'case_sensitive': 'false'}",
  "CREATE CUSTOM INDEX ON t (v) USING 'org.apache.cassandra.index.sasi.SASIIndex'",
  "CREATE FUNCTION f(a int) CALLED ON NULL INPUT RETURNS int LANGUAGE javascript AS 'a'",
  'ALTER TYPE u ADD b int',
  'ALTER TABLE t DROP w USING TIMESTAMP 1',
  'CREATE MATERIALIZED VIEW m AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k)',
  LONG_INSERT,
  `BEGIN BATCH ${LONG_INSERT} APPLY BATCH`,
];

it('what an old node does not know waits for the last one to be upgraded', async () => {
  const door = await startDoor(1);
  onTestFinished(() => door.stop());
  const mixed = { ...door.router.view(), upgrade: { from: 1, waitsFor: ['node-3'] } };
  const view = vi.spyOn(door.router, 'view').mockReturnValue(mixed);
  const client = await door.connect();
  await client.query("CREATE KEYSPACE mixed WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await client.query('USE mixed');
  await client.query('CREATE TYPE u (a int)');
  await client.query('CREATE TABLE t (k int, c text, v text, w int, PRIMARY KEY (k, c))');
  await client.query("UPDATE t SET w = 1 WHERE k = 1 AND c IN ('a', 'b')");
  expect((await client.page('SELECT c FROM t WHERE k = 1 GROUP BY c', 1, null)).lines).toHaveLength(3);
  for (const text of NEW) expect((await client.query(text)).join(), text).toMatch(/^error 2200 .*node-3/);
  view.mockRestore();
  for (const text of NEW) expect((await client.query(text)).at(-1), text).toMatch(/^(done|schema)/);
});
