/** What would limit access or change an answer, and cannot be honoured, is refused. What is served as strictly as asked is accepted. */
import { auth, Client, policies, type QueryOptions } from 'cassandra-driver';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { newRole } from '../../../cluster/access/role.ts';
import { makeVerifier } from '../../../cluster/access/scram.ts';
import { startDoor, type TestDoor } from './test-door.test-support.ts';
import type { WireClient } from './wire-client.test-support.ts';

const SASI = "'org.apache.cassandra.index.sasi.SASIIndex'";
const FOLDING = "'analyzer_class': 'org.apache.cassandra.index.sasi.analyzer.NonTokenizingAnalyzer'";

let door: TestDoor;
let root: WireClient;

const index = (column: string, using: string, options: string): string =>
  `CREATE CUSTOM INDEX i ON t (${column}) USING ${using} WITH OPTIONS = {${options}}`;

beforeAll(async () => {
  const passwords = [await makeVerifier('cassandra')];
  const roles = ['root', 'ann'].map((name) => newRole(name, { login: true, superuser: name === 'root', passwords }));
  door = await startDoor(1, undefined, 1, { roles });
  root = await door.connect('root');
  const body = "CALLED ON NULL INPUT RETURNS int LANGUAGE javascript AS '1'";
  await root.run(
    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'USE k',
    'CREATE TABLE t (p int PRIMARY KEY, a text, v vector<float, 2>)',
    ...['one(n int)', 'two(n int)', 'two(n text)'].map((signature) => `CREATE FUNCTION ${signature} ${body}`),
  );
});
afterAll(() => door.stop());

test.each([
  ["CREATE ROLE r WITH LOGIN = true AND ACCESS FROM CIDRS {'office'}", 'folkmoot user networks'],
  ["ALTER ROLE ann WITH ACCESS TO DATACENTERS {'nowhere'}", 'folkmoot user networks'],
  ["CREATE ROLE r WITH OPTIONS = {'valid_until': '2020-01-01'}", 'OPTIONS'],
  ['GRANT DROP ON ALL TABLES IN KEYSPACE k TO ann', 'ON KEYSPACE'],
  ['GRANT ALL ON ALL TABLES IN KEYSPACE k TO ann', 'ON KEYSPACE'],
  ['GRANT ALTER ON FUNCTION two(int) TO ann', 'two(text)'],
  [index('a', "'sai'", "'index_analyzer': 'standard'"), 'index_analyzer'],
  [index('a', "'sai'", "'case_sensitiv': 'false'"), 'case_sensitiv '],
  [index('a', "'sai'", "'constructor': 'x'"), 'constructor'],
  [index('v', "'sai'", "'similarity': 'euclidean'"), 'similarity '],
  [index('a', "'legacy_local_table'", "'ascii': 'true'"), 'ascii'],
  [index('a', SASI, "'case_sensitive': 'false'"), 'case_sensitive'],
  [index('a', SASI, `${FOLDING}, 'case_sensitive': 'no'`), 'case_sensitive'],
  [index('a', SASI, "'analyzed': 'true'"), 'StandardAnalyzer'],
  [index('a', SASI, `${FOLDING}, 'analyzed': 'false'`), 'analyzed'],
  ["CREATE INDEX i ON t (a) WITH OPTIONS = {'case_sensitive': 'false'}", 'case_sensitive'],
  ["CREATE INDEX i ON t (a) USING 'sai' WITH case_sensitive = false", 'case_sensitive'],
  ["CREATE INDEX i ON t (a) USING 'sai' WITH OPTIONS = 'case_sensitive: false'", 'map'],
])('%s is refused, and changes nothing', async (text, reason) => {
  onTestFinished(async () => void (await root.run('DROP INDEX IF EXISTS i', 'DROP ROLE IF EXISTS r')));
  const state = (): Promise<unknown> =>
    root.queryTogether('LIST ROLES', 'LIST ALL PERMISSIONS', 'SELECT * FROM system_schema.indexes');
  const before = await state();
  const [answer] = await root.query(text);
  expect(answer).toMatch(/^error 2200/);
  expect(answer).toContain(reason);
  expect(await state()).toEqual(before);
});

test.each([
  'ALTER ROLE ann WITH ACCESS TO ALL DATACENTERS AND ACCESS FROM ALL CIDRS AND OPTIONS = {}',
  'GRANT CREATE, SELECT, MODIFY ON ALL TABLES IN KEYSPACE k TO ann',
  'REVOKE ALL ON ALL TABLES IN KEYSPACE k FROM ann',
  'GRANT ALL ON FUNCTION one(int) TO ann',
  'GRANT EXECUTE ON FUNCTION two(int) TO ann',
  index('v', "'sai'", "'maximum_node_connections': '32', 'optimize_for': 'recall', 'source_model': 'bert'"),
  index('a', SASI, "'mode': 'CONTAINS', 'case_sensitive': 'true', 'max_compaction_flush_memory_in_mb': '64'"),
  index('a', SASI, `${FOLDING}, 'analyzed': 'true', 'case_sensitive': 'false'`),
])('%s is accepted', async (text) => {
  onTestFinished(async () => void (await root.run('DROP INDEX IF EXISTS i')));
  expect((await root.query(text)).join()).not.toMatch(/error/);
});

test('a driver that asks to act for another user is not served with the rights of its own', async () => {
  const driverFor = (actsFor: string): Client => {
    const client = new Client({
      contactPoints: [`127.0.0.1:${door.door.port}`],
      policies: { loadBalancing: new policies.loadBalancing.RoundRobinPolicy() },
      authProvider: new auth.DsePlainTextAuthProvider('root', 'cassandra', actsFor),
      isMetadataSyncEnabled: false,
    });
    onTestFinished(() => client.shutdown());
    return client;
  };
  await expect(driverFor('ann').connect()).rejects.toThrow('acting for another user');
  const [client, text] = [driverFor('root'), 'SELECT role FROM system_auth.roles'];
  // The driver has this option, but its types lack it.
  const asAnn = { executeAs: 'ann' } as QueryOptions;
  await expect(client.execute(text, [], asAnn)).rejects.toThrow('acting for another user');
  expect((await client.execute(text, [], { customPayload: { trace: Buffer.of(1) } })).rowLength).toBe(2);
});
