/** Copies one database from a recovered server into the primary. It gets its name only when it is complete. */

import { createHash } from 'node:crypto';
import { connect } from 'node:net';
import { join } from 'node:path';
import { FolkmootError } from '../../base/errors.ts';
import { ownParameters } from '../../postgres-rules/own-session.ts';
import { conninfoOf, quotedName } from '../server/configuration.ts';
import { makePrivate, SOCKET_NAME } from '../server/folders.ts';
import type { Row } from '../server/local-server.ts';
import type { RecoveryPlace } from '../server/postgres-server.ts';
import { runProgram } from '../server/programs.ts';
import { PostgresError, WireClient } from '../server/wire-client.ts';
import { OWN_SEARCH_PATH, setSearchPath } from './dump-search-path.ts';

export interface DatabaseCopy extends RecoveryPlace {
  readonly name: string;
  readonly as: string;
  /** The socket folder of the recovered server. The node's own server is the primary. */
  readonly source: string;
  readonly signal: AbortSignal;
  readonly reserve: (name: string) => Promise<boolean>;
}

/** Transactions that were only prepared at the seal would keep the database locked. */
const ROLLBACKS =
  "SELECT format('ROLLBACK PREPARED %L', gid) FROM pg_prepared_xacts WHERE database = current_database()";

const NO_SUCH_DATABASE = '3D000';
const RESTORE_FLAGS = ['--create', '--exit-on-error', '--no-subscriptions', '--no-tablespaces'];

export async function copyDatabase(copy: DatabaseCopy): Promise<void> {
  const { name, as, source, folders, binaries, user, signal, reserve } = copy;
  // The same at the next attempt, which removes what this one may leave.
  const interim = `folkmoot_restoring_${createHash('sha256').update(as).digest('hex').slice(0, 8)}`;
  const drop = `DROP DATABASE IF EXISTS ${interim} WITH (FORCE)`;
  const dump = join(folders.recovery, 'dump');
  const run = (program: string, socketFolder: string, database: string, ...list: string[]): Promise<string> => {
    const server = conninfoOf({ socketFolder, applicationName: 'folkmoot restore' });
    const to = `--dbname=${server} dbname=${database} connect_timeout=60 options='-c default_transaction_read_only=off'`;
    return runProgram(binaries, program, [to, ...list], user, signal);
  };
  const taken = new FolkmootError('BAD_REQUEST', `the database "${as}" exists`, 'Choose another name with --as.');
  try {
    const rollbacks = await execute(source, name, ROLLBACKS);
    await execute(source, name, ...rollbacks.map(([sql]) => sql ?? ''));
    // Renamed before the dump, so that its owner, locale, grants and settings come along.
    const rename = `ALTER DATABASE ${quotedName(name)} RENAME TO ${interim}`;
    await execute(source, name === 'postgres' ? 'template1' : 'postgres', drop, rename);
    await makePrivate(dump, user);
    await run('pg_dump', source, interim, '--format=directory', '--compress=1', '--no-sync', `--file=${dump}`);
    const load = async (): Promise<void> => {
      await execute(folders.socket, 'postgres', drop);
      await run('pg_restore', folders.socket, 'postgres', ...RESTORE_FLAGS, dump);
    };
    // The empty path comes first: with it no name can mean another object than it did.
    await load().catch(async (error: Error) => {
      if (!/(?:function|relation|type|operator) .*does not exist/.test(error.message)) throw error;
      const [[literal] = []] = await execute(source, interim, OWN_SEARCH_PATH);
      if (!(await setSearchPath(dump, literal ?? "''"))) throw error;
      await load();
    });
    if (!(await reserve(as))) throw taken;
    await execute(folders.socket, 'postgres', `ALTER DATABASE ${interim} RENAME TO ${quotedName(as)}`);
  } catch (cause) {
    if (!signal.aborted) await execute(folders.socket, 'postgres', drop).catch(() => undefined);
    if (cause === taken) throw taken;
    if (cause instanceof PostgresError && cause.sqlstate === NO_SUCH_DATABASE) {
      const cure = 'It was created, renamed or dropped close to that time. Choose another --time.';
      throw new FolkmootError('NOT_FOUND', `the backup has no database "${name}" at that instant`, cure, { cause });
    }
    const text = `the database "${name}" was not restored: ${(cause as Error).message}`;
    throw new FolkmootError('BAD_REQUEST', text, 'Provide the roles and extensions that it uses, and try again.', {
      cause,
    });
  }

  async function execute(socketFolder: string, database: string, ...statements: string[]): Promise<readonly Row[]> {
    const socket = connect({ path: join(socketFolder, SOCKET_NAME), signal });
    const client = await WireClient.open(socket, { ...ownParameters(binaries.majorVersion), database });
    try {
      let rows: readonly Row[] = [];
      for (const sql of statements) rows = await client.query(sql);
      return rows;
    } finally {
      client.close();
    }
  }
}
