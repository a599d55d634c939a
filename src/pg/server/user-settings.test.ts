import { mkdir, mkdtemp, readFile, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { CODE_SETTINGS, COMMAND_SETTINGS, FILE_SETTINGS, MANAGED_SETTINGS } from '../../postgres-rules/settings.ts';
import { findLibraries } from './binaries.ts';
import { Configuration } from './configuration.ts';
import { prepareFolders } from './folders.ts';
import { binaries, needsPostgres } from './postgres.test-support.ts';
import { SETTINGS } from './settings.ts';
import { alwaysKept, refusalOf, withoutRefused } from './user-settings.ts';

let folder = '';
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'fm-user-settings-'));
});
afterEach(() => rm(folder, { recursive: true, force: true }));

test('nobody but the cluster sets what runs commands, loads code or names files, in whatever letters', async () => {
  const names = [...COMMAND_SETTINGS, ...CODE_SETTINGS, ...FILE_SETTINGS];
  for (const name of names) {
    for (const spelled of [name, name.toUpperCase(), `${name.charAt(0).toUpperCase()}${name.slice(1)}`]) {
      expect(await refusalOf(spelled, '/bin/true', null), spelled).toMatch(/managed/);
    }
    // Neither quotes nor spaces make another name of it.
    for (const spelled of [`"${name}"`, `'${name}'`, ` ${name}`, `${name} `, `${name}\n`]) {
      expect(await refusalOf(spelled, '/bin/true', null), spelled).toMatch(/no setting like/);
    }
  }
  expect(await refusalOf('work_mem', '8MB', null)).toBeNull();
});

test('no setting keeps the node from reading in the log what a standby lacks', async () => {
  expect(await refusalOf('log_error_verbosity', 'TERSE', null)).toMatch(/in a cluster/);
  expect(await refusalOf('Log_Min_Messages', ' fatal', null)).toMatch(/in a cluster/);
  expect(await refusalOf('log_error_verbosity', 'verbose', null)).toBeNull();
  expect(await refusalOf('log_min_messages', 'log', null)).toBeNull();
  for (const list of ['fatal, autovacuum:warning', 'warning,startup:PANIC', '"walreceiver:fatal", log'])
    expect(await refusalOf('log_min_messages', list, null)).toMatch(/in a cluster/);
  expect(await refusalOf('log_min_messages', 'warning, autovacuum:debug1', null)).toBeNull();
});

test("PostgreSQL's restrictions of TLS are refused, unless the gateway keeps them anyway", async () => {
  expect(await refusalOf('ssl_min_protocol_version', 'TLSv1.3', null)).toMatch(/no effect/);
  expect(await refusalOf('SSL_CRL_FILE', 'revoked.pem', null)).toMatch(/no effect/);
  expect(await refusalOf('ssl_min_protocol_version', 'TLSv1.2', null)).toBeNull();
});

test('the gateway refuses in ALTER SYSTEM what is fixed on the command line', () => {
  const fixed = SETTINGS.filter(({ kind }) => kind !== 'default').map(({ name }) => name);
  expect(fixed.filter((name) => !MANAGED_SETTINGS.has(name))).toEqual([]);
});

test('libraries are loaded by name from the folder of PostgreSQL alone', async () => {
  await mkdir(join(folder, 'plugins'));
  await writeFile(join(folder, 'counts.so'), '');
  await writeFile(join(folder, 'plugins', 'harmless.so'), '');
  const refusal = (value: string, name = 'shared_preload_libraries') => refusalOf(name, value, folder);
  for (const value of ['counts', ' counts , "counts"', '$libdir/counts', 'counts.so', '$libdir/plugins/harmless', '']) {
    expect(await refusal(value), value).toBeNull();
  }
  expect(await refusal('harmless', 'local_preload_libraries')).toBeNull();
  for (const value of [
    '/tmp/x.so',
    '../x',
    'counts,/tmp/x',
    '$libdir/../x',
    '"/tmp/x"',
    'counts,,counts',
    './counts',
  ]) {
    expect(await refusal(value), value).toMatch(/without a path/);
  }
  expect(await refusal('/tmp/x', 'Session_Preload_Libraries')).toMatch(/without a path/);
  expect(await refusal('count')).toMatch(/no library count /);
  expect(await refusal('harmless')).toMatch(/no library/);
});

test('lines that ALTER SYSTEM or older software wrote are taken out when they are refused', async () => {
  const kept = "# Do not edit\nwork_mem = '8MB'\nshared_preload_libraries = 'counts'\nmy.own = 'it''s # here'\n";
  await writeFile(join(folder, 'counts.so'), '');
  const bad = "Archive_Command = '/bin/true'\njit_provider=other\nlocal_preload_libraries = '/tmp/x'\n";
  expect(await withoutRefused(bad + kept, folder)).toBe(kept);
});

test('what older software has stored of such settings is not brought back by a start', async () => {
  const folders = await prepareFolders(join(folder, 'postgres'), null);
  await writeFile(join(folders.conf, 'users.conf'), "work_mem = '8MB'\njit_provider = '../../../tmp/x'\n");
  await Configuration.open(folders, null, 'test');
  expect(await readFile(join(folders.conf, 'users.conf'), 'utf8')).toBe("work_mem = '8MB'\n");
});

test.skipIf(binaries === null)(`the libraries of a real PostgreSQL are found${needsPostgres}`, async () => {
  const libraries = binaries === null ? null : await findLibraries(binaries);
  expect(libraries).not.toBeNull();
  expect(await refusalOf('shared_preload_libraries', 'auto_explain,pg_stat_statements', libraries)).toBeNull();
  expect(await refusalOf('shared_preload_libraries', 'pg_stat_statement', libraries)).toMatch(/no library/);
});

test('without the settings of users a server still has those that its replication slots want', () => {
  const settings = { shared_buffers: '7TB', WAL_LEVEL: 'logical', max_replication_slots: '40', work_mem: '5MB' };
  expect(alwaysKept(settings)).toEqual({ WAL_LEVEL: 'logical', max_replication_slots: '40' });
});

test('a library that is listed but answers ENOENT does not cost its setting', async () => {
  await symlink('away', join(folder, 'pg_stat_statements.so'));
  const text = "shared_preload_libraries = 'pg_stat_statements'\n";
  await expect(withoutRefused(text, folder)).rejects.toMatchObject({ code: 'ESTALE' });
});

test.each(['tcp_keepalives_idle', 'TCP_keepalives_interval', 'tcp_keepalives_count', 'tcp_user_timeout'])(
  '%s is refused with the option that does reach clients',
  async (name) => expect(await refusalOf(name, '60', null)).toMatch(/no effect.*--keepalive-ms/),
);
