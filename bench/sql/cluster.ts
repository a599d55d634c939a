/** Three real nodes of some build, with the databases that the rows use. */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type * as Testing from 'folkmoot/testing';
import { childrenOf } from '../measure/processes.ts';
import { capCpu } from '../servers/control-group.ts';
import { type Address, postgresProgram, SHARED_BUFFERS, type Way } from '../servers/postgres.ts';
import { SETTLE_MS, settled } from '../servers/postgres-cluster.ts';
import { runClient } from './pgbench.ts';

const EXTENSIONS = ['postgis', 'vector', 'pg_cron', 'pg_stat_statements'];
const PRELOADED = ['pg_cron', 'pg_stat_statements'];
const FURNISH = `ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC;
  CREATE ROLE monitoring LOGIN IN ROLE pg_monitor; ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO monitoring`;

export class SqlCluster {
  readonly #cluster: Testing.Cluster;
  readonly #root: string;
  /** The primary's first. */
  #nodes: readonly Testing.ClusterNode[] = [];

  private constructor(cluster: Testing.Cluster, root: string) {
    this.#cluster = cluster;
    this.#root = root;
  }

  static async start(root: string, dataFolder: string, tls: boolean): Promise<SqlCluster> {
    const { createCluster } = createRequire(join(root, 'package.json'))('folkmoot/testing') as typeof Testing;
    const options = { postgres: 'on', 'postgres-bin': dirname(postgresProgram('postgres')) };
    const cluster = new SqlCluster(await createCluster({ options, dataFolder, tls, startTimeout_ms: SETTLE_MS }), root);
    await cluster.#settle();
    await cluster.#restartWith('shared_buffers', SHARED_BUFFERS);
    return cluster;
  }

  get writer(): Address {
    return this.#address(0, 'postgres');
  }

  /** `nodes`: 0 is the primary's. */
  way(port: 'postgres' | 'postgresRead', ...nodes: readonly number[]): Way {
    return {
      addresses: nodes.map((node) => this.#address(node, port)),
      writer: this.writer,
      proxies: this.#nodes.map(({ pid }) => pid ?? 0),
      servers: this.#nodes.map(postmasterOf),
    };
  }

  /** Gives the database `postgres` those extensions that this PostgreSQL has, and resolves with their names. */
  async furnish(): Promise<string[]> {
    const available = (await this.#ask('SELECT name FROM pg_available_extensions')).split('\n');
    const names = EXTENSIONS.filter((name) => available.includes(name));
    const libraries = PRELOADED.filter((name) => names.includes(name)).join();
    await this.#restartWith('shared_preload_libraries', libraries);
    await this.#ask(`${names.map((name) => `CREATE EXTENSION ${name};`).join(' ')} ${FURNISH}`);
    return names;
  }

  /** Each node with its PostgreSQL server. Returns what lifts the caps. */
  cap(cores: number): () => void {
    const lifts = this.#nodes.map((node) =>
      capCpu([node.pid ?? 0, postmasterOf(node), ...childrenOf(postmasterOf(node))], cores),
    );
    return () => {
      for (const lift of lifts) lift();
    };
  }

  close(): Promise<void> {
    return this.#cluster.close();
  }

  async #restartWith(setting: string, value: string): Promise<void> {
    const { host, ports } = this.#nodes[0] as Testing.ClusterNode;
    const login = [`--host=${host}:${ports.admin}`, '--user=postgres', '--password=postgres'];
    if (this.#cluster.ca !== undefined) login.push(`--ca=${this.#cluster.ca}`);
    const command = [join(this.#root, 'bin', 'folkmoot.js'), 'pg', 'set', setting, value];
    await promisify(execFile)(process.execPath, [...command, ...login]);
    for (const node of this.#nodes.toReversed()) {
      await this.#cluster.restart(node);
      await this.#settle();
    }
  }

  async #settle(): Promise<void> {
    const primary = (await settled(this.#cluster)).postgres?.primary;
    this.#nodes = this.#cluster.nodes.toSorted((a, b) => Number(b.id === primary) - Number(a.id === primary));
  }

  #address(node: number, port: 'postgres' | 'postgresRead'): Address {
    const { host, ports } = this.#nodes[node] as Testing.ClusterNode;
    return { host, port: ports[port], ca: this.#cluster.ca };
  }

  #ask(sql: string): Promise<string> {
    return runClient('psql', this.writer, ['-XAt', '-c', sql]);
  }
}

function postmasterOf({ dataFolder }: Testing.ClusterNode): number {
  return Number.parseInt(readFileSync(join(dataFolder, 'postgres', 'data', 'postmaster.pid'), 'utf8'), 10);
}
