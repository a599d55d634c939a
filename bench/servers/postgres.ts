/** The peer: PostgreSQL servers, and PgBouncer before the primary on a loopback address. */
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, chownSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { basename, dirname, join } from 'node:path';
import { TLS_VERSION } from '../load/dial.ts';
import { pause } from '../load/run.ts';
import { Certificates } from './certificates.ts';
import { ServerProcess } from './child.ts';

const HOST = '127.0.0.1';
const VERSIONS = [18, 17, 16, 15];
const BIN =
  process.env['POSTGRES_BIN'] ??
  VERSIONS.map((version) => `/usr/lib/postgresql/${version}/bin`).find((folder) => existsSync(join(folder, 'pgbench')));

export function postgresProgram(name: string): string {
  if (BIN === undefined) throw new Error('PostgreSQL is needed (Debian: postgresql)');
  return join(BIN, name);
}

export interface Address {
  readonly host: string;
  readonly port: number;
  /** With TLS: the file of the certificate to trust. */
  readonly ca?: string | undefined;
}

export interface Way {
  /** Where clients connect, and where one can write. */
  readonly addresses: readonly Address[];
  readonly writer: Address;
  /** The processes between them and PostgreSQL, and the servers' main processes. The primary's come first. */
  readonly proxies: readonly number[];
  readonly servers: readonly number[];
}

/** The same for all servers of a run, and enough for the tables of pgbench. */
export const SHARED_BUFFERS = '256MB';
const SETTINGS = `
listen_addresses = ''
max_connections = 100
shared_buffers = ${SHARED_BUFFERS}
log_min_messages = fatal
`;

export class PostgresServers {
  readonly #folder: string;
  readonly #processes: ServerProcess[] = [];
  readonly socketFolders: string[] = [];
  /** Of the servers' main processes, the primary's first. */
  readonly pids: number[] = [];

  constructor(folder: string) {
    this.#folder = folder;
    mkdirSync(folder, { recursive: true });
    // PostgreSQL's user has to get through to its own folders.
    for (const each of [dirname(folder), folder]) chmodSync(each, 0o711);
  }

  async startPrimary(): Promise<void> {
    const folder = this.#makeFolder('primary');
    const data = join(folder, 'data');
    run('initdb', '-D', data, '-U', 'postgres', '-A', 'trust', '--locale=C.UTF-8', '-E', 'UTF8');
    writeFileSync(join(data, 'postgresql.auto.conf'), SETTINGS);
    await this.#start(folder);
  }

  /** From now on a commit is as durable as in a group of three. */
  async startStandbys(): Promise<void> {
    const [primary = ''] = this.socketFolders;
    for (const name of ['standby1', 'standby2']) await this.#startStandby(name);
    ask(primary, "ALTER SYSTEM SET synchronous_standby_names = 'ANY 1 (*)'");
    ask(primary, 'SELECT pg_reload_conf()');
  }

  async #startStandby(name: string): Promise<void> {
    const folder = this.#makeFolder(name);
    const [primary = ''] = this.socketFolders;
    run(
      'pg_basebackup',
      '-D',
      join(folder, 'data'),
      '-h',
      primary,
      '-U',
      'postgres',
      '-R',
      '-X',
      'stream',
      '-c',
      'fast',
    );
    await this.#start(folder);
  }

  /** TLS is for its clients. As a node does, it reaches PostgreSQL by a Unix socket. */
  async pgbouncer(hasTls = false): Promise<Way> {
    const folder = this.#makeFolder(hasTls ? 'pgbouncer-tls' : 'pgbouncer');
    const certificates = hasTls ? new Certificates(folder, [HOST]) : undefined;
    const port = await freePort();
    const [primary = ''] = this.socketFolders;
    writeFileSync(
      join(folder, 'pgbouncer.ini'),
      `[databases]
* = host=${primary} port=5432 user=postgres
[pgbouncer]
listen_addr = ${HOST}
listen_port = ${port}
unix_socket_dir =
auth_type = any
pool_mode = transaction
default_pool_size = 20
max_client_conn = 1000
logfile = ${join(folder, 'log')}
pidfile = ${join(folder, 'pid')}
${certificates === undefined ? '' : tlsSettings(certificates, folder)}`,
    );
    const process_ = new ServerProcess('pgbouncer', ['-q', join(folder, 'pgbouncer.ini')], identity());
    this.#processes.push(process_);
    const writer = { host: HOST, port, ca: certificates?.ca };
    await answers(writer.host, port);
    return { addresses: [writer], writer, proxies: [process_.pid], servers: this.pids };
  }

  async stop(): Promise<void> {
    for (const process_ of this.#processes.reverse()) await process_.stop();
  }

  #makeFolder(name: string): string {
    const folder = join(this.#folder, name);
    mkdirSync(folder, { recursive: true });
    const { uid, gid } = identity();
    if (uid !== undefined && gid !== undefined) chownSync(folder, uid, gid);
    chmodSync(folder, 0o700);
    return folder;
  }

  async #start(folder: string): Promise<void> {
    const process_ = new ServerProcess(
      postgresProgram('postgres'),
      ['-D', join(folder, 'data'), '-k', folder],
      identity(),
    );
    this.#processes.push(process_);
    await answers(folder, 5_432);
    this.socketFolders.push(folder);
    this.pids.push(process_.pid);
  }
}

/** PgBouncer may be another user, so it gets copies in its own folder, which nobody else can enter. */
function tlsSettings(certificates: Certificates, folder: string): string {
  const copyOf = (file: string): string => {
    const copy = join(folder, basename(file));
    writeFileSync(copy, readFileSync(file));
    return copy;
  };
  const { certificate, key } = certificates.of(HOST);
  return `client_tls_sslmode = require
client_tls_protocols = ${TLS_VERSION.toLowerCase()}
client_tls_cert_file = ${copyOf(certificate)}
client_tls_key_file = ${copyOf(key)}
`;
}

/** In a database that is not measured. */
function ask(socketFolder: string, sql: string): string {
  const args = ['-X', '-A', '-t', '-h', socketFolder, '-U', 'postgres', '-c', sql, 'template1'];
  return execFileSync(postgresProgram('psql'), args, { encoding: 'utf8' }).trim();
}

async function answers(host: string, port: number): Promise<void> {
  const args = ['-q', '-h', host, '-p', String(port), '-U', 'postgres'];
  for (let i = 0; i < 300; i += 1) {
    if (spawnSync(postgresProgram('pg_isready'), args).status === 0) return;
    await pause(100);
  }
  throw new Error(`${host}:${port} does not answer`);
}

function freePort(): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once('error', reject);
    server.listen(0, HOST, () => {
      const address = server.address();
      const port = typeof address === 'object' && address !== null ? address.port : 0;
      server.close(() => resolve(port));
    });
  });
}

/** PostgreSQL and PgBouncer refuse to be root. */
function identity(): { uid?: number; gid?: number } {
  if (process.getuid?.() !== 0) return {};
  const id = (flag: string): number => Number(execFileSync('id', [flag, 'nobody']));
  return { uid: id('-u'), gid: id('-g') };
}

function run(program: string, ...args: readonly string[]): void {
  execFileSync(postgresProgram(program), args, { ...identity(), stdio: ['ignore', 'ignore', 'inherit'] });
}
