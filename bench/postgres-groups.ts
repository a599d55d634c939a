/**
 * `npm run bench:postgres -- --groups=yes`: two databases under pgbench in a real cluster, first in one group and then, after a move, in
 * two. It gives the CPU of each node's process (its gateway and tunnels) and of each PostgreSQL server, and how long a client
 * waits during the move and during a switchover.
 */
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Cluster, type ClusterNode, createCluster } from 'folkmoot/testing';
import pg from 'pg';
import { cpuOf_ms, familyCpuOf_ms } from './measure/processes.ts';
import { postgresProgram } from './servers/postgres.ts';
import { spreadOf } from './statistics.ts';

export interface GroupsSettings {
  /** The built package. */
  readonly root: string;
  readonly folder: string;
  readonly rounds: number;
  readonly seconds: number;
  readonly clients: number;
  readonly scale: number;
}

interface Part {
  readonly name: string;
  readonly cpu_ms: () => number;
}

const execute = promisify(execFile);
const DATABASES = ['first', 'second'];
const LOADS = { 'read, simple': ['-S'], 'TPC-B-like, simple': [] };
const SETTLE_MS = 240_000;
const COMMIT = `UPDATE pgbench_branches SET bbalance = bbalance WHERE bid = 1
  RETURNING pg_postmaster_start_time()::text AS server`;

/** Resolves with the report, as Markdown. */
export async function measureGroups(settings: GroupsSettings): Promise<string> {
  const options = { postgres: 'on' };
  const cluster = await createCluster({ tablets: 1, options, dataFolder: settings.folder, startTimeout_ms: SETTLE_MS });
  try {
    const node = cluster.nodes[0] as ClusterNode;
    const login = [`--host=${node.host}:${node.ports.admin}`, '--user=postgres', '--password=postgres'];
    const command = (...words: string[]) =>
      execute(process.execPath, [join(settings.root, 'bin', 'folkmoot.js'), 'pg', ...words, ...login]);
    const client = await connect(node, 'postgres');
    for (const database of DATABASES) {
      await client.query(`CREATE DATABASE ${database}`);
      await pgbench(node, database, ['-i', '-q', '-s', String(settings.scale)]);
    }
    await client.end();
    // Neither hold is to be the first promotion in a node's process. The last one is to where the first primary was.
    const { postgres } = await settled(cluster);
    const isPrimary = ({ id }: ClusterNode): number => Number(id === postgres?.primary);
    for (const { name } of cluster.nodes.toSorted((a, b) => isPrimary(a) - isPrimary(b))) {
      await command('switchover', name);
      await settled(cluster);
    }
    const rows = await measure(cluster, settings);
    const move = await waitsDuring(node, () => command('move', 'second'));
    rows.push(...(await measure(cluster, settings)));
    const switchover = await waitsDuring(node, () => command('switchover', '--group=2'));
    return [
      '| groups | load | transactions/s | CPU a transaction, us | of which |',
      '| --- | --- | --- | --- | --- |',
      ...rows,
      '',
      `Commits were held for ${move.hold_ms.toFixed(0)} ms by the move, and for ${switchover.hold_ms.toFixed(0)} ms by a switchover.`,
      `The longest other wait for one: ${move.other_ms.toFixed(0)} ms and ${switchover.other_ms.toFixed(0)} ms.`,
    ].join('\n');
  } finally {
    await cluster.close();
  }
}

function settled(cluster: Cluster): ReturnType<Cluster['waitFor']> {
  return cluster.waitFor(
    (status) =>
      (status.postgresGroups ?? [status.postgres]).every((group) =>
        group?.servers.every(({ role }) => /primary|standby/.test(role)),
      ),
    { timeout_ms: SETTLE_MS },
  );
}

