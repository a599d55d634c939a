/**
 * How long a database's clients are held by `folkmoot pg move`, and by a switchover: `npm run bench -- postgres-move`. Each round
 * moves the database to a new group and then changes that group's primary, while one client commits without a pause. Its
 * gateway is another one in each round, since one on the new primary's node is faster.
 */
import { execFile } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { type Cluster, type ClusterNode, createCluster } from 'folkmoot/testing';
import pg from 'pg';
import { Flags } from './options.ts';
import { postgresProgram } from './servers/postgres.ts';
import { SETTLE_MS, settled } from './servers/postgres-cluster.ts';
import { spreadText } from './statistics.ts';

const flags = Flags.parse('Measures how long a move and a switchover hold commits.', {
  clusters: { default: '3', help: 'one after the other' },
  rounds: { default: '3', help: 'in each cluster, at most 7: each leaves a group behind' },
  scale: { default: '10', help: 'of pgbench: 15 MB each' },
});

interface Waits {
  /** For the first commit of another server. */
  readonly hold_ms: number;
  /** The longest for any other. All servers share one disk. */
  readonly other_ms: number;
}

const execute = promisify(execFile);
const FOLKMOOT = fileURLToPath(new URL('../../bin/folkmoot.js', import.meta.url));
const DATABASE = 'shop';
/** For what the last command has left to the disk. */
const CALM_MS = 1_000;
const COMMIT = `UPDATE pgbench_branches SET bbalance = bbalance WHERE bid = 1
  RETURNING pg_postmaster_start_time()::text AS server`;

const results = { move: [] as Waits[], switchover: [] as Waits[] };
for (let count = 0; count < flags.number('clusters'); count += 1) {
  const cluster = await createCluster({ tablets: 1, options: { postgres: 'on' }, startTimeout_ms: SETTLE_MS });
  try {
    await prepare(cluster);
    for (let round = 0; round < flags.number('rounds'); round += 1) {
      const gateway = cluster.nodes[(count + round) % cluster.nodes.length] as ClusterNode;
      results.move.push(await waitsDuring(cluster, gateway, 'move', DATABASE));
      results.switchover.push(await waitsDuring(cluster, gateway, 'switchover', `--group=${round + 2}`));
    }
  } finally {
    await cluster.close();
  }
}
process.stdout.write('| command | times | hold, ms | longest other wait, ms |\n|---|--:|--:|--:|\n');
for (const [name, waits] of Object.entries(results)) {
  const column = (key: keyof Waits): string => spreadText(waits.map((each) => each[key]));
  process.stdout.write(`| ${name} | ${waits.length} | ${column('hold_ms')} | ${column('other_ms')} |\n`);
}

async function prepare(cluster: Cluster): Promise<void> {
  // No hold is to be the first promotion in a node's process.
  const { postgres } = await settled(cluster);
  const isPrimary = ({ id }: ClusterNode): number => Number(id === postgres?.primary);
  for (const { name } of cluster.nodes.toSorted((a, b) => isPrimary(a) - isPrimary(b))) {
    await command(cluster, 'switchover', name);
    await settled(cluster);
  }
  const client = await connect(firstOf(cluster), 'postgres');
  for (const name of [DATABASE, 'staying']) await client.query(`CREATE DATABASE ${name}`);
  await client.end();
  const { host, ports } = firstOf(cluster);
  const place = ['-h', host, '-p', String(ports.postgres), '-U', 'postgres', DATABASE];
  const env = { ...process.env, PGPASSWORD: 'postgres' };
  await execute(postgresProgram('pgbench'), ['-i', '-q', '-s', flags.text('scale'), ...place], { env });
}

async function waitsDuring(cluster: Cluster, gateway: ClusterNode, ...words: string[]): Promise<Waits> {
  await settled(cluster);
  await pause(CALM_MS);
  const client = await connect(gateway, DATABASE);
  const commit = async (): Promise<string> => (await client.query(COMMIT)).rows[0].server;
  const before = await commit();
  let isDone = false;
  const working = command(cluster, ...words).finally(() => (isDone = true));
  working.catch(() => undefined);
  const waits = { hold_ms: Number.NaN, other_ms: 0 };
  while (!isDone) {
    const began_ms = performance.now();
    const server = await commit();
    const wait_ms = performance.now() - began_ms;
    if (server !== before && Number.isNaN(waits.hold_ms)) waits.hold_ms = wait_ms;
    else waits.other_ms = Math.max(waits.other_ms, wait_ms);
  }
  await Promise.all([working, client.end()]);
  process.stderr.write(`${words[0]}: held ${waits.hold_ms.toFixed(0)} ms, otherwise ${waits.other_ms.toFixed(0)} ms\n`);
  return waits;
}

function firstOf(cluster: Cluster): ClusterNode {
  return cluster.nodes[0] as ClusterNode;
}

function command(cluster: Cluster, ...words: string[]): Promise<unknown> {
  const { host, ports } = firstOf(cluster);
  const login = [`--host=${host}:${ports.admin}`, '--user=postgres', '--password=postgres'];
  return execute(process.execPath, [FOLKMOOT, 'pg', ...words, ...login]);
}

async function connect({ host, ports }: ClusterNode, database: string): Promise<pg.Client> {
  const client = new pg.Client({ host, port: ports.postgres, user: 'postgres', password: 'postgres', database });
  await client.connect();
  return client;
}
