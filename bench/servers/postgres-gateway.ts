/**
 * The gateway of the PostgreSQL door alone in a process, for its CPU time: `node postgres-gateway.js ROOT PORT READ_PORT SOCKET_FOLDER...`,
 * the first folder the primary's. Everybody gets in without a password, as through PgBouncer with `auth_type = any`.
 */
import { connect } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import pg from 'pg';

interface Door {
  start(): Promise<void>;
}

const [root = '', port = '0', readPort = '0', ...folders] = process.argv.slice(2);
const load = async (path: string): Promise<Record<string, new (options?: unknown) => unknown>> =>
  import(pathToFileURL(join(root, 'dist', path)).href);
const { PostgresDoor } = await load('doors/postgres/door.js');
const { RealClock } = await load('node/real-clock.js');
const { newRole } = await import(pathToFileURL(join(root, 'dist', 'cluster/access/role.js')).href);
if (PostgresDoor === undefined || RealClock === undefined) throw new Error('the package has to be built');

const nothing = (): void => undefined;
const logger = { debug: nothing, info: nothing, warn: console.error, error: console.error, child: () => logger };
const view = {
  availability: 'serving',
  reason: '',
  epoch: 1,
  primary: 1,
  upcoming: 0,
  servers: folders.map((_, index) => ({
    node: index + 1,
    name: `n${index + 1}`,
    role: index === 0 ? 'primary' : 'standby',
    isAlive: true,
    replayedLsn: 0n,
  })),
};
// As a node hears from the others.
for (const [index, server] of view.servers.entries()) {
  if (server.role === 'primary') continue;
  const client = new pg.Client({ host: folders[index], user: 'postgres' });
  client.on('error', nothing);
  await client.connect();
  setInterval(() => {
    client.query("SELECT pg_last_wal_replay_lsn() - '0/0' AS lsn").then(({ rows }) => {
      server.replayedLsn = BigInt(rows[0].lsn);
    }, nothing);
  }, 100);
}
const door = new PostgresDoor({
  servers: {
    view: () => view,
    watch: () => nothing,
    connect: (node: number) => connect({ path: join(folders[node - 1] ?? '', '.s.PGSQL.5432') }),
  },
  router: { view: () => ({ self: 1, nodes: [{ id: 1, alive: true }] }), serve: nothing, call: nothing },
  access: {
    isRequired: false,
    // Without it, a second gateway would take the superuser for revoked, and ask the primary ten times a second.
    roles: new Map([['postgres', newRole('postgres', { superuser: true, login: true })]]),
    version: 1,
    mayTry: () => true,
    isSuperuser: () => false,
    watch: () => nothing,
    record: async () => undefined,
    sqlRevocations: { watch: () => nothing },
    change: nothing,
  },
  clock: new RealClock(),
  logger,
  host: '127.0.0.1',
  port: Number(port),
  readPort: Number(readPort),
  clients_max: 1_000,
  secure: null,
  tlsRequired: false,
}) as Door;
await door.start();
console.log('ready');
