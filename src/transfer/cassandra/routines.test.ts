import { expect, onTestFinished, test } from 'vitest';
import { startDoor } from '../../doors/cql/conformance/test-door.test-support.ts';
import { importCassandra } from './import-cassandra.ts';
import { CqlServer } from './server.ts';

test('an import names the functions that it leaves out, and copies the rest', async () => {
  const [from, to] = [await startDoor(1), await startDoor(1)];
  onTestFinished(async () => void (await Promise.all([from.stop(), to.stop()])));
  const client = await from.connect();
  await client.query("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
  await client.query('CREATE TABLE k.t (p int PRIMARY KEY)');
  await client.query('INSERT INTO k.t (p) VALUES (1)');
  await client.query("CREATE FUNCTION k.twice (a int) CALLED ON NULL INPUT RETURNS int LANGUAGE javascript AS '2 * a'");
  const lines: string[] = [];
  const source = new CqlServer(`cassandra://127.0.0.1:${from.door.port}/k`);
  const target = new CqlServer(`cassandra://127.0.0.1:${to.door.port}`);
  expect(await importCassandra({ source, target, print: (line) => lines.push(line) })).toBe(false);
  expect(lines.join()).toMatch(/left out: function "?k"?\."?twice"?\(int\)/);
  expect(await (await to.connect()).query('SELECT p FROM k.t')).toContain('= 1');
});
