/**
 * The rows, sequences and large objects of all SQL databases. A copy of a database would also bring back what was altered or dropped,
 * but putting it in place ends every session. So objects that are newer than the snapshot are dropped, and any other change of the
 * schema is refused.
 */
import { postgresGroupsOf } from '../../admin/cluster-status.ts';
import { FolkmootError } from '../../base/errors.ts';
import { PostgresConnection } from '../../clients/postgres/postgres-connection.ts';
import { quotedName } from '../../pg/server/configuration.ts';
import type { Row } from '../../pg/server/local-server.ts';
import { PostgresError } from '../../pg/server/wire-client.ts';
import { diallerOf } from '../secure-sockets.ts';
import { allEnded, type DoorData, type Visit } from './door-data.ts';
import { DATABASES, HOLDERS, OBJECTS } from './sql-catalog.ts';
import { type Holder, holderOf, LARGE_OBJECTS } from './sql-holders.ts';

type Session = (sql: string) => Promise<readonly Row[]>;

interface SavedDatabase {
  readonly name: string;
  /** Definitions by name. */
  readonly objects: ReadonlyMap<unknown, unknown>;
  readonly holders: readonly (Holder & { readonly contents: string; readonly digest: string })[];
}

const TIMEOUT_MS = 60_000;
const LOCK_TIMEOUT_MS = 5_000;
const LOCK_NOT_AVAILABLE = '55P03';
/** Values must have the same exact text at each visit, whatever a test has set for the database. The role `replica` turns off triggers and foreign keys. */
const SETTINGS = Object.entries({
  search_path: 'pg_catalog',
  session_replication_role: 'replica',
  standard_conforming_strings: 'on',
  extra_float_digits: '3',
  DateStyle: 'ISO',
  IntervalStyle: 'postgres',
  TimeZone: 'UTC',
  bytea_output: 'hex',
  jit: 'off',
  statement_timeout: '0',
  lock_timeout: String(LOCK_TIMEOUT_MS),
})
  .map(([name, value]) => `SET LOCAL ${name} = '${value}';`)
  .join(' ');

export async function readSql(visit: Visit): Promise<DoorData> {
  const saved: SavedDatabase[] = [];
  for (const name of await databasesOf(visit, connect(visit, 'postgres'))) saved.push(await readDatabase(visit, name));
  return {
    async prepare(later) {
      const session = connect(later, 'postgres');
      const found = await databasesOf(later, session);
      refuseLosses(saved.filter(({ name }) => !found.includes(name)).map(({ name }) => `database ${name}`));
      const commits = await allEnded(saved.map((database) => prepareDatabase(later, database)));
      return async () => {
        await allEnded(commits.map((commit) => commit()));
        for (const name of found.filter((each) => !saved.some((database) => database.name === each)))
          await session(`DROP DATABASE IF EXISTS ${quotedName(name)} WITH (FORCE)`);
      };
    },
  };
}

async function readDatabase(visit: Visit, name: string): Promise<SavedDatabase> {
  const session = connect(visit, name);
  const objects = await session(`BEGIN ISOLATION LEVEL REPEATABLE READ; ${SETTINGS} ${OBJECTS}`);
  // Materialized views come last, since they are refreshed from the tables.
  const all = (await session(HOLDERS)).toSorted((a, b) => Number(a[1] === 'm') - Number(b[1] === 'm'));
  const holders: SavedDatabase['holders'][number][] = [];
  for (const holder of [LARGE_OBJECTS, ...all.map(holderOf)]) {
    const [[contents, digest] = []] = await session(
      `SELECT contents, md5(contents) FROM (SELECT ${holder.read} AS contents OFFSET 0) q`,
    );
    holders.push({ ...holder, contents: String(contents), digest: String(digest) });
  }
  await session('COMMIT');
  return { name, objects: definitionsOf(objects), holders };
}

/** Does the work in a transaction, and resolves with its commit. */
async function prepareDatabase(visit: Visit, { name, objects, holders }: SavedDatabase): Promise<() => Promise<void>> {
  const session = connect(visit, name);
  let found = await session(`BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE; ${SETTINGS} ${OBJECTS}`);
  // Columns and constraints come second, since most go with their table.
  for (const isPart of [false, true]) {
    const added = found.filter(([object, , drop]) => !objects.has(object) && drop !== null);
    const drops = added.map(([, , drop]) => String(drop)).filter((drop) => drop.startsWith('ALTER') === isPart);
    if (drops.length > 0) found = await session(`${drops.join('; ')}; ${OBJECTS}`);
  }
  const definitions = definitionsOf(found);
  const lost = [...objects].filter(([object, definition]) => definitions.get(object) !== definition);
  refuseLosses(lost.map(([object]) => `${object} in the database ${name}`));
  const digests = await session(`VALUES ${holders.map(({ read }) => `(md5(${read}))`).join(', ')}`);
  const stale = holders.filter(({ digest, isHidden }, at) => isHidden || digests[at]?.[0] !== digest);
  const writes = (isImmediate: true | undefined): string =>
    stale
      .filter((holder) => holder.isImmediate === isImmediate)
      .map(({ write, contents }) => `${write(contents)};`)
      .join('\n');
  // Users' functions in checks and indexes may count on the usual search path.
  await session(`SET LOCAL search_path TO DEFAULT; ${writes(undefined)}`);
  return async () => void (await session(`${writes(true)} COMMIT`));
}

function definitionsOf(objects: readonly Row[]): Map<unknown, unknown> {
  return new Map(objects.map(([name, definition]) => [name, definition]));
}

function refuseLosses([first, ...others]: readonly string[]): void {
  if (first === undefined) return;
  throw new FolkmootError(
    'CONFLICT',
    `nothing was restored: the ${first}${others.length === 0 ? '' : ` (and ${others.length} more)`} was altered or dropped since the snapshot`,
    'Undo that change, or give a test that changes the schema a cluster or a database of its own.',
  );
}

/** The first group's catalog lacks the databases of other groups. */
async function databasesOf({ status }: Visit, session: Session): Promise<string[]> {
  const first = (await session(DATABASES)).map(([name]) => String(name));
  const [, ...further] = postgresGroupsOf(status);
  return [...new Set([...first, ...further.flatMap(({ databases }) => databases)])];
}

/** The session resolves with the last rows that a text gives. */
function connect({ address: { host, ports }, ca, closeLater }: Visit, database: string): Session {
  const options = { user: 'postgres', password: 'postgres', database, timeout_ms: TIMEOUT_MS };
  const connection = closeLater(
    new PostgresConnection(host, ports.postgres, { ...options, ...diallerOf(ca)(host, ports.postgres) }),
  );
  return async (sql) => {
    const reply = await connection.send(sql);
    if (!(reply instanceof PostgresError)) return reply.at(-1) ?? [];
    const [text, cure] =
      reply.sqlstate === LOCK_NOT_AVAILABLE
        ? [
            `an open transaction has held a lock for ${LOCK_TIMEOUT_MS} ms`,
            'End each transaction before its test ends.',
          ]
        : [reply.message, 'Undo what causes this, and try again.'];
    throw new FolkmootError('CONFLICT', `in the SQL database ${database}, ${text}`, cure, { cause: reply });
  };
}
