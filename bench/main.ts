/** `npm run bench -- NAME [options]` runs a benchmark; without a name it lists them. */
import { fileURLToPath } from 'node:url';

const BENCHMARKS: Readonly<Record<string, string>> = {
  all: 'the twelve benchmarks behind docs/performance.md, in about an hour',
  publish: 'writes the results of all into that page and its chart',
  speed: 'rates and CPU of the working tree beside an earlier commit and Redis Cluster',
  latency: 'the slowest second, percentiles, stalls, start and rest',
  soak: 'an hour of queue, cache and time series, drawn over time',
  redis: 'rates, latency, memory, start and failover beside Redis',
  'redis-queues': 'streams, queues, pub/sub, scripts and BullMQ beside Redis',
  cutover: 'how long clients wait for import --follow, into the cluster and back',
  search: 'FT.SEARCH as an index grows',
  'large-values': 'CPU and writes of small changes to large strings and documents',
  logins: 'CPU of a short connection with and without AUTH, beside Redis',
  sustained: 'writes that last long enough to reach the store',
  store: 'rates, device bytes and disk space with ten million keys, beside Redis Cluster and Kvrocks',
  cold: 'reads and overwrites with little memory and slow volumes, beside Kvrocks',
  large: 'fifty million keys and rows on nodes of 1 GiB, from loading to a restore',
  terabyte: 'stalls and writes of a node with the layout of a terabyte, in sparse files',
  conversion: 'CPU of converting a store from LMDB, and of the way back',
  'memory-budget': 'many clients with large values, on nodes with little memory',
  etcd: 'writes beside etcd',
  scale: 'what another machine adds, and what growing costs',
  processes: 'what further processes on a machine add',
  sites: 'requests and failover over three distant sites',
  cql: 'the Cassandra door beside Apache Cassandra',
  vectors: 'vector search at both doors, beside pgvector',
  'cql-indexes': 'CQL queries with two indexed conditions, and with ranges',
  postgres: 'SQL through three nodes beside PgBouncer',
  'postgres-failover': 'how long nobody can write when a primary fails',
  'postgres-move': 'how long a move of a database holds its clients',
  backup: 'speed, size and cost of backups',
  transfer: 'time and CPU for each GB to fill a new node, to back up and to restore',
  standby: 'lag, cost, switch and promotion of a standby cluster',
  gaps: 'how long writes stop when a node is dead or degraded',
  profile: 'the functions in which nodes spend their time',
  chart: 'draws the saved results',
};

const [, , name = '--help'] = process.argv;
if (Object.hasOwn(BENCHMARKS, name)) {
  const program = new URL(`./${name}.js`, import.meta.url);
  // As if it had been started itself: it parses its own arguments, and may start itself again in a network namespace.
  process.argv.splice(1, 2, fileURLToPath(program));
  await import(program.href);
} else {
  if (name !== '--help') {
    console.error(`There is no benchmark "${name}".\n`);
    process.exitCode = 2;
  }
  console.log('npm run build && npm run bench -- NAME [options]\n');
  for (const [each, purpose] of Object.entries(BENCHMARKS)) console.log(`  ${each.padEnd(20)}${purpose}`);
}
