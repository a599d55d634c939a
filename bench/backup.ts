/**
 * Speed, size and cost of backups: `npm run bench:backup`. Three nodes, the clients and the command share this machine, and
 * the target is an encrypted folder. Values are 512 random hexadecimal digits, so at best they compress to half.
 */
import { spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Client } from 'cassandra-driver';
import { type Cluster, type ClusterNode, createCluster } from 'folkmoot/testing';
import { Cluster as RedisCluster } from 'ioredis';
import pg from 'pg';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { spreadOf } from './statistics.ts';

const flags = Flags.parse('Measures backup and restore of all three doors.', {
  rows: { default: '100000', help: 'values behind each door' },
  rounds: { default: '3', help: 'pairs of measurements with and without a backup' },
  seconds: { default: '3', help: 'how long one door is measured in a round' },
});
const ROWS = flags.number('rows');
const VALUE_BYTES = 512;
const CLIENTS = 32;
const root = fileURLToPath(new URL('../..', import.meta.url));
const folder = makeWorkFolder(root, undefined);
const target = join(folder, 'quiet');
const ending = new AbortController();

type Write = (key: number) => Promise<unknown>;

const value = (): string => randomBytes(VALUE_BYTES / 2).toString('hex');
const row = (name: string, figure: string) => process.stdout.write(`| ${name} | ${figure} |\n`);

function command({ nodes: [node] }: Cluster, ...words: string[]) {
  const list = [
    join(root, 'bin/folkmoot.js'),
    ...words,
    `--host=${node?.host}:${node?.ports.admin}`,
    '--passphrase=bench',
  ];
  const child = spawn(process.execPath, list, { stdio: ['ignore', 'pipe', 'inherit'], signal: ending.signal });
  const began_ms = performance.now();
  let output = '';
  child.stdout.on('data', (text) => (output += text));
  const ended = once(child, 'close').then(([code]) => {
    if (code !== 0) throw new Error(`folkmoot ${words[0]} failed: ${output}`);
    return { output, seconds: (performance.now() - began_ms) / 1_000 };
  });
  return { child, ended, pauses: () => [...output.matchAll(/held for ([\d.]+) ms/g)].map(([, ms]) => Number(ms)) };
}

