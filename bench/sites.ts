/**
 * What distance costs: three nodes in three zones, with delayed links. One client for each door sends one request at a time to the
 * node of its zone. At the end the preferred zone is killed, and the clients of the next one see how long nobody can write.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import cassandra from 'cassandra-driver';
import { type ClusterNode, type ClusterStatus, createCluster } from 'folkmoot/testing';
import { Redis } from 'ioredis';
import pg from 'pg';
import { record } from './all/record.ts';
import { Flags } from './options.ts';
import { spreadOf, spreadText } from './statistics.ts';

const flags = Flags.parse('Measures requests and failover over three distant sites.', {
  'round-trips': { default: '20,40,60', help: 'in ms: between a and b, a and c, b and c' },
  requests: { default: '40', help: 'of each kind in a round' },
  rounds: { default: '3', help: 'of each row' },
});

const WAIT = { timeout_ms: 180_000 };
const DOORS = ['Redis', 'CQL', 'SQL'] as const;
const COLUMNS = DOORS.flatMap((door) => [`${door} write`, `${door} read`]);
const GAP_WATCH_MS = 4_000;

type Request = (key: number) => Promise<unknown>;

interface Clients {
  /** A write and a read for each of `DOORS`. */
  readonly requests: readonly Request[];
  close(): Promise<unknown>;
}

// The wait before leaders return to the preferred zone is in no figure.
const options = { postgres: 'on', 'balance-after-ms': 1_000 };
const cluster = await createCluster({ options, zones: ['a', 'b', 'c'], startTimeout_ms: 180_000 });
const [a, b, c] = cluster.nodes as [ClusterNode, ClusterNode, ClusterNode];
try {
  await cluster.waitFor(isWhole, WAIT);
  await makeTables();
  console.log(`| median of a round, in ms | ${COLUMNS.join(' | ')} |`);
  console.log(`|---|${'---|'.repeat(2 * DOORS.length)}`);
  await measure('no delay, no preferred zone', a);
  const [ab = 0, ac = 0, bc = 0] = flags.list('round-trips').map(Number);
  await Promise.all([cluster.delayLink(a, b, ab), cluster.delayLink(a, c, ac), cluster.delayLink(b, c, bc)]);
  await measure('client in a, no preferred zone', a);
  const body = JSON.stringify({ zone: 'a' });
  await fetch(`http://${a.host}:${a.ports.admin}/api/preferred-zone`, { method: 'POST', body });
  await cluster.waitFor(isLedFromA, WAIT);
  await measure('client in a, which is preferred', a);
  await measure('client in b', b);
  await measureFailover();
} finally {
  await cluster.close();
}

function isWhole({ postgres, underReplicated }: ClusterStatus): boolean {
  return underReplicated === 0 && postgres?.servers.filter(({ role }) => role === 'standby').length === 2;
}

function isLedFromA(status: ClusterStatus): boolean {
  return isWhole(status) && status.postgres?.primary === a.id && status.tablets.every(({ leader }) => leader === a.id);
}

async function measure(name: string, node: ClusterNode): Promise<void> {
  const clients = connect(node);
  const cells: string[] = [];
  for (const [at, request] of clients.requests.entries()) {
    const medians: number[] = [];
    // The first round warms up.
    for (let round = 0; round <= flags.number('rounds'); round++) {
      const times: number[] = [];
      for (let key = 0; key < flags.number('requests'); key++) {
        const begin_ms = performance.now();
        await request(key);
        times.push(performance.now() - begin_ms);
      }
      if (round > 0) medians.push(spreadOf(times).median);
    }
    record(name, COLUMNS[at] as string, medians);
    cells.push(spreadText(medians));
  }
  console.log(`| ${name} | ${cells.join(' | ')} |`);
  await clients.close();
}

async function measureFailover(): Promise<void> {
  const gaps: number[][] = DOORS.map(() => []);
  for (let round = 0; round < flags.number('rounds'); round++) {
    await cluster.waitFor(isLedFromA, WAIT);
    const clients = connect(b);
    const writes = clients.requests.filter((_, at) => at % 2 === 0);
    for (const write of writes) await write(0);
    const watched = Promise.all(writes.map(longestGap));
    await sleep(GAP_WATCH_MS / 4);
    await cluster.kill(a);
    for (const [door, gap_ms] of (await watched).entries()) gaps[door]?.push(gap_ms);
    await clients.close();
    await cluster.start(a);
  }
  for (const [at, door] of DOORS.entries()) record('gap', door, gaps[at] ?? []);
  console.log(`| longest gap in b when a is killed | ${gaps.map((each) => `${spreadText(each)} | `).join(' | ')} |`);
}

async function longestGap(write: Request): Promise<number> {
  const end_ms = performance.now() + GAP_WATCH_MS;
  let [last_ms, longest_ms] = [performance.now(), 0];
  for (let key = 0; last_ms < end_ms; key++) {
    try {
      await write(key);
    } catch {
      continue;
    }
    longest_ms = Math.max(longest_ms, performance.now() - last_ms);
    last_ms = performance.now();
  }
  return longest_ms;
}

function connect({ host, ports }: ClusterNode) {
  const redis = new Redis({ host, port: ports.redisSingle });
  const { AllowListPolicy, RoundRobinPolicy } = cassandra.policies.loadBalancing;
  const contactPoints = [`${host}:${ports.cql}`];
  const cql = new cassandra.Client({
    contactPoints,
    protocolOptions: { port: ports.cql },
    credentials: { username: 'cassandra', password: 'cassandra' },
    policies: { loadBalancing: new AllowListPolicy(new RoundRobinPolicy(), contactPoints) },
  });
  const sql = new pg.Pool({ host, port: ports.postgres, user: 'postgres', password: 'postgres', max: 1 });
  sql.on('error', () => undefined);
  const clients: Clients = {
    requests: [
      (key) => redis.set(`key:${key}`, 'value'),
      (key) => redis.get(`key:${key}`),
      (key) => cql.execute("INSERT INTO k.t (id, v) VALUES (?, 'value')", [key], { prepare: true }),
      (key) => cql.execute('SELECT v FROM k.t WHERE id = ?', [key], { prepare: true }),
      (key) => sql.query("INSERT INTO t VALUES ($1, 'value') ON CONFLICT (id) DO UPDATE SET v = 'value'", [key]),
      (key) => sql.query('SELECT v FROM t WHERE id = $1', [key]),
    ],
    close: () => Promise.all([redis.quit(), cql.shutdown(), sql.end()]),
  };
  return { ...clients, cql, sql };
}

async function makeTables(): Promise<void> {
  const { cql, sql, close } = connect(a);
  await cql.execute("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
  await cql.execute('CREATE TABLE k.t (id int PRIMARY KEY, v text)');
  await sql.query('CREATE TABLE t (id int PRIMARY KEY, v text)');
  await close();
}
