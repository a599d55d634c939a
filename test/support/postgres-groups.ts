/** Several groups of PostgreSQL servers in tests: commands, connections to any database, and a load that checks itself. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Cluster, ClusterNode } from 'folkmoot/testing';
import pg from 'pg';
import { folkmoot, type Result } from './command.ts';
import { isWhole } from './postgres-load.ts';

export const SETTLE_MS = 240_000;
const ACCOUNTS = 10;
const BALANCE = 100;
const SLOW_TURNS = 16;

export function commandAt(node: ClusterNode, ...words: string[]): Promise<Result> {
  return folkmoot(...words, `--host=${node.host}:${node.ports.admin}`, '--user=postgres', '--password=postgres');
}

/** The output of a `folkmoot pg` that has to succeed. */
export async function pgAt(node: ClusterNode, ...words: string[]): Promise<string> {
  const { code, stdout, stderr } = await commandAt(node, 'pg', ...words);
  if (code !== 0) throw new Error(`folkmoot pg ${words.join(' ')} has failed: ${stdout}${stderr}`);
  return stdout;
}

export async function connectTo(node: ClusterNode, database: string, config: object = {}): Promise<pg.Client> {
  const login = { user: 'postgres', password: 'postgres', database, query_timeout: 60_000 };
  const client = new pg.Client({ host: node.host, port: node.ports.postgres, ...login, ...config });
  client.on('error', () => undefined);
  await client.connect();
  return client;
}

/** The first value of the answer, on a connection of its own. */
export async function valueIn(node: ClusterNode, database: string, sql: string, config: object = {}): Promise<unknown> {
  const client = await connectTo(node, database, config);
  const result = await client.query({ text: sql, rowMode: 'array' }).finally(() => client.end());
  return result.rows?.[0]?.[0];
}

/** Past the gateway. */
export function connectToServer(
  node: ClusterNode,
  group: number,
  database: string,
  config: object = {},
): Promise<pg.Client> {
  const folder = join(node.dataFolder, group === 1 ? 'postgres' : `postgres.${group}`);
  const lock = readFileSync(join(folder, 'data', 'postmaster.pid'), 'utf8').split('\n');
  return connectTo(node, database, { host: lock[4], port: 5432, ...config });
}

export async function untilAllWhole(cluster: Cluster): Promise<void> {
  await cluster.waitFor(
    ({ postgres, postgresGroups }) => postgres !== undefined && (postgresGroups ?? [postgres]).every(isWhole),
    {
      what: 'whole groups',
      timeout_ms: SETTLE_MS,
    },
  );
}

/** Transfers between accounts, and numbers appended to a list, through all nodes; both are read on the read port. */
export class BankAndList {
  /** What clients were told, by SQLSTATE or text. */
  readonly errors: string[] = [];
  /** The longest time between two acknowledgements. */
  gap_ms = 0;
  /** Each client then has a turn about once a second, which leaves the processor to copies and restarts. */
  isSlow = false;
  readonly #cluster: Cluster;
  readonly #database: string;
  readonly #acknowledged: number[] = [];
  readonly #wrong: string[] = [];
  readonly #running: Promise<void>[];
  /** The longest list that was read. */
  #seen: number[] = [];
  #next = 1;
  #last_ms = performance.now();
  #isStopped = false;

  static async start(cluster: Cluster, database: string): Promise<BankAndList> {
    await valueIn(
      cluster.nodes[0] as ClusterNode,
      database,
      `CREATE TABLE accounts AS SELECT id, ${BALANCE} AS balance FROM generate_series(0, ${ACCOUNTS - 1}) id;
       CREATE TABLE list AS SELECT '{}'::int[] AS numbers`,
    );
    return new BankAndList(cluster, database);
  }

  private constructor(cluster: Cluster, database: string) {
    this.#cluster = cluster;
    this.#database = database;
    this.#running = cluster.nodes.flatMap((node) => [
      this.#repeat(node, node.ports.postgres, (client) => this.#write(client)),
      this.#repeat(node, node.ports.postgresRead, (client) => this.#read(client)),
    ]);
  }

  /** At full pace, which stays. */
  async more(count: number): Promise<void> {
    this.isSlow = false;
    for (const goal = this.#acknowledged.length + count; this.#acknowledged.length < goal;) await pause(5);
  }

  /** Resolves with all that was wrong. */
  async stop(): Promise<string[]> {
    if (this.#isStopped) return this.#wrong;
    this.#isStopped = true;
    await Promise.all(this.#running);
    const client = await connectTo(this.#cluster.nodes.find(({ running }) => running) as ClusterNode, this.#database);
    await this.#read(client).finally(() => client.end());
    return this.#wrong;
  }

  async #repeat(node: ClusterNode, port: number, step: (client: pg.Client) => Promise<void>): Promise<void> {
    let client: pg.Client | null = null;
    for (let turn = 0; !this.#isStopped; await pause(60)) {
      if (!node.running || (this.isSlow && ++turn % SLOW_TURNS !== 0)) continue;
      try {
        client ??= await connectTo(node, this.#database, { port });
        await step(client);
      } catch (error) {
        this.errors.push(`${error instanceof pg.DatabaseError ? error.code : ''} ${(error as Error).message}`);
        void client?.end().catch(() => undefined);
        client = null;
      }
    }
    await client?.end().catch(() => undefined);
  }

  async #write(client: pg.Client): Promise<void> {
    const number = this.#next++;
    await client.query('BEGIN');
    await client.query({ name: 'append', text: 'UPDATE list SET numbers = numbers || $1::int', values: [number] });
    await client.query('UPDATE accounts SET balance = balance - 7 WHERE id = $1', [number % ACCOUNTS]);
    await client.query('UPDATE accounts SET balance = balance + 7 WHERE id = $1', [(number * 7 + 1) % ACCOUNTS]);
    await client.query('COMMIT');
    this.#acknowledged.push(number);
    const now_ms = performance.now();
    this.gap_ms = Math.max(this.gap_ms, now_ms - this.#last_ms);
    this.#last_ms = now_ms;
  }

  async #read(client: pg.Client): Promise<void> {
    const acknowledged = [...this.#acknowledged];
    const { rows } = await client.query('SELECT numbers, (SELECT sum(balance)::int FROM accounts) FROM list');
    const { numbers, sum } = rows[0] as { numbers: number[]; sum: number };
    const present = new Set(numbers);
    const lost = acknowledged.filter((number) => !present.has(number));
    if (sum !== ACCOUNTS * BALANCE) this.#wrong.push(`the accounts have ${sum}`);
    if (lost.length > 0) this.#wrong.push(`acknowledged and not read: ${lost}`);
    if (present.size !== numbers.length) this.#wrong.push('a number was appended twice');
    if (numbers.some((number, at) => number !== (this.#seen[at] ?? number))) this.#wrong.push('the list has forked');
    if (numbers.length > this.#seen.length) this.#seen = numbers;
  }
}
