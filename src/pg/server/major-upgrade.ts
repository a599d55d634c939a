/**
 * Makes data of a newer major version with pg_upgrade. It copies `data/` into `data.part/` and never links, so the old
 * data stays usable whatever happens, until the caller replaces it.
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { SUBSCRIPTION_GUARD } from '../../postgres-rules/names.ts';
import { DROP_STATEMENT_COSTS } from '../../postgres-rules/statement-costs.ts';
import type { Binaries } from './binaries.ts';
import { replaceFile } from './configuration.ts';
import { makePrivate, type ServerFolders, syncTree } from './folders.ts';
import { Guardian } from './guardian.ts';
import { environment } from './postmaster.ts';
import { makeDatabase } from './programs.ts';
import { asUser, type SystemUser } from './system-user.ts';

export interface UpgradeOptions {
  readonly from: Binaries;
  readonly to: Binaries;
  readonly folders: ServerFolders;
  readonly clusterName: string;
  readonly user: SystemUser | null;
  /** The old server's answer to {@link LEFT_BEHIND}. */
  readonly leftBehind: string;
  readonly signal: AbortSignal;
}

/**
 * Gives statements, one a line, for what pg_upgrade does not carry over: settings of roles in template0. Without them the
 * gateway would take a role that the cluster removes during the upgrade for one just made by SQL. Roles keep their oids.
 */
export const LEFT_BEHIND = `SELECT string_agg(format(
    'INSERT INTO pg_db_role_setting SELECT oid, %s, convert_from(decode(%L, ''hex''), ''UTF8'')::text[] '
    'FROM pg_database WHERE datname = ''template0''', setrole, encode(convert_to(setconfig::text, 'UTF8'), 'hex')), chr(10))
  FROM pg_db_role_setting s JOIN pg_database d ON d.oid = s.setdatabase WHERE datname = 'template0' AND setrole <> 0`;

/** From version 17 on, pg_upgrade refuses a logical slot that has not read all commits of its database, so those get none. */
const DATABASES_TO_CLEAR = `SELECT 'database:' || encode(namesend(datname), 'hex') FROM pg_database d
  WHERE datallowconn AND datconnlimit <> -2 AND NOT EXISTS (SELECT FROM pg_replication_slots
    WHERE datoid = d.oid AND current_setting('server_version_num')::int >= 170000)`;
/**
 * As members of a built-in extension the gateway's objects are in no dump, but their privileges are, and would not load. The
 * gateway makes them anew in whichever version serves next.
 */
const DROP_HIDDEN_OBJECTS = `DO $$DECLARE object text; BEGIN FOR object IN
  SELECT type || ' ' || identity FROM pg_depend, pg_identify_object(classid, objid, 0)
    WHERE refclassid = 'pg_extension'::regclass AND refobjid = (SELECT oid FROM pg_extension WHERE extname = 'plpgsql')
      AND deptype = 'e' AND identity ~ '^(pg_catalog[.])?${SUBSCRIPTION_GUARD}' ORDER BY type
  LOOP EXECUTE 'ALTER EXTENSION plpgsql DROP ' || object; EXECUTE 'DROP ' || object; END LOOP; END$$`;

/** Runs its arguments, and kills their process group when standard input closes, as it does when the node dies. */
const TETHERED = 'exec 3<&0; { read -r line <&3; kill -KILL 0; } >/dev/null 2>&1 & "$@" </dev/null 2>&1';
const REASON_CHARS_MAX = 600;
/** pg_upgrade makes the roles by statements with their password hashes, which pg_stat_statements would keep for monitoring roles. */
const UNRECORDED = '-c pg_stat_statements.track=none -c log_statement=none -c log_min_duration_statement=-1';

/** The old server was shut down cleanly as a primary. Resolves when `data.part/` is complete and durable. */
export async function upgradeData(options: UpgradeOptions): Promise<void> {
  const { to, folders, clusterName, user, signal } = options;
  await rm(folders.part, { recursive: true, force: true });
  await makePrivate(folders.part, user);
  await makeDatabase(to, folders.part, user, signal);
  const automatic = await readFile(join(folders.data, 'postgresql.auto.conf'), 'utf8');
  await replaceFile(join(folders.part, 'postgresql.auto.conf'), automatic, user);
  // pg_upgrade starts a server on each folder, outside its process group.
  const guardians: Guardian[] = [];
  try {
    for (const dataFolder of [folders.data, folders.part]) {
      guardians.push(await Guardian.start({ dataFolder, clusterName }, user));
    }
    await dropHiddenObjects(options);
    await runUpgrade(options);
    await runAlone(options, 'new', 'postgres', options.leftBehind.split('\n'));
  } finally {
    await Promise.all(guardians.map((guardian) => guardian.release()));
  }
  await syncTree(folders.part);
}

