/** The gateway of the primary's node beside PgBouncer, each with its PostgreSQL server. pgbench sends the statements. */
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { waitUntil } from '../servers/deployment.ts';
import { PostgresServers, type Way } from '../servers/postgres.ts';
import { SqlCluster } from '../sql/cluster.ts';
import { measure, runClient } from '../sql/pgbench.ts';
import type { Case, Door, Side } from './door.ts';

const CLIENTS = 4;
const DATABASE = 'plain';
const RELOAD_TIMEOUT_MS = 10_000;

interface SqlSide extends Side {
  readonly way: Way;
  /** For the scripts. */
  readonly folder: string;
}

async function tables({ way: { writer } }: SqlSide): Promise<void> {
  await runClient('createdb', writer, [DATABASE]);
  await runClient('pgbench', writer, ['-i', '-q', DATABASE]);
}

/** One operation is the whole script, in which `:id` names a random account. `args` are those of pgbench. */
function script(name: string, statements: readonly string[], ...args: readonly string[]): Case<SqlSide> {
  return {
    name,
    isWrite: statements.some((statement) => /^(INSERT|UPDATE)/.test(statement)),
    needs: [tables],
    async open({ way, folder }) {
      const file = join(folder, 'script.sql');
      writeFileSync(file, `\\set id random(1, 90000)\n${statements.map((statement) => `${statement};\n`).join('')}`);
      const load = { args: [...args, '-f', file], clients: CLIENTS, database: DATABASE };
      return {
        async turn(length_ms) {
          const { proxies_us, servers_us } = await measure(way, load, Math.ceil(length_ms / 1_000));
          return [proxies_us, proxies_us + servers_us];
        },
        close: () => undefined,
      };
    },
  };
}

const ROW = 'SELECT abalance FROM pgbench_accounts WHERE aid = :id';
const UPDATE = 'UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = :id';
const rows = (count: number): string => `SELECT * FROM pgbench_accounts WHERE aid >= :id ORDER BY aid LIMIT ${count}`;

function sideOf(name: string, way: Way, folder: string, stop: () => Promise<void>): SqlSide {
  mkdirSync(folder, { recursive: true });
  const primary = { ...way, proxies: way.proxies.slice(0, 1), servers: way.servers.slice(0, 1) };
  const untilQuiet = async (): Promise<void> => void (await runClient('psql', way.writer, ['-X', '-c', 'CHECKPOINT']));
  return { name, way: primary, folder, pids: primary.proxies, untilQuiet, stop };
}

/** As the gateway does, PgBouncer checks each password by SCRAM against a stored verifier. `folder`: that of `PostgresServers`. */
async function requireScram({ writer, proxies }: Way, folder: string): Promise<void> {
  const ask = (sql: string, login = 'dbname=postgres'): Promise<string> =>
    runClient('psql', writer, ['-XAtc', sql, login]);
  const users = join(folder, 'users.txt');
  await ask("ALTER ROLE postgres PASSWORD 'postgres'");
  writeFileSync(users, await ask(`SELECT format('"%s" "%s"', rolname, rolpassword) FROM pg_authid WHERE rolcanlogin`));
  appendFileSync(join(folder, 'pgbouncer', 'pgbouncer.ini'), `auth_type = scram-sha-256\nauth_file = ${users}\n`);
  for (const pid of proxies) process.kill(pid, 'SIGHUP');
  const accepts = (password: string): Promise<boolean> =>
    ask('SELECT', `password=${password}`).then(
      () => true,
      () => false,
    );
  await waitUntil(
    'SCRAM at PgBouncer',
    RELOAD_TIMEOUT_MS,
    async () => !(await accepts('wrong')) && accepts('postgres'),
  );
}

export const sqlDoor: Door<SqlSide> = {
  measures: ['The gateway', 'With PostgreSQL'],
  cases: [
    script('SELECT of a row', [ROW]),
    script('SELECT of a row, with parameters', [ROW], '-M', 'extended'),
    script('SELECT of 100 rows', [rows(100)]),
    script('SELECT of 10,000 rows', [rows(10_000)]),
    script('SELECT of a value of 1 MB', ["SELECT repeat('x', 1000000)"]),
    script('BEGIN, three SELECTs, COMMIT', ['BEGIN', ROW, ROW, ROW, 'COMMIT']),
    script('SET, SELECT', ['SET statement_timeout = 5000', ROW]),
    script('BEGIN, SET LOCAL, SELECT, COMMIT', ['BEGIN', 'SET LOCAL statement_timeout = 5000', ROW, 'COMMIT']),
    script('SELECT, DISCARD ALL', [ROW, 'DISCARD ALL']),
    script('connect, SELECT', [ROW], '-C'),
    script('UPDATE of a row', [UPDATE]),
    script('BEGIN, SAVEPOINT, UPDATE, COMMIT', ['BEGIN', 'SAVEPOINT one', UPDATE, 'RELEASE one', 'COMMIT']),
  ],
  async start({ name, root }, folder) {
    const cluster = await SqlCluster.start(root, folder, false);
    return sideOf(name, cluster.way('postgres', 0), `${folder}-scripts`, () => cluster.close());
  },
  async startPeer(folder) {
    const servers = new PostgresServers(folder);
    await servers.startPrimary();
    await servers.startStandbys();
    const way = await servers.pgbouncer();
    await requireScram(way, folder);
    return sideOf('PgBouncer', way, `${folder}-scripts`, () => servers.stop());
  },
};
