import { chmod, cp, mkdir, readdir, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { GATEWAY_POSTGRES_BIN } from '../../../test/support/probes.ts';
import { silentLogger } from '../../base/log.ts';
import { defaultsOf } from '../../postgres-rules/defaults.ts';
import { STATEMENT_COSTS } from '../../postgres-rules/names.ts';
import { MAKE_STATEMENT_COSTS } from '../../postgres-rules/statement-costs.ts';
import { FILES_OF_DATABASE } from '../extensions/needed-files.ts';
import { binaries, needsPostgres, oneValue, PATIENCE, systemUser, useServers } from './postgres.test-support.ts';
import { PostgresServer } from './postgres-server.ts';

const IS_DEBIANS = GATEWAY_POSTGRES_BIN.startsWith('/usr/lib/postgresql/');
const PRELOADED = 'SHOW shared_preload_libraries';

describe.skipIf(binaries === null)(`pg_stat_statements by default${needsPostgres}`, PATIENCE, () => {
  const rig = useServers();

  async function restart(server: PostgresServer, settings: Readonly<Record<string, string>>): Promise<void> {
    await server.setSettings(settings, true);
    await server.stop('fast');
    await server.startPrimary();
  }

  test('is loaded in clusters formed at version 7, unless users name other libraries', async () => {
    const server = await rig.primary('a');
    expect(await server.setSettings(defaultsOf(6), true)).toEqual([]);
    expect(await server.setSettings(defaultsOf(7), true)).toEqual(['shared_preload_libraries']);
    await restart(server, defaultsOf(7));
    expect(await oneValue(server, PRELOADED)).toBe('pg_stat_statements');
    await restart(server, { ...defaultsOf(7), shared_preload_libraries: '' });
    expect(await oneValue(server, PRELOADED)).toBe('');
  });

  test('is read without its extension, and keeps no password', async () => {
    const server = await rig.primary('a');
    await restart(server, defaultsOf(7));
    await server.query('ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO pg_monitor');
    await server.query(MAKE_STATEMENT_COSTS);
    expect(await oneValue(server, `SELECT proacl FROM pg_proc WHERE proname = '${STATEMENT_COSTS}'`)).toBeNull();
    expect(await server.query(FILES_OF_DATABASE)).toEqual([['extension', 'plpgsql']]);
    for (const sql of [
      "SET pg_stat_statements.track = 'top'",
      "CREATE ROLE anna PASSWORD 'secret'; SELECT length('secret')",
      "ALTER ROLE anna PASSWORD 'secret'",
      "DO $$BEGIN ALTER ROLE anna PASSWORD 'secret'; PERFORM upper('secret'); END$$",
      'CREATE FOREIGN DATA WRAPPER w; CREATE SERVER s FOREIGN DATA WRAPPER w',
      "CREATE USER MAPPING FOR anna SERVER s OPTIONS (password 'secret')",
      "CREATE SUBSCRIPTION sub CONNECTION 'password=secret' PUBLICATION p WITH (connect = false)",
      "ALTER ROLE anna PASSWORD 'secret'; CREATE TABLE t AS SELECT 1; COPY t FROM PROGRAM 'true'",
      "ALTER ROLE anna PASSWORD 'secret'; PREPARE p AS SELECT 1, 2; EXECUTE p",
      // Older versions keep the whole text that an EXPLAIN came in (docs/operations/postgres.md).
      server.majorVersion < 17 ? '' : "ALTER ROLE anna PASSWORD 'secret'; EXPLAIN ANALYZE SELECT 1, 2, 3",
    ])
      await server.query(sql);
    const texts = (await server.query(`SELECT query FROM ${STATEMENT_COSTS}(true)`)).flat();
    expect(texts).toContain('SELECT length($1)');
    expect(texts.filter((text) => text?.includes('secret'))).toEqual([]);
    await server.query('CREATE EXTENSION pg_stat_statements');
  });

  test.skipIf(!IS_DEBIANS)('is left out at the next start when the machine no longer has it', async () => {
    const [root, programs] = [join(rig.folder, 'machine'), dirname(GATEWAY_POSTGRES_BIN)];
    for (const folder of [rig.folder, dirname(rig.folder)]) await chmod(folder, 0o755);
    await cp(GATEWAY_POSTGRES_BIN, join(root, GATEWAY_POSTGRES_BIN), { recursive: true });
    await mkdir(join(root, programs, 'lib'));
    await symlink('/usr/share', join(root, 'usr/share'));
    for (const file of await readdir(join(programs, 'lib')))
      await symlink(join(programs, 'lib', file), join(root, programs, 'lib', file));
    const own = { ...(binaries as NonNullable<typeof binaries>), folder: join(root, GATEWAY_POSTGRES_BIN) };
    const server = await PostgresServer.open({
      folder: join(rig.folder, 'a'),
      binaries: own,
      user: systemUser,
      logger: silentLogger,
    });
    onTestFinished(() => server.fence());
    await server.initialize();
    await restart(server, defaultsOf(7));
    await server.query(MAKE_STATEMENT_COSTS);
    expect(await oneValue(server, PRELOADED)).toBe('pg_stat_statements');
    await server.stop('fast');
    await rm(join(root, programs, 'lib', 'pg_stat_statements.so'));
    await server.startPrimary();
    await server.query(MAKE_STATEMENT_COSTS);
    expect(await oneValue(server, PRELOADED)).toBe('');
  });
});
