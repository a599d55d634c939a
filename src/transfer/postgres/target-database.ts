/**
 * The database that an archive is restored into. pg_restore brings only the contents, though the locale and the settings decide how
 * they sort and read. So a missing database is created as the archive has it, and an existing one must be like that.
 */
import { FolkmootError } from '../../base/errors.ts';
import { type Database, maintenanceDatabase, nameOf, type RunOptions, run } from './client-programs.ts';
import { databaseStatements, differences, quotedName } from './database-facts.ts';

/** A name that no schema can have. pg_restore tells of the database whatever is selected. */
const NO_SCHEMA = '--schema=pg_none';

export interface Archive {
  /** Undefined for one that is given as input. */
  readonly path: string | undefined;
  readonly input?: RunOptions['input'];
}

export interface Target {
  readonly database: Database;
  /** Differences are warnings. */
  readonly isForced: boolean;
  print(line: string): void;
}

/** Runs `restore` once the database is fit for it. A database that was created for it is dropped again if it fails. */
export async function withTargetDatabase(
  { path, input }: Archive,
  target: Target,
  restore: () => Promise<unknown>,
): Promise<void> {
  const { database, print } = target;
  const name = nameOf(database);
  const script = await run('pg_restore', ['--create', NO_SCHEMA, '--file=-', ...(path ? [path] : [])], { input });
  const wanted = databaseStatements(script, name);
  const found = await statementsOf(database);
  if (found !== 'missing') {
    refuseDifferences(
      found instanceof Error
        ? [`the database cannot be compared with the dump: ${found.message}`]
        : differences(wanted, found),
      target,
    );
    await restore();
    return;
  }
  const [create = `CREATE DATABASE ${quotedName(name)}`, ...properties] = wanted;
  let isCreated = false;
  try {
    await execute(database, [create]);
    isCreated = true;
    await execute(database, properties);
  } catch (cause) {
    if (isCreated) await drop(target);
    if (!(cause instanceof FolkmootError && cause.code === 'BAD_REQUEST')) throw cause;
    const cure =
      'Remove the cause. Or create the database yourself, and add --force if it has to differ from the dump.';
    throw new FolkmootError(
      'BAD_REQUEST',
      `the database ${name} cannot be made as the dump has it: ${cause.message}`,
      cure,
      { cause },
    );
  }
  await restore().catch(async (error: unknown) => {
    await drop(target);
    throw error;
  });
  print(`database ${name} created, with the locale, owner, settings and privileges that the dump has`);
}

/** What would make a database of this name like the one that is read. */
export async function readDatabaseStatements(database: Database, name: string, ...flags: string[]): Promise<string[]> {
  const script = await run('pg_dump', ['--create', '--schema-only', '--exclude-schema=*', ...flags], { database });
  return databaseStatements(script, name);
}

/** An error where pg_dump cannot tell, as when it is older than the server. */
async function statementsOf(database: Database): Promise<string[] | 'missing' | FolkmootError> {
  try {
    return await readDatabaseStatements(database, nameOf(database));
  } catch (error) {
    if (!(error instanceof FolkmootError)) throw error;
    if (/FATAL: database ".*" does not exist/.test(error.message)) return 'missing';
    if (error.message.includes('connection to server')) throw error;
    return error;
  }
}

function refuseDifferences(all: readonly string[], { database, isForced, print }: Target): void {
  for (const difference of all) print(`${isForced ? 'warning' : 'difference'}: ${difference}`);
  if (all.length === 0 || isForced) return;
  throw new FolkmootError(
    'CONFLICT',
    `the database ${nameOf(database)} is not as the dump has it, so nothing was imported`,
    'Name a database that does not exist, and it is created from the dump. To import into this one as it is, add --force.',
  );
}

async function drop({ database, print }: Target): Promise<void> {
  const name = nameOf(database);
  await execute(database, [`DROP DATABASE ${quotedName(name)}`]).catch((error: Error) =>
    print(`warning: the empty database ${name} is left behind: ${error.message}`),
  );
}

async function execute(beside: Database, statements: readonly string[]): Promise<void> {
  const input = ["SET client_encoding = 'UTF8'", ...statements].map((statement) => `${statement};\n`);
  await run('psql', ['--no-psqlrc', '--set=ON_ERROR_STOP=1'], { database: maintenanceDatabase(beside), input });
}