async function runUpgrade({ from, to, folders, clusterName, user, signal }: UpgradeOptions): Promise<void> {
  signal.throwIfAborted();
  // With the real configuration the old server keeps its standbys' log, and a setting that the new version rejects fails
  // here, not after the old data is gone. The path is relative because it passes through two shells.
  const settings = `-c config_file=../conf/postgresql.conf -c synchronous_standby_names= -c cluster_name=${clusterName}`;
  const list = [
    ...['--old-bindir', from.folder, '--old-datadir', folders.data, '--old-options', settings],
    ...['--new-bindir', to.folder, '--new-datadir', folders.part, '--new-options', `${settings} ${UNRECORDED}`],
    ...['--username', 'postgres', '--socketdir', folders.socket],
  ];
  const workFolder = join(folders.root, 'upgrade');
  await rm(workFolder, { recursive: true, force: true });
  await makePrivate(workFolder, user);
  const child = spawn('/bin/sh', ['-c', TETHERED, 'folkmoot-upgrade', join(to.folder, 'pg_upgrade'), ...list], {
    cwd: workFolder,
    detached: true,
    stdio: ['pipe', 'pipe', 'ignore'],
    env: environment(),
    ...asUser(user),
  });
  try {
    const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'exit', { signal })]);
    if (code === 0) return await rm(workFolder, { recursive: true, force: true });
    // Its reports lie in the new folder, which is about to be deleted.
    await rename(join(folders.part, 'pg_upgrade_output.d'), join(workFolder, 'reports')).catch(() => undefined);
    throw new Error(`pg_upgrade failed: ${reasonIn(output)} (its reports are in ${workFolder})`);
  } finally {
    child.stdin.destroy();
  }
}

/** What follows the last step that went well. */
function reasonIn(output: string): string {
  const lines = output.split('\n');
  const rest = lines.slice(lines.findLastIndex((line) => line.endsWith(' ok')) + 1).join(' ');
  return rest
    .replaceAll(/\S*pg_upgrade_output\.d\S*\//g, '')
    .replaceAll(/\s+/g, ' ')
    .trim()
    .slice(0, REASON_CHARS_MAX);
}

async function dropHiddenObjects(options: UpgradeOptions): Promise<void> {
  const output = await runAlone(options, 'old', 'postgres', [DATABASES_TO_CLEAR]);
  for (const [, hex = ''] of output.matchAll(/"database:([0-9a-f]+)"/g)) {
    // A database without PL/pgSQL has none. After any other failure, pg_upgrade tells whether they are in its way.
    await runAlone(options, 'old', Buffer.from(hex, 'hex').toString(), [
      DROP_STATEMENT_COSTS,
      DROP_HIDDEN_OBJECTS,
    ]).catch(() => options.signal.throwIfAborted());
  }
}

/** In single-user mode, where no event trigger fires and no commit waits for a standby. Resolves with what was printed. */
async function runAlone(
  { from, to, folders, user, signal }: UpgradeOptions,
  which: 'old' | 'new',
  database: string,
  statements: readonly string[],
): Promise<string> {
  const [{ folder }, data] = which === 'old' ? [from, folders.data] : [to, folders.part];
  const settings = ['exit_on_error=on', 'search_path=pg_catalog', 'default_transaction_read_only=off'];
  const configuration = `config_file=${join(folders.conf, 'postgresql.conf')}`;
  const flags = [configuration, 'synchronous_standby_names=', ...settings].flatMap((setting) => ['-c', setting]);
  const run = promisify(execFile)(join(folder, 'postgres'), ['--single', '-D', data, ...flags, '--', database], {
    cwd: '/',
    env: environment(),
    signal,
    ...asUser(user),
  });
  const lines = statements.map((sql) => `${sql.replaceAll('\n', ' ')}\n`);
  // A server that ends early is reported by its exit code.
  run.child.stdin?.on('error', () => undefined).end(lines.join(''));
  return (await run).stdout;
}
