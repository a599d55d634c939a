/** A plain PostgreSQL server on a loopback address of its own, whose databases `folkmoot import` moves into a cluster. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ClusterNode } from 'folkmoot/testing';
import { onTestFinished } from 'vitest';
import { postgresProgram, RealServer } from '../../src/doors/postgres/real-servers.test-support.ts';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import { RunningCommand, until } from './command.ts';
import { GATEWAY_POSTGRES_BIN } from './probes.ts';

/** With what a URL, a connection string and SQL each have to escape. */
export const SOURCE_PASSWORD = "hush-hush 'a'\\%+&$$é";
export const READY = /Following changes/;

const execute = promisify(execFile);

export class MovingSource {
  readonly server: RealServer;
  readonly host: string;

  private constructor(server: RealServer, host: string) {
    this.server = server;
    this.host = host;
  }

  static async start(settings = ''): Promise<MovingSource> {
    const [{ host }] = (await freeAddresses(1)) as [NodeAddress];
    const own = `listen_addresses = '${host}'\nwal_level = logical\nmax_wal_senders = 10\n${settings}\n`;
    const server = await RealServer.primary(1, own);
    writeFileSync(join(server.data, 'pg_hba.conf'), 'local all all trust\nhost all all 127.0.0.0/8 scram-sha-256\n');
    server.sql(`ALTER ROLE postgres PASSWORD $p$${SOURCE_PASSWORD}$p$; SELECT pg_reload_conf()`);
    return new MovingSource(server, host);
  }

  url(database: string, user = 'postgres'): string {
    return `postgres://${user}@${this.host}/${encodeURIComponent(database)}`;
  }

  create(database: string, schema: string, options = ''): void {
    this.server.sql(`CREATE DATABASE "${database}" ${options}`);
    this.server.sql(schema, database);
  }

  /** Names of slots and publications. */
  leftovers(database: string): string {
    const slots = 'SELECT slot_name FROM pg_replication_slots WHERE database = current_database()';
    return this.server.sql(`${slots} UNION ALL SELECT pubname FROM pg_publication`, database);
  }

  /** Into the database of the same name. */
  move(node: ClusterNode, database: string, ...flags: string[]): RunningCommand {
    return importing([this.url(database), `--to=${targetUrl(node, database)}`, ...flags]);
  }

  /** With pgbench's tables, of which the history gets a key from a sequence. */
  async createBench(database: string, scale = 1): Promise<void> {
    this.create(database, '');
    await execute(postgresProgram('pgbench'), ['-i', '-q', `-s${scale}`, '--foreign-keys', ...this.#local(database)]);
    this.server.sql('ALTER TABLE pgbench_history ADD id bigserial PRIMARY KEY', database);
  }

  /** Runs pgbench until the function that it returns is called. That rejects if a transaction has failed. */
  load(database: string): () => Promise<void> {
    const list = ['-n', '-c2', '-R50', '-T300', ...this.#local(database)];
    const child = spawn(postgresProgram('pgbench'), list, { stdio: ['ignore', 'ignore', 'pipe'] });
    const ended = once(child, 'close');
    let said = '';
    child.stderr.on('data', (text) => {
      said += text;
    });
    onTestFinished(() => void child.kill());
    return async () => {
      child.kill();
      await ended;
      if (said !== '') throw new Error(said);
      await this.withoutClients('pgbench');
    };
  }

  async withoutClients(application: string): Promise<void> {
    const sql = `SELECT count(*) FROM pg_stat_activity WHERE application_name = '${application}'`;
    await until('the sessions end', () => this.server.sql(sql) === '0');
  }

  #local(database: string): string[] {
    return ['-h', this.server.folder, '-U', 'postgres', database];
  }
}

export function targetUrl(node: ClusterNode, database: string, user = 'postgres'): string {
  return `postgres://${user}@${node.host}:${node.ports.postgres}/${encodeURIComponent(database)}`;
}

/** The node's log and that of its PostgreSQL, from which nothing is taken out. */
export function logsOf(node: ClusterNode): string {
  return node.logTail(10_000) + readFileSync(join(node.dataFolder, 'postgres', 'postgres.log'), 'utf8');
}

export function importing(list: readonly string[], environment: Record<string, string> = {}): RunningCommand {
  return new RunningCommand(['import', ...list], {
    PATH: `${GATEWAY_POSTGRES_BIN}:${process.env['PATH']}`,
    FOLKMOOT_SOURCE_PASSWORD: SOURCE_PASSWORD,
    FOLKMOOT_TARGET_PASSWORD: 'postgres',
    ...environment,
  });
}

/** The rows as psql prints them. */
export async function ask(url: string, sql: string, password = 'postgres'): Promise<string> {
  const env = { ...process.env, PGPASSWORD: password };
  return (await execute(postgresProgram('psql'), ['-XqAt', '-c', sql, url], { env })).stdout.trim();
}

/** Sums up pgbench's tables in another way than the import does. */
export const BENCH_CONTENTS = `SELECT ${['accounts', 'branches', 'tellers', 'history']
  .map((name) => `(SELECT md5(string_agg(t::text, ',' ORDER BY t::text)) FROM pgbench_${name} t)`)
  .join(', ')}, (SELECT last_value FROM pgbench_history_id_seq)`;