/** Each database is used through the node of its primary. */
async function measure(cluster: Cluster, { rounds, seconds, clients }: GroupsSettings): Promise<string[]> {
  const { postgres, postgresGroups } = await settled(cluster);
  const primaries = (postgresGroups ?? [postgres]).map((group) => group?.primary);
  const parts = cluster.nodes.flatMap((node) => partsOf(node, primaries));
  const gatewayOf = (at: number) =>
    cluster.nodes.find(({ id }) => id === (primaries[at] ?? primaries[0])) as ClusterNode;
  const rows = [];
  for (const [load, args] of Object.entries(LOADS)) {
    const results: { rate: number; cpu_us: number[] }[] = [];
    // The first round warms up.
    for (let round = 0; round <= rounds; round += 1) {
      const before = parts.map(({ cpu_ms }) => cpu_ms());
      const run = ['-n', '-c', String(Math.ceil(clients / DATABASES.length)), '-T', String(seconds), ...args];
      const said = await Promise.all(DATABASES.map((database, at) => pgbench(gatewayOf(at), database, run)));
      const count = said.reduce((sum, text) => sum + Number(/actually processed: (\d+)/.exec(text)?.[1]), 0);
      const cpu_us = parts.map(({ cpu_ms }, at) => ((cpu_ms() - (before[at] ?? 0)) * 1_000) / count);
      if (round > 0) results.push({ rate: count / seconds, cpu_us });
    }
    const medians = parts.map((_, at) => spreadOf(results.map(({ cpu_us }) => cpu_us[at] ?? 0)).median);
    const each = parts.map(({ name }, at) => `${name} ${medians[at]?.toFixed(1)}`).join(', ');
    const rate = spreadOf(results.map((result) => result.rate)).median.toFixed(0);
    const total = medians.reduce((sum, value) => sum + value, 0).toFixed(1);
    rows.push(`| ${primaries.length} | ${load} | ${rate} | ${total} | ${each} |`);
  }
  return rows;
}

function partsOf({ id, name, pid = 0, dataFolder }: ClusterNode, primaries: readonly (number | undefined)[]): Part[] {
  const servers = primaries.map((primary, at) => {
    const lock = join(dataFolder, at === 0 ? 'postgres' : `postgres.${at + 1}`, 'data', 'postmaster.pid');
    const server = Number.parseInt(readFileSync(lock, 'utf8'), 10);
    return { name: `its ${primary === id ? 'primary' : 'standby'} ${at + 1}`, cpu_ms: () => familyCpuOf_ms(server) };
  });
  return [{ name, cpu_ms: () => cpuOf_ms(pid) }, ...servers];
}

/** The hold is the wait for the first commit of another server. Others wait for the disk, which all servers here share. */
async function waitsDuring(node: ClusterNode, work: () => Promise<unknown>) {
  const client = await connect(node, 'second');
  const commit = async (): Promise<string> => (await client.query(COMMIT)).rows[0].server;
  const before = await commit();
  let isDone = false;
  const working = work().finally(() => (isDone = true));
  working.catch(() => undefined);
  const waits = { hold_ms: 0, other_ms: 0 };
  while (!isDone) {
    const began_ms = performance.now();
    const server = await commit();
    const wait_ms = performance.now() - began_ms;
    if (server !== before && waits.hold_ms === 0) waits.hold_ms = wait_ms;
    else waits.other_ms = Math.max(waits.other_ms, wait_ms);
  }
  await Promise.all([working, client.end()]);
  return waits;
}

async function connect({ host, ports }: ClusterNode, database: string): Promise<pg.Client> {
  const client = new pg.Client({ host, port: ports.postgres, user: 'postgres', password: 'postgres', database });
  await client.connect();
  return client;
}

async function pgbench({ host, ports }: ClusterNode, database: string, args: readonly string[]): Promise<string> {
  const place = ['-h', host, '-p', String(ports.postgres), '-U', 'postgres', database];
  const env = { ...process.env, PGPASSWORD: 'postgres' };
  return (await execute(postgresProgram('pgbench'), [...args, ...place], { env })).stdout;
}
