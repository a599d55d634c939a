/** A copy of masked values would pass for the data, so imports and exports need UNMASK. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { newRole } from '../../cluster/access/role.ts';
import { makeVerifier } from '../../cluster/access/scram.ts';
import { startDoor, type TestDoor } from '../../doors/cql/conformance/test-door.test-support.ts';
import { exportCsv } from '../csv/export-csv.ts';
import { importCassandra } from './import-cassandra.ts';
import { CqlServer } from './server.ts';

let from: TestDoor;
let to: TestDoor;

beforeAll(async () => {
  const passwords = [await makeVerifier('cassandra')];
  const roles = ['root', 'reader', 'auditor'].map((name) =>
    newRole(name, { login: true, superuser: name === 'root', passwords }),
  );
  [from, to] = [await startDoor(1, undefined, 1, { roles }), await startDoor(1)];
  await (await from.connect('root')).run(
    "CREATE KEYSPACE m WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    'CREATE TABLE m.t (k int PRIMARY KEY, v text MASKED WITH DEFAULT)',
    "INSERT INTO m.t (k, v) VALUES (1, 'clear')",
    'GRANT SELECT, SELECT_MASKED ON KEYSPACE m TO reader',
    'GRANT SELECT, UNMASK ON KEYSPACE m TO auditor',
  );
});
afterAll(() => Promise.all([from.stop(), to.stop()]));

test.each(['Folkmoot', 'Cassandra'])(
  'from %s, only a user with UNMASK imports or exports a masked table',
  async (kind) => {
    const folder = mkdtempSync(join(tmpdir(), 'folkmoot-masks-'));
    const [file, print] = [join(folder, 't.csv'), vi.fn()];
    const client = await to.connect();
    onTestFinished(async () => {
      rmSync(folder, { recursive: true });
      await client.run('DROP KEYSPACE IF EXISTS m');
    });
    const sourceOf = (user: string): CqlServer => {
      const source = new CqlServer(`cassandra://${user}@127.0.0.1:${from.door.port}/m/t`);
      // The door answers LIST as Cassandra does.
      return kind === 'Folkmoot' ? source : Object.assign(source, { isFolkmoot: async () => false });
    };
    const importAs = (user: string): Promise<boolean> =>
      importCassandra({
        source: sourceOf(user),
        target: new CqlServer(`cassandra://127.0.0.1:${to.door.port}`),
        print,
      });

    const refusal = { code: 'UNAUTHORIZED', cure: expect.stringContaining('UNMASK') };
    await expect(importAs('reader')).rejects.toMatchObject(refusal);
    await expect(exportCsv(sourceOf('reader'), file, print)).rejects.toMatchObject(refusal);
    expect([readdirSync(folder), await client.query('SELECT * FROM m.t')]).toEqual([
      [],
      [expect.stringMatching(/^error/)],
    ]);

    for (const user of ['auditor', 'root']) {
      expect(await importAs(user)).toBe(true);
      await exportCsv(sourceOf(user), file, print);
      expect([await client.run('SELECT v FROM m.t'), readFileSync(file, 'utf8')]).toEqual([
        ["= 'clear'"],
        '1,clear\r\n',
      ]);
    }
    expect(print.mock.calls.join()).not.toContain('UNMASK');
  },
  15_000,
);