async function fill({ host, ports }: ClusterNode) {
  const redis = new RedisCluster([{ host, port: ports.redis }], { enableAutoPipelining: true });
  const credentials = { username: 'cassandra', password: 'cassandra' };
  const cql = new Client({
    contactPoints: [host],
    protocolOptions: { port: ports.cql },
    localDataCenter: 'datacenter1',
    credentials,
  });
  const sql = new pg.Pool({ host, port: ports.postgres, user: 'postgres', password: 'postgres' });
  await cql.execute("CREATE KEYSPACE b WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
  await cql.execute('CREATE TABLE b.t (k int PRIMARY KEY, v text)');
  await sql.query(`CREATE TABLE t (k int PRIMARY KEY, v text); INSERT INTO t SELECT k,
    (SELECT string_agg(md5(k || ' ' || n), '') FROM generate_series(1, ${VALUE_BYTES / 32}) n) FROM generate_series(0, ${ROWS - 1}) k`);
  const writes = {
    'Redis SET': (key) => redis.set(`key:${key}`, value()),
    'CQL INSERT': (key) => cql.execute('INSERT INTO b.t (k, v) VALUES (?, ?)', [key, value()], { prepare: true }),
    'SQL UPDATE': (key) => sql.query('UPDATE t SET v = $2 WHERE k = $1', [key, value()]),
  } satisfies Record<string, Write>;
  let next = 0;
  await inParallel(500, async () => {
    for (let key = next++; key < ROWS; key = next++)
      await Promise.all([writes['Redis SET'](key), writes['CQL INSERT'](key)]);
  });
  await sql.query('VACUUM t');
  return { writes, close: () => Promise.all([redis.disconnect(), cql.shutdown(), sql.end()]) };
}

function inParallel(length: number, work: () => Promise<void>): Promise<unknown> {
  return Promise.all(Array.from({ length }, work));
}

async function perSecond(
  write: Write,
  end: Promise<unknown> = sleep(flags.number('seconds') * 1_000),
): Promise<number> {
  const began_ms = performance.now();
  let [count, isOver] = [0, false];
  const clients = inParallel(CLIENTS, async () => {
    for (; !isOver; count += 1) await write(randomInt(ROWS));
  });
  await Promise.all([clients, end.finally(() => (isOver = true))]);
  return (count * 1_000) / (performance.now() - began_ms);
}

function cost(without: readonly number[], during: readonly number[]): string {
  const [a, b] = [spreadOf(without), spreadOf(during)];
  const [before, after] = [a, b].map(
    ({ median, min, max }) => `${median.toFixed(0)} (${min.toFixed(0)} to ${max.toFixed(0)})`,
  );
  return `${before} without, ${after} with: ${((b.median / a.median - 1) * 100).toFixed(0)} %`;
}

async function measureCost(cluster: Cluster, writes: Record<string, Write>): Promise<void> {
  const doors = Object.entries(writes).map(([name, write]) => ({
    name,
    write,
    without: [] as number[],
    during: [] as number[],
  }));
  const pauses: number[] = [];
  const busy = join(folder, 'busy');
  const [first] = doors as [(typeof doors)[number]];
  for (const { write } of doors) await perSecond(write, sleep(1_000));
  const full = command(cluster, 'backup', busy).ended;
  const duringFull = await perSecond(first.write, full);
  for (let round = 0; round < flags.number('rounds'); round++) {
    const backup = command(cluster, 'backup', busy, '--follow', `--seal-every-ms=${flags.number('seconds') * 1_000}`);
    while (backup.pauses().length === 0) await Promise.race([sleep(50), backup.ended]);
    for (const { write, during } of doors) during.push(await perSecond(write));
    backup.child.kill();
    await backup.ended;
    pauses.push(...backup.pauses().slice(1));
    for (const { write, without } of doors) without.push(await perSecond(write));
  }
  row(`${first.name} a second, full backup (${(await full).seconds.toFixed(0)} s)`, cost(first.without, [duringFull]));
  for (const { name, without, during } of doors) row(`${name} a second, --follow`, cost(without, during));
  const { median, max, count } = spreadOf(pauses);
  row('Pause at a seal, under load', `median ${median.toFixed(1)} ms, longest ${max.toFixed(1)} ms of ${count}`);
}

async function withCluster(work: (cluster: Cluster) => Promise<void>): Promise<void> {
  const cluster = await createCluster({ startTimeout_ms: 120_000, options: { postgres: 'on' } });
  await work(cluster).finally(() => cluster.close());
}

const values_mb = (3 * ROWS * VALUE_BYTES) / 1e6;
const speed = ({ seconds }: { seconds: number }): string =>
  `${seconds.toFixed(1)} s, ${(values_mb / seconds).toFixed(0)} MB of values a second`;
try {
  process.stdout.write('| what | measured |\n|---|---|\n');
  await withCluster(async (cluster) => {
    const { writes, close } = await fill(cluster.nodes[0] as ClusterNode);
    row('Full backup of an idle cluster', speed(await command(cluster, 'backup', target).ended));
    const { backups } = JSON.parse((await command(cluster, 'backup', 'list', target, '--json').ended).output);
    row('Its size', `${(backups[0].stored_bytes / 1e6).toFixed(0)} MB for ${values_mb.toFixed(0)} MB of values`);
    await measureCost(cluster, writes).finally(close);
  });
  await withCluster(async (cluster) => void row('Restore', speed(await command(cluster, 'restore', target).ended)));
} finally {
  ending.abort();
  rmSync(folder, { recursive: true, force: true });
}
